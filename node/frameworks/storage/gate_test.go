package storage

import (
	"testing"

	"muster/node/frameworks/gatetest"
)

func TestNewFieldsHaveAReleaseTag(t *testing.T) {
	gatetest.CheckTags(t, copyRecord{}, standbyRecord{}, moveRecord{}, volumeRecord{}, backupRecord{})
}
