package driver

import (
	"net/http"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

func subscribe(info *mesos.FrameworkInfo) *scheduler.Call {
	return &scheduler.Call{Type: scheduler.Call_SUBSCRIBE.Enum(), Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: info}}
}

// A v1 framework sends its own SUBSCRIBE call after each connection, and receives an event when a node rejects a call.
func TestV1MesosForwardsCallsAndEvents(t *testing.T) {
	n := serve(t)
	n.answer = func(proto.Message) int { return http.StatusBadRequest }
	m := New("V1Mesos", parameters(t, nil, n.url))
	t.Cleanup(m.Close)
	j := watch(t, m, nil)
	j.expectCallbacks("connected")
	info := &mesos.FrameworkInfo{User: new("u"), Name: new("n")}
	m.Call("send", parameters(t, subscribe(info)))
	next[*scheduler.Call](t, n.opened)
	n.send(subscribed())
	j.expectCallbacks("received Event")
	m.Call("send", parameters(t, &scheduler.Call{Type: scheduler.Call_REVIVE.Enum(), FrameworkId: framework}))
	j.expectCallbacks("received Event") // the event is an ERROR
	m.Call("reconnect", nil)
	j.expectCallbacks("disconnected", "connected")
	n.hangUp()
}

// A V0Mesos subscribes with the FrameworkInfo that it was created with, and keeps its ID.
func TestV0MesosKeepsFrameworkInfoAndID(t *testing.T) {
	n := serve(t)
	m := New("V0Mesos", parameters(t, &mesos.FrameworkInfo{User: new("u"), Name: new("made")}, n.url))
	t.Cleanup(m.Close)
	j := watch(t, m, nil)
	for _, known := range []string{"", "f-0"} {
		j.expectCallbacks("connected")
		m.Call("send", parameters(t, subscribe(&mesos.FrameworkInfo{User: new("u"), Name: new("said")})))
		if c := next[*scheduler.Call](t, n.opened); c.GetFrameworkId().GetValue() != known || c.GetSubscribe().GetFrameworkInfo().GetName() != "made" {
			t.Errorf("unexpected SUBSCRIBE call: %v", c)
		}
		n.send(subscribed())
		j.expectCallbacks("received Event")
		n.hangUp()
		j.expectCallbacks("disconnected")
	}
}

func TestV1MesosReportsInvalidMasterAsEvent(t *testing.T) {
	m := New("V1Mesos", parameters(t, nil, "local"))
	j := watch(t, m, nil)
	j.expectCallbacks("connected", "received Event")
	m.Close()
	j.expectCallbacks("")
}
