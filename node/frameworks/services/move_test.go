package services

import (
	"errors"
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
	"muster/offers/resource"
)

const moveResources = " cpus:4;mem:4096;disk:1000;ports:[31000-31010] role=services"

// moveWorld has /db running on the node a, as the task db#1.
type moveWorld struct{ *world }

func newMoveWorld(t *testing.T) moveWorld {
	w := moveWorld{newWorld(t)}
	w.steps("lead", "nodes a b", `run :: {"id":"/db","cmd":"serve","container":{"volumes":[
		{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`, "offer a"+moveResources, "is db#1 RUNNING")
	return w
}

// steps runs scenario commands, and returns the scheduler's actions since the previous call.
func (w moveWorld) steps(lines ...string) string {
	defer w.out.Reset()
	w.take()
	for _, line := range lines {
		w.do(line)
		w.take()
	}
	return w.out.String()
}

func (w moveWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w moveWorld) machine(host, resources string) placement.Machine {
	set, err := resource.Parse(strings.Fields(resources)[0])
	w.must(err)
	info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("agent-" + host)}, Hostname: &host, Resources: set.Proto()}
	return placement.MachineOf(info, set.Proto()...)
}

func (w moveWorld) beginCopy() moveWorld {
	targets := []placement.Machine{w.machine("b", moveResources)}
	_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{Kind: storage.Relocation, Service: "/db"}, targets)
	w.must(err)
	w.steps("offer b" + moveResources)
	return w
}

func (w moveWorld) beginLastPass() moveWorld {
	w.beginCopy().report(storage.Copied)
	w.steps("is db#1 KILLED")
	return w
}

func (w moveWorld) move() storage.Move { return w.s.Storage().Moves()[0] }

func (w moveWorld) report(o storage.MoveOutcome) {
	w.t.Helper()
	w.must(w.s.Storage().ReportMove(w.now, storage.MoveReport{ID: w.move().ID, Attempt: w.move().Attempt, Outcome: o}))
}

func (w moveWorld) wantLaunch(host string, want uint64) {
	w.t.Helper()
	if got := w.steps("wait 5s", "offer a,b"+moveResources); !strings.Contains(got, "launch db#2 on "+host) {
		w.t.Fatalf("got\n%swant a launch on %s", got, host)
	}
	if got, err := generation.OfTask(w.infos["db#2"].(*mesos.TaskInfo)); got != want {
		w.t.Errorf("the task expects the generation %d (%v), want %d", got, err, want)
	}
}

func TestSwitchRaisesGenerations(t *testing.T) {
	w := newMoveWorld(t).beginLastPass()
	if got := w.steps("wait 5s", "offer a,b"+moveResources); strings.Contains(got, "launch") {
		t.Errorf("a task starts during the last pass:\n%s", got)
	}
	w.report(storage.Finalized)
	w.steps("lead")
	w.wantLaunch("b", 3)
	w.must(w.s.Storage().ConfirmMove(w.now, w.move().ID))
	w.do("offer a" + moveResources)
	var got uint64
	_, calls, _ := w.s.TakeOutput()
	for _, c := range calls {
		for _, op := range c.GetAccept().GetOperations() {
			for _, v := range op.GetDestroy().GetVolumes() {
				got, _ = generation.OfDestroyed(v)
			}
		}
	}
	if got != 2 {
		t.Errorf("DESTROY expects the generation %d, want 2", got)
	}
}

func TestInstanceResumesOnFencedVolumesAndObsoletesTheLastPass(t *testing.T) {
	w := newMoveWorld(t).beginLastPass()
	late := storage.MoveReport{ID: w.move().ID, Attempt: w.move().Attempt, Outcome: storage.Finalized}
	w.report(storage.Interrupted)
	w.wantLaunch("a", 3)
	w.report(storage.Copied)
	w.steps("is db#2 KILLED")
	if err := w.s.Storage().ReportMove(w.now, late); w.move().Phase != storage.Finalizing || !errors.Is(err, storage.ErrObsolete) {
		t.Errorf("a pass from before the restart gives the phase %s and the error %v", w.move().Phase, err)
	}
}

func TestMoveDoesNotStopTheInstanceForAnUnusableTarget(t *testing.T) {
	for why, change := range map[string][2]string{
		"b is draining":    {"nodes a b=draining", "nodes a b"},
		"b is deactivated": {"nodes a b=deactivated", "nodes a b"},
		"now exclude b":    {`change /db :: {"constraints":[["hostname","IS","a"]]}`, `change /db :: {"constraints":[]}`},
	} {
		w := newMoveWorld(t).beginCopy()
		w.steps(change[0])
		w.report(storage.Copied)
		if got := w.steps("wait 5s"); strings.Contains(got, "kill") || !strings.Contains(w.move().Waiting, why) {
			t.Errorf("the move waits for %q, want %q and no kill:\n%s", w.move().Waiting, why, got)
		}
		if got := w.steps(change[1], "wait 5s"); !strings.Contains(got, "kill db#1") {
			t.Errorf("%s: the move does not continue:\n%s", why, got)
		}
	}
}

func TestMoveDoesNotSwitchToATargetThatWasDrainedDuringTheLastPass(t *testing.T) {
	w := newMoveWorld(t).beginLastPass()
	w.steps("nodes a b=draining")
	w.report(storage.Finalized)
	w.wantLaunch("a", 3)
}

func TestOutdatedMoveKeepsItsTarget(t *testing.T) {
	w := newMoveWorld(t).beginCopy()
	w.report(storage.Outdated)
	w.must(w.s.Storage().CancelMove(w.now, w.move().ID))
	if got := w.steps("offer b"+moveResources, "volumes"); !strings.Contains(got, "on b: index -1, orphaned") {
		t.Errorf("got\n%swant the target's volume to be kept", got)
	}
}

func TestRestoreGivesTheReasonOfTheEligibleNode(t *testing.T) {
	w := newMoveWorld(t)
	w.steps(`change /db :: {"constraints":[["hostname","IS","a"]]}`)
	machines := []placement.Machine{w.machine("a", "cpus:4;mem:4096"), w.machine("b", moveResources)}
	_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{Kind: storage.Restore, Service: "/db"}, machines)
	if err == nil || !strings.Contains(err.Error(), "a: disk") {
		t.Errorf("got the error %v, want the lack of disk on a", err)
	}
}
