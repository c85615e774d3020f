package agentguard

import (
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

func TestNewLeaderAcceptsOnlyTasksAsTheyWerePlaced(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		task := a.launch("web", nil)
		w.failOver()
		if got := a.register(a.registration(task)); !proto.Equal(got, a.registration(task)) || a.atMaster.Proofs != nil {
			w.Fatalf("an honest registration arrived as %v", a.atMaster)
		}
		for field, change := range map[string]*mesos.Task{
			"ID":        {TaskId: &mesos.TaskID{Value: new("db")}},
			"name":      {Name: new("db")},
			"framework": {FrameworkId: &mesos.FrameworkID{Value: new("g")}},
			"executor":  {ExecutorId: &mesos.ExecutorID{Value: new("e")}},
			"labels":    {Labels: labels("VIP_1", "/db:5432")},
			"discovery": {Discovery: &mesos.DiscoveryInfo{Name: new("db")}},
			"container": {Container: &mesos.ContainerInfo{Hostname: new("db")}},
			"resources": {Resources: []*mesos.Resource{reservedDisk("db")}},
		} {
			w.failOver()
			r := a.registration(task)
			proto.Merge(r.Tasks[0], change)
			if got := a.register(r); len(got.Tasks) != 0 || len(got.Withheld) != 1 {
				w.Errorf("with another %s, the master got %v", field, got)
			}
		}
	})
}

func TestWorkerCannotInventFrameworksExecutorsOrHistory(t *testing.T) {
	simulate(t, true, func(w *world) {
		a, b := w.worker("a"), w.worker("b")
		own, foreign := a.launch("own", nil), b.launch("foreign", nil)
		w.failOver()
		r := a.registration()
		r.Frameworks[0].Name = new("metronome")
		r.Executors = []*mesos.ExecutorInfo{{FrameworkId: framework.Id, ExecutorId: &mesos.ExecutorID{Value: new("e")}}}
		if got := a.register(r); len(got.Frameworks)+len(got.Executors) != 0 {
			w.Errorf("the master got %v", got)
		}
		own.State, foreign.State = mesos.TaskState_TASK_FAILED.Enum(), mesos.TaskState_TASK_FAILED.Enum()
		a.proofs = append(a.proofs, b.proofs...)
		got := a.report(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_History{
			History: &protocol.History{Tasks: []*mesos.Task{foreign, own}},
		}}).GetHistory().GetTasks()
		if len(got) != 1 || !proto.Equal(got[0], own) {
			w.Errorf("history: got %v, want only the node's own task", got)
		}
	})
}

func TestWorkerCannotClaimReservationsOrVolumes(t *testing.T) {
	simulate(t, true, func(w *world) {
		a, b, own, foreign := w.worker("a"), w.worker("b"), reservedDisk("own"), reservedDisk("foreign")
		for n, r := range map[*testNode]*mesos.Resource{a: own, b: foreign} {
			n.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ApplyOperation{
				ApplyOperation: &protocol.ApplyOperation{Info: reserve(r)},
			}})
		}
		a.proofs = append(a.proofs, b.proofs...)
		static, empty, legacy, volume := reservedDisk("x"), reservedDisk("x"), reservedDisk("x"), reservedDisk("own")
		static.Reservations[0].Type = mesos.Resource_ReservationInfo_STATIC.Enum()
		empty.Scalar.Value = new(0.)
		legacy.Role, legacy.Reservations = new("db"), nil
		legacy.Reservation = &mesos.Resource_ReservationInfo{Labels: foreign.Reservations[0].Labels}
		volume.Disk = &mesos.Resource_DiskInfo{
			Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new("foreign")},
			Volume:      &mesos.Volume{ContainerPath: new("data"), Mode: mesos.Volume_RW.Enum()},
		}
		w.failOver()
		r := a.registration()
		r.Agent.Resources = []*mesos.Resource{foreign, static, empty, legacy, volume, own}
		r.Oversubscribed = []*mesos.Resource{foreign}
		r.Operations = []*mesos.Operation{{Info: reserve(foreign)}, {Info: reserve(own)}}
		got := a.register(r)
		r.Agent.Resources, r.Operations, r.Oversubscribed = []*mesos.Resource{own}, r.Operations[1:], nil
		if r.Frameworks, r.Withheld = nil, got.Withheld; !proto.Equal(got, r) {
			w.Errorf("got %v, want %v", got, r)
		}
		estimate := a.report(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Oversubscribed{
			Oversubscribed: &protocol.Oversubscribed{Total: []*mesos.Resource{foreign}},
		}})
		if len(estimate.GetOversubscribed().GetTotal()) != 0 {
			w.Errorf("the master got %v", estimate)
		}
	})
}

