package agentguard

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

func (w *world) saveSnapshot() map[string]record {
	records, err := w.guard.term.Load().table.List()
	w.check(err)
	return records
}

func (w *world) restoreSnapshot(records map[string]record) {
	w.failOver()
	w.check(w.guard.term.Load().table.Update(w.Context(), func(tx *feature.Tx[record]) error {
		for name := range tx.Encoded() {
			tx.Delete(name)
		}
		for name, r := range records {
			tx.Put(name, r)
		}
		return nil
	}))
}

func TestHonestWorkerKeepsItsTasks(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, true, func(w *world) { runHonestWorker(w, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func runHonestWorker(w *world, random *rand.Rand) {
	a, other := w.worker("a"), w.worker("other")
	var tasks []*mesos.Task
	snapshots := []map[string]record{w.saveSnapshot()}
	reconnect := func() {
		other.expectTasks(0) // delays the next roster
		synctest.Wait()
		a.expectTasks(len(tasks), tasks...)
	}
	for step := 0; step < 40 && !w.Failed(); step++ {
		synctest.Sleep(time.Duration(1+random.IntN(10)) * rosterInterval / 10)
		switch id := fmt.Sprint(step); random.IntN(9) {
		case 0, 1:
			tasks = append(tasks, a.launch(id, nil))
		case 2: // a lost launch
			a.launch(id, nil)
			reconnect()
		case 3:
			if len(tasks) > 0 {
				a.update(tasks[0], mesos.TaskState_TASK_FINISHED)
				tasks = tasks[1:]
			}
		case 4:
			w.failOver()
			reconnect()
		case 5: // the node misses a term
			w.failOver()
			time.Sleep(1000 * time.Hour)
			w.failOver()
			reconnect()
		case 6:
			snapshots = append(snapshots, w.saveSnapshot())
		case 7:
			w.restoreSnapshot(snapshots[random.IntN(len(snapshots))])
			reconnect()
		case 8:
			a.accept()
			reconnect()
		}
	}
}

func TestDelayedRegistrationDoesNotInvalidateLaterTasks(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		_, abandoned, err := w.guard.Open(a.name, a)
		w.check(err)
		a.expectTasks(0)
		task := a.launch("web", nil)
		delayed := &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: a.registration()}}
		if err := abandoned.Receive(delayed); !errors.Is(err, errRegisterAgain) {
			w.Errorf("got %v, want %v", err, errRegisterAgain)
		}
		a.expectTasks(1, task)
	})
}

func TestReusedTaskIDIsNotKilledByNewLeader(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		synctest.Wait()
		task := a.launch("web", nil)
		a.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_KillTask{
			KillTask: &protocol.KillTask{FrameworkId: task.FrameworkId, TaskId: task.TaskId},
		}})
		awaitRosters()
		a.update(task, mesos.TaskState_TASK_KILLED)
		task = a.launch("web", nil)
		w.failOver()
		if got := a.register(a.registration(task)).Tasks[0].GetState(); got != mesos.TaskState_TASK_RUNNING {
			w.Errorf("the master got %v, want TASK_RUNNING", got)
		}
	})
}

func TestNoRosterIsWrittenWhileWorkIsAccepted(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		awaitRosters()
		before := w.saveSnapshot()["a"+rosterSuffix].Roster.Serial
		a.up.(*agentLink).ledger.accepting.Add(1)
		a.update(a.launch("job", nil), mesos.TaskState_TASK_FINISHED)
		if awaitRosters(); w.saveSnapshot()["a"+rosterSuffix].Roster.Serial != before {
			w.Error("a roster was written")
		}
	})
}
