package marathon

import (
	"testing"

	"muster/node/frameworks/services"
)

func TestEventsWithoutReaderAreNotBuilt(t *testing.T) {
	api := New(nil, Config{})
	i := &services.EventInstance{
		Service: "/web", Task: "web.instance-1._app.1", State: "TASK_RUNNING", Healthy: new(true),
	}
	list := []services.Event{
		{Type: "status_update_event", Instance: i}, {Type: "health_status_changed_event", Instance: i},
	}

	const published = 4
	if got := testing.AllocsPerRun(100, func() { api.Publish(list) }); got > 2*published {
		t.Errorf("got %v allocations for %d events, want at most two for each", got, published)
	}
}
