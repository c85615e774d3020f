package mesos

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
)

// stubborn is a command that ignores SIGTERM.
const stubborn = "trap '' TERM; while :; do sleep 1; done"

func TestDrainingOutlivesItsLeader_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	other := c.OtherNode(leader)
	f := e2e.Subscribe(t, other, client.Protobuf, nil)
	ids := f.Launch(other.IP, "t", 2, stubborn)
	f.AwaitState(mesos.TaskState_TASK_RUNNING, ids...)
	other.CLI("node", "drain", other.IP, "--max-grace", "15s", "--api", other.API())
	leader.Kill()
	drained := other.CLI("node", "drain", other.IP, "--max-grace", "15s", "--wait", "-o", "json", "--api", other.API())
	if !strings.Contains(string(drained), `"state": "drained"`) {
		t.Errorf("drained: %s", drained)
	}
	for _, id := range ids {
		if s := f.Status(id); s.GetState() != mesos.TaskState_TASK_KILLED || s.GetReason() != mesos.TaskStatus_REASON_AGENT_DRAINING {
			t.Errorf("%s has an unexpected final status: %v", id, s)
		}
	}
	if text := string(other.CLI("node", "list", "-o", "wide", "--api", other.API())); !strings.Contains(text, "drained") {
		t.Errorf("nodes: %s", text)
	}
	other.CLI("node", "reactivate", other.IP, "--api", other.API())
	f.TakeOffer(other.IP)
}

func TestMachinesGoDownAndComeUp(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	other := c.OtherNode(leader)
	f := e2e.Subscribe(t, leader, client.JSON, nil)
	ids := f.Launch(other.IP, "t", 1, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, ids...)
	api := []string{"--api", leader.API()}
	leader.CLI(append([]string{"node", "maintenance", "schedule", other.IP, "--at", "1h", "--for", "30m"}, api...)...)
	var asked *mesos.InverseOffer // the last accepted inverse offer; a new leader sends a new inverse offer
	e2e.Await(t, "the framework's response to appear in the status", func() bool {
		f.Mu.Lock()
		last := f.InverseOffer
		f.Mu.Unlock()
		if last != nil && last != asked {
			asked = last
			if err := f.Session.Call(t.Context(), &scheduler.Call{Type: scheduler.Call_ACCEPT_INVERSE_OFFERS.Enum(),
				AcceptInverseOffers: &scheduler.Call_AcceptInverseOffers{InverseOfferIds: []*mesos.OfferID{asked.GetId()},
					Filters: &mesos.Filters{RefuseSeconds: proto.Float64(600)}}}); err != nil {
				t.Fatal(err)
			}
		}
		return strings.Contains(string(leader.CLI(append([]string{"node", "maintenance", "status"}, api...)...)), " accept")
	})
	if asked.GetUnavailability().GetDuration().GetNanoseconds() != int64(30*time.Minute) {
		t.Errorf("unexpected inverse offer %v", asked)
	}
	leader.CLI(append([]string{"node", "maintenance", "start", other.IP}, api...)...)
	f.AwaitState(mesos.TaskState_TASK_LOST, ids...)
	agents := func() int {
		r, err := leader.ClientAt(leader.API(), client.Protobuf).Get(t.Context(), master.Call_GET_AGENTS)
		if err != nil {
			t.Fatal(err)
		}
		return len(r.GetGetAgents().GetAgents())
	}
	if n := agents(); n != 2 {
		t.Errorf("got %d agents while one machine is down, want 2", n)
	}
	if text := string(leader.CLI(append([]string{"node", "list", "-o", "wide"}, api...)...)); !strings.Contains(text, "down") {
		t.Errorf("nodes: %s", text)
	}
	leader.CLI(append([]string{"node", "maintenance", "stop", other.IP}, api...)...)
	e2e.Await(t, "the node's agent to register again", func() bool { return agents() == 3 })
}