func TestAgentIDBelongsToOneNode(t *testing.T) {
	simulate(t, true, func(w *world) {
		a, _ := w.worker("a"), w.worker("b")
		expect := func(id string, want bool) {
			w.Helper()
			r := a.registration()
			r.Agent.Id.Value = &id
			if got := a.register(r) != nil; got != want {
				w.Errorf("ID %q: registered is %v, want %v", id, got, want)
			}
		}
		expect("b", false)
		expect("unknown", false)
		expect("", true)
		id := a.registration().Agent.Id
		w.commit(&registry.Op{Op: &registry.Op_DeactivateAgent{DeactivateAgent: &registry.DeactivateAgent{AgentId: id}}})
		expect("", false)
		w.commit(&registry.Op{Op: &registry.Op_RemoveAgent{RemoveAgent: &registry.RemoveAgent{AgentId: id}}})
		expect("a", true) // as after the recovery of an older snapshot
		a.accept()
		expect("b", false)
	})
}

func TestWorkerReportsOnlyOnItsOwnWork(t *testing.T) {
	simulate(t, true, func(w *world) {
		a, b := w.worker("a"), w.worker("b")
		e := &mesos.ExecutorInfo{FrameworkId: framework.Id, ExecutorId: &mesos.ExecutorID{Value: new("e")}}
		task := a.launch("web", e)
		if got := b.update(task, mesos.TaskState_TASK_ERROR); got != nil || b.atAgent.GetAcknowledge() == nil {
			w.Errorf("another node's update: the master got %v and the agent %v", got, b.atAgent)
		}
		if got := a.update(task, mesos.TaskState_TASK_RUNNING); got.GetStatus().GetAgentId().GetValue() != "a" {
			w.Errorf("the master got %v, want a status from agent a", got)
		}
		for _, m := range []*protocol.AgentToMaster{
			{Message: &protocol.AgentToMaster_ExecutorMessage{
				ExecutorMessage: &protocol.ExecutorMessage{FrameworkId: e.FrameworkId, ExecutorId: e.ExecutorId},
			}},
			{Message: &protocol.AgentToMaster_ExecutorExited{
				ExecutorExited: &protocol.ExecutorExited{FrameworkId: e.FrameworkId, ExecutorId: e.ExecutorId},
			}},
		} {
			if b.report(m) != nil || a.report(m) == nil {
				w.Errorf("%v must pass only from the executor's node", m)
			}
		}
	})
}

func TestKilledTaskCannotKeepRunningOrReturn(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		task := a.launch("web", nil)
		a.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_KillTask{
			KillTask: &protocol.KillTask{FrameworkId: task.FrameworkId, TaskId: task.TaskId},
		}})
		synctest.Sleep(killTimeout)
		expectKilling := func(got mesos.TaskState) {
			if w.Helper(); got != mesos.TaskState_TASK_KILLING {
				w.Errorf("got %v, want TASK_KILLING", got)
			}
		}
		expectKilling(a.atMaster.GetUpdate().GetLatestState())
		expectKilling(a.update(task, mesos.TaskState_TASK_RUNNING).GetLatestState())
		expectKilling(a.register(a.registration(task)).Tasks[0].GetState())
		last := a.update(task, mesos.TaskState_TASK_KILLED)
		if p := w.guard.Placement(w.Context(), "a"); !p.Confined || len(p.Containers) != 0 {
			w.Errorf("after the task has terminated, the placement is %+v", p)
		}
		a.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Acknowledge{
			Acknowledge: &protocol.Acknowledge{FrameworkId: task.FrameworkId, TaskId: task.TaskId, Uuid: last.Status.Uuid},
		}})
		if got := a.register(a.registration(task)); len(got.Tasks) != 0 || a.atAgent.GetKillTask() == nil {
			w.Errorf("a replayed task: the master got %v and the agent %v", got, a.atAgent)
		}
	})
}

