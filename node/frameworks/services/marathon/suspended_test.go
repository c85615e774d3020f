package marathon

import (
	"testing"
	"time"

	"muster/node/frameworks/services"
)

func TestSuspendedInstanceHasNoPortsOrStartTime(t *testing.T) {
	i := services.Instance{Service: "/db", Dormant: true, Ports: []uint64{31000}, Started: time.Unix(1, 0)}
	got := tasksOf(services.Status{Instances: []services.Instance{i}})[0]
	if len(got.Ports) > 0 || got.StartedAt != "" {
		t.Errorf("got ports %v and start time %q, want neither", got.Ports, got.StartedAt)
	}
}
