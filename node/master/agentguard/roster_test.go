package agentguard

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

func awaitRosters() {
	synctest.Sleep(rosterInterval)
}

func (n *testNode) expectTasks(want int, tasks ...*mesos.Task) {
	n.w.Helper()
	if got := n.register(n.registration(tasks...)).Tasks; len(got) != want {
		n.w.Errorf("the master got %v, want %d tasks", got, want)
	}
}

func TestFormerTaskCannotBeReplayedToNewLeader(t *testing.T) {
	for name, finish := range map[string]func(*testNode, *mesos.Task){
		"finished":             func(n *testNode, task *mesos.Task) { n.update(task, mesos.TaskState_TASK_FINISHED) },
		"omitted":              func(n *testNode, task *mesos.Task) { n.expectTasks(0); n.expectTasks(0, task) },
		"hidden from a leader": func(n *testNode, _ *mesos.Task) { n.w.failOver(); n.expectTasks(0) },
		"framework removed": func(n *testNode, _ *mesos.Task) {
			n.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownFramework{
				ShutdownFramework: &protocol.ShutdownFramework{FrameworkId: framework.Id},
			}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, true, func(w *world) {
				a := w.worker("a")
				awaitRosters()
				task := a.launch("web", nil)
				finish(a, task)
				awaitRosters()
				for range 2 {
					w.failOver()
					a.expectTasks(0, task)
					for _, proof := range a.proofs { // the second attempt has a forged serial number
						if len(proof) > 2*macSize {
							proof[len(proof)-macSize-8] = 1
						}
					}
				}
			})
		})
	}
}

func TestFormerExecutorCannotBeReplayedToNewLeader(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		r := a.registration()
		for _, id := range []string{"exited", "running"} {
			e := &mesos.ExecutorInfo{FrameworkId: framework.Id, ExecutorId: &mesos.ExecutorID{Value: &id}}
			a.update(a.launch(id, e), mesos.TaskState_TASK_FINISHED)
			r.Executors = append(r.Executors, e)
		}
		a.report(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: a.registration()}}) // crossed
		awaitRosters()
		a.report(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_ExecutorExited{
			ExecutorExited: &protocol.ExecutorExited{FrameworkId: framework.Id, ExecutorId: r.Executors[0].ExecutorId},
		}})
		awaitRosters()
		w.failOver()
		if got := a.register(r).Executors; len(got) != 1 || got[0].GetExecutorId().GetValue() != "running" {
			w.Errorf("got %v, want only the running executor", got)
		}
	})
}

func TestKillIsEnforcedByNewLeader(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		awaitRosters()
		task := a.launch("web", nil)
		a.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_KillTask{
			KillTask: &protocol.KillTask{FrameworkId: task.FrameworkId, TaskId: task.TaskId},
		}})
		awaitRosters()
		w.failOver()
		a.atAgent = nil
		got := a.register(a.registration(task)).Tasks[0].GetState()
		if got != mesos.TaskState_TASK_KILLING || a.atAgent.GetKillTask() == nil {
			w.Errorf("the master got %v and the agent %v, want TASK_KILLING and a kill", got, a.atAgent)
		}
	})
}

func TestRunningTasksSurviveFailoversAndLongAbsence(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		tasks := []*mesos.Task{a.launch("listed", nil)}
		a.update(a.launch("job", nil), mesos.TaskState_TASK_FINISHED)
		for _, id := range []string{"stamped", "stamped by the next leader"} {
			awaitRosters()
			tasks = append(tasks, a.launch(id, nil))
			for range 3 {
				w.failOver()
				time.Sleep(365 * 24 * time.Hour)
			}
			a.expectTasks(len(tasks), tasks...)
		}
	})
}

func TestDemotionAfterPromotionKeepsTasksAndResources(t *testing.T) {
	for _, failOver := range []bool{false, true} {
		simulate(t, true, func(w *world) {
			a := w.worker("a")
			setRole := func(role string) {
				member := &registry.AdmitMember{PeerId: &a.name, Role: &role}
				w.commit(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: member}})
			}
			asWorker := a.launch("first", nil)
			setRole(registry.RoleAny)
			a.expectTasks(1, asWorker)
			awaitRosters()
			asVoter := a.launch("second", nil)

			setRole(registry.RoleWorker)
			if failOver {
				w.failOver()
			}
			r := a.registration(asWorker, asVoter)
			r.Agent.Resources = w.resources("gpus:8").Proto()
			if got := a.register(r); len(got.Tasks) != 2 || len(got.Agent.Resources) != 1 {
				t.Errorf("with a new leader: %v: the master got %v, want both tasks and the GPUs", failOver, got)
			}
		})
	}
}
