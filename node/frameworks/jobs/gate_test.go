package jobs

import (
	"testing"

	"muster/node/frameworks/gatetest"
)

func TestNewFieldsHaveAReleaseTag(t *testing.T) {
	gatetest.CheckTags(t, record{}, runRecord{}, delta{}, clock{}, History{}, Version{})
}
