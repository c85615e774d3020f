//go:build release

package e2e

import "testing"

func TestHundredUpdatesLoseNoRequest(t *testing.T) { changeUnderLoad(t, 100, deployVersion) }

func TestDrainRestartAndScaleDownLoseNoRequest(t *testing.T) {
	changeUnderLoad(t, 1, func(_ *testing.T, m *machine, _ int) {
		m.must("drain", "node1")
		m.must("drain", "node2")
		for id := range updatedServices {
			m.must("service", "restart", id)
			m.must("service", "scale", id, "1")
		}
	})
}
