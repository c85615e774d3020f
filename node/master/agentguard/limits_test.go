package agentguard

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

func TestOversizedReportsDoNotReachTheMaster(t *testing.T) {
	large := strings.Repeat("x", 5<<20)
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		task := a.launch("web", nil)
		status := &mesos.TaskStatus{TaskId: task.TaskId, State: task.State, Message: &large, Labels: labels("k", large)}
		outcome := &mesos.OperationStatus{State: mesos.OperationState_OPERATION_FINISHED.Enum(), Message: &large}
		a.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ApplyOperation{
			ApplyOperation: &protocol.ApplyOperation{Info: reserve(reservedDisk("db"))},
		}})
		for _, m := range []*protocol.AgentToMaster{
			{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{FrameworkId: task.FrameworkId, Status: status}}},
			{Message: &protocol.AgentToMaster_UpdateOperation{UpdateOperation: &protocol.UpdateOperation{Status: outcome}}},
		} {
			if got := a.report(m); got == nil || proto.Size(got) > 1<<20 {
				w.Errorf("%T arrived with %d bytes, want it shortened", m.Message, proto.Size(got))
			}
		}
		if a.up.Receive(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Oversubscribed{
			Oversubscribed: &protocol.Oversubscribed{Total: []*mesos.Resource{{Name: &large}}},
		}}) == nil {
			w.Error("an oversized estimate was accepted")
		}
		for name, c := range map[string]struct {
			change func(*protocol.Register)
			tasks  int
		}{
			"status": {func(r *protocol.Register) { r.Tasks[0].Statuses = []*mesos.TaskStatus{status} }, 1},
			"many statuses": {func(r *protocol.Register) {
				r.Tasks[0].Statuses = slices.Repeat([]*mesos.TaskStatus{{Message: new(large[:1000])}}, 5000)
			}, 1},
			"operation": {func(r *protocol.Register) {
				r.Operations = []*mesos.Operation{{Info: reserve(reservedDisk("db")), LatestStatus: outcome}}
			}, 1},
			"user":        {func(r *protocol.Register) { r.Tasks[0].User = &large }, 0},
			"incarnation": {func(r *protocol.Register) { r.Incarnation = &large }, 0},
			"hostname":    {func(r *protocol.Register) { r.Agent.Hostname = new(large[:100<<10]) }, 0},
			"resource names": {func(r *protocol.Register) {
				for i := range 1000 {
					r.Agent.Resources = append(r.Agent.Resources, &mesos.Resource{Name: new(fmt.Sprint("r", i))})
				}
			}, 0},
		} {
			r := a.registration(a.launch(name, nil))
			c.change(r)
			if got := a.register(r); len(got.GetTasks()) != c.tasks || proto.Size(got) > 1<<20 {
				w.Errorf("%s: got %d tasks in %d bytes, want %d", name, len(got.GetTasks()), proto.Size(got), c.tasks)
			}
		}
	})
}

func TestStatusKeepsItsData(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		task := a.launch("web", nil)
		got := a.report(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{
			FrameworkId: task.FrameworkId,
			Status:      &mesos.TaskStatus{TaskId: task.TaskId, State: task.State, Data: make([]byte, 3<<20)},
		}}})
		if n := len(got.GetUpdate().GetStatus().GetData()); n != 3<<20 {
			w.Errorf("the master got %d bytes of data", n)
		}
	})
}

func TestInvalidTimestampsAreRemoved(t *testing.T) {
	for at, valid := range map[float64]bool{math.NaN(): false, math.Inf(1): false, -1e15: false, 1.8e9: true} {
		s := &mesos.TaskStatus{Timestamp: &at}
		if bindStatus(s, nil, nil, nil); (s.Timestamp != nil) != valid {
			t.Errorf("timestamp %v: got %v", at, s)
		}
	}
}

func TestRegistrationsAreRateLimited(t *testing.T) {
	simulate(t, true, func(w *world) {
		a, b := w.worker("a"), w.worker("b")
		for n := 0; a.up.Receive(&protocol.AgentToMaster{
			Message: &protocol.AgentToMaster_Register{Register: a.registration()},
		}) == nil; n++ {
			if n == 1000 {
				w.Fatal("the node can register without limit")
			}
		}
		b.register(b.registration())
		time.Sleep(time.Second)
		a.register(a.registration())
	})
}

func TestAgentsPerNodeAreLimited(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		for i := range 100 {
			w.commit(&registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{
				Agent: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new(fmt.Sprint(i))}}, PeerId: &a.name,
			}}})
		}
		if a.register(&protocol.Register{Agent: &mesos.AgentInfo{}}) != nil || a.register(a.registration()) == nil {
			w.Error("want a new agent rejected, and the existing one accepted")
		}
	})
}