func (n *testNode) accept() {
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	r.SetPathValue("peer", n.name)
	_, err := n.w.guard.serveAccept(r)
	n.w.check(err)
}

func TestWorkWithoutProofsIsAcceptedOnce(t *testing.T) {
	simulate(t, false, func(w *world) {
		a, voter := w.worker("a"), w.join("v", registry.RoleAny)
		old, hidden, later := a.launch("old", nil), a.launch("hidden", nil), a.launch("later", nil)
		w.guard.BeginConversion()
		w.commit(registry.SecureOp())
		if !a.closed || len(a.proofs) != 0 || a.up.Receive(&protocol.AgentToMaster{}) == nil {
			w.Fatal("a link of the unsecured cluster has proofs, or is still usable")
		}
		expect := func(n *testNode, want int, tasks ...*mesos.Task) {
			w.Helper()
			if got := n.register(n.registration(tasks...)).Tasks; len(got) != want {
				w.Errorf("got %v, want %d tasks", got, want)
			}
		}
		expect(a, 1, old)
		expect(voter, 0)
		w.failOver()
		expect(voter, 1, later)
		expect(a, 1, old, hidden)
		a.accept()
		expect(a, 2, old, hidden)
		w.failOver()
		expect(a, 2, old, hidden, later)
	})
}

// Agents keep their proofs through upgrades. If this test fails, the leader would ignore their tasks and volumes.
func TestProofFormatIsStable(t *testing.T) {
	simulate(t, false, func(w *world) {
		a := w.worker("a")
		r := a.registration(a.launch("web", nil))
		r.Executors = []*mesos.ExecutorInfo{{FrameworkId: framework.Id, Name: new("e")}}
		r.Operations = []*mesos.Operation{{Info: reserve(reservedDisk("db"))}}
		s := signer{[]byte("key"), "a"}
		for _, c := range claim.Reported(r) {
			s.key = s.mac(c)
		}
		if got, want := hex.EncodeToString(s.key), "cf838e5a29b54b6e21aec5e2d51ff17b"; got != want {
			w.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestPlacementExcludesWorkThatMayHaveBeenReplaced(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		expect := func(agent string, containers int) {
			w.Helper()
			if p := w.guard.Placement(w.Context(), "a"); p.Agent != agent || len(p.Containers) != containers {
				w.Errorf("got %+v, want agent %q and %d containers", p, agent, containers)
			}
		}
		task, _ := a.launch("killed", nil), a.launch("web", nil)
		expect("a", 2)
		a.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_KillTask{
			KillTask: &protocol.KillTask{FrameworkId: task.FrameworkId, TaskId: task.TaskId},
		}})
		expect("a", 1)
		w.commit(&registry.Op{Op: &registry.Op_MarkAgentUnreachable{
			MarkAgentUnreachable: &registry.MarkAgentUnreachable{AgentId: task.AgentId},
		}})
		expect("", 1)
		a.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Registered{
			Registered: &protocol.Registered{AgentId: &mesos.AgentID{Value: new("successor")}},
		}})
		expect("", 0)
	})
}

func TestWorkerCannotChangeTheMarginsOfOtherNodes(t *testing.T) {
	simulate(t, true, func(w *world) {
		got := w.worker("a").report(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{
			Heartbeat: &protocol.Heartbeat{Probe: new(true), MarginOffsets: &protocol.Lessons{Mem: new(-2.)}},
		}}).GetHeartbeat()
		if !got.GetProbe() || got.MarginOffsets != nil {
			w.Errorf("the master got %v, want only the probe", got)
		}
	})
}
