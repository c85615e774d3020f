//go:build release

package services

import (
	"testing"

	"muster/deploy/e2e"
)

func TestHundredUpdatesLoseNoRequest(t *testing.T) { changeUnderLoad(t, 100, e2e.DeployVersion) }

func TestDrainRestartAndScaleDownLoseNoRequest(t *testing.T) {
	changeUnderLoad(t, 1, func(_ *testing.T, m *e2e.Machine, _ int) {
		m.CLI("node", "drain", "node1")
		m.CLI("node", "drain", "node2")
		for id := range e2e.UpdatedServices {
			m.CLI("service", "restart", id)
			m.CLI("service", "scale", id, "1")
		}
	})
}
