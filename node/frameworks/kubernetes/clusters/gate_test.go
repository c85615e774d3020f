package clusters

import (
	"testing"

	"muster/node/frameworks/gatetest"
	"muster/node/frameworks/kubernetes/spec"
)

func TestNewFieldsHaveAReleaseTag(t *testing.T) { gatetest.CheckTags(t, spec.Cluster{}) }
