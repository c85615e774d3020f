package services

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

const anyResources = " cpus:4;mem:4096;disk:1000;ports:[31000-31010]"

// groupWorld has /shop/web running on the node a with the group volume files.
type groupWorld struct{ moveWorld }

func newGroupWorld(t *testing.T) groupWorld {
	w := newEmptyGroupWorld(t)
	w.deploy("web", "files")
	return w
}

func userOf(name, fields string, volumes ...string) string {
	var mounts []string
	for _, v := range volumes {
		mounts = append(mounts, fmt.Sprintf(`{"containerPath":"/v%d","mode":"RW","groupVolume":%q}`, len(mounts), v))
	}
	return fmt.Sprintf(`run :: {"id":"/shop/%s","cmd":"serve",%s"container":{"volumes":[%s]}}`, name, fields,
		strings.Join(mounts, ","))
}

func (w groupWorld) deploy(name string, volumes ...string) {
	w.steps(userOf(name, "", volumes...))
	w.runOn("a")
}

// runOn offers a node, and reports the launched task as running.
func (w groupWorld) runOn(host string) {
	w.t.Helper()
	_, launch, found := strings.Cut(w.steps("offer "+host+anyResources), "launch ")
	if !found {
		w.t.Fatalf("no task has started on %s", host)
	}
	w.steps("is " + strings.Fields(launch)[0] + " RUNNING")
}

// arrange answers the due requests. edit changes each report, and may be nil.
func (w groupWorld) arrange(edit func(*protection.ArrangementReport)) {
	for range 2 { // the first responses make further requests due
		for _, a := range w.s.Storage().Arrangements(w.now) {
			r := protection.ArrangementReport{Arrangement: a, Generation: max(a.Copy.Generation, 1)}
			if edit != nil {
				edit(&r)
			}
			w.s.Storage().FinishArrangement(w.now, r)
		}
	}
}

func (w groupWorld) startMove(authorize func(string) error) error {
	r := storage.MoveRequest{Kind: storage.Relocation, Service: "/shop/web", Agent: "agent-b", Authorize: authorize}
	_, err := w.s.Storage().StartMove(w.now, r, w.machines("a", "b"))
	w.arrange(nil)
	return err
}

func (w groupWorld) reportOn(n int, o storage.MoveOutcome) {
	w.t.Helper()
	m := w.s.Storage().Moves()[n]
	w.must(w.s.Storage().ReportMove(w.now, storage.MoveReport{ID: m.ID, Attempt: m.Attempt, Outcome: o}))
	w.s.Tick(w.now)
}

func (w groupWorld) wantPhases(want ...string) {
	w.t.Helper()
	var got []string
	for _, m := range w.s.Storage().Moves() {
		got = append(got, m.Phase)
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("got the phases %q, want %q: %+v", got, want, w.s.Storage().Moves())
	}
}

func (w groupWorld) finishMove() {
	w.must(w.startMove(nil))
	w.reportOn(0, storage.Copied)
	w.steps("is shop_web#1 KILLED")
	w.reportOn(0, storage.Finalized)
	w.wantPhases(storage.Switched)
}

func TestComposeConstraintOfStoredServiceIsDeletedWithoutARestart(t *testing.T) {
	const pin = `"constraints":[["hostname","IS","a"]],`
	w := moveWorld{newWorld(t)}
	w.steps("nodes a", "lead", userOf("web", pin+`"labels":{"muster.compose.node":"a"},`, "compose/files"),
		"offer a"+anyResources, "is shop_web#1 RUNNING", "wait 10m")
	if len(w.s.App("/shop/web").Constraints) != 1 {
		t.Fatal("a service without shared volumes has lost its constraint")
	}
	w.steps(`rewrite service/shop/web :: "labels":{ => "labels":{"muster.compose.volumes":"files=shared",`)
	w.lead()
	if got, a := w.steps(), w.s.App("/shop/web"); len(a.Constraints) > 0 || strings.Contains(got, "kill") {
		t.Errorf("got the constraints %q, and\n%s", a.Constraints, got)
	}
}

func TestMoveTakesTheOtherVolumesOfAllUsersAndSwitchesThemTogether(t *testing.T) {
	w := newGroupWorld(t)
	w.deploy("indexer", "files", "index")
	denied := errors.New("denied")
	w.wantRefusal(w.startMove(func(id string) error { return map[string]error{"/shop/@index": denied}[id] }), "denied")
	w.must(w.startMove(nil))
	w.wantPhases(storage.Copying, storage.Copying)
	w.reportOn(0, storage.Copied)
	w.wantPhases(storage.Ready, storage.Copying)
	w.reportOn(1, storage.Copied)
	w.steps("is shop_web#1 shop_indexer#2 KILLED")
	w.reportOn(0, storage.Finalized)
	w.wantPhases(storage.Sealed, storage.Finalizing)
	w.reportOn(1, storage.Finalized)
	w.wantPhases(storage.Switched, storage.Switched)
}

func TestMoveFailsIfANewUserTiesItToAnotherVolume(t *testing.T) {
	for _, fields := range []string{"", `"standby":{},`} {
		w := newGroupWorld(t)
		w.must(w.startMove(nil))
		w.steps(userOf("indexer", fields, "files", "index"))
		w.runOn("a")
		w.reportOn(0, storage.Copied)
		if w.wantPhases(storage.Failed); !strings.Contains(w.move().Error, "/shop/@index") {
			t.Errorf("got the error %q", w.move().Error)
		}
	}
}

func TestMoveDoesNotSwitchAwayFromAVolumeThatWasMountedDuringTheLastPass(t *testing.T) {
	w := newGroupWorld(t)
	w.deploy("indexer", "index")
	w.must(w.startMove(nil))
	w.reportOn(0, storage.Copied)
	w.steps("is shop_web#1 KILLED", userOf("indexer", "", "files", "index"))
	w.reportOn(0, storage.Finalized)
	w.wantPhases(storage.Failed)
}

func TestUserOfVolumesOnDifferentNodesWaits(t *testing.T) {
	w := newGroupWorld(t)
	w.finishMove()
	w.arrange(nil)
	w.runOn("b")
	w.deploy("indexer", "index")
	w.steps("wait 1m", userOf("indexer", "", "files", "index"))
	w.expectLaunches("a b c")
	if o := w.s.services["/shop/indexer"].obstacle(); o == nil || !strings.Contains(o.Remedy, "/shop/index --to b") {
		t.Errorf("got the obstacle %v", o)
	}
}

func TestMoveWaitsForARunningJob(t *testing.T) {
	w := newGroupWorld(t)
	job := &definition.App{ID: "/shop/report", Container: w.s.App("/shop/web").Container}
	w.policy.GroupVolumes.SetJobs(map[string]placement.JobVolumes{"j": {App: job, Running: []string{"agent-a"}}}, false)
	w.must(w.startMove(nil))
	w.reportOn(0, storage.Copied)
	w.wantPhases(storage.Ready)
}

func TestVolumeInAMountedDirectoryDoesNotMove(t *testing.T) {
	w := newGroupWorld(t)
	w.deploy("browser", ".")
	w.wantRefusal(w.startMove(nil), "mounts the directory that contains")
}

func TestUsersStartOnlyOnAConfirmedAndUnfencedCopy(t *testing.T) {
	w := newGroupWorld(t)
	w.finishMove()
	expectLaunch := func(want bool, when string) {
		t.Helper()
		if got := w.steps("wait 20s", "offer a,b,c"+anyResources); strings.Contains(got, "launch") != want {
			t.Fatalf("%s, got\n%s", when, got)
		}
	}
	expectLaunch(false, "before the node has installed the copy")
	w.arrange(func(r *protection.ArrangementReport) {
		if r.Action == protection.Install {
			r.Generation = max(r.Generation, 4)
		}
	})
	expectLaunch(false, "while the copy is fenced")
	w.steps("wait 1m")
	w.arrange(nil)
	expectLaunch(true, "after the confirmation")
}

func TestNodeCannotAttractUsersByReportingANewerCopy(t *testing.T) {
	w := newGroupWorld(t)
	w.finishMove()
	w.arrange(func(r *protection.ArrangementReport) {
		if r.Action == protection.Shelve {
			r.Generation = 9
		}
	})
	w.wantCopies("in use on b", "retained on a")
}

func TestRetainedCopyIsNotRecalled(t *testing.T) {
	w := newGroupWorld(t)
	w.finishMove()
	w.arrange(nil)
	w.wantRefusal(w.s.Storage().RecallCopy(w.now, w.copyOn("a"), "c", 1), "in use")
}

func TestRecoveryOfAGlobalVolumeOnAnUnresponsiveNodeNamesARemedy(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.steps(userOf("web", `"mode":"global",`, "files"))
	w.runOn("a")
	w.steps("wait 5s")
	w.arrange(nil)
	w.cluster.Unresponsive = func() map[string]bool { return map[string]bool{"agent-a": true} }
	r := storage.MoveRequest{Kind: storage.Restore, Service: filesID, Index: new(0), Archive: "/backups"}
	_, err := w.s.Storage().StartMove(w.now, r, w.machines("a", "b"))
	err = w.s.Storage().WithPlainNames(err)
	w.wantRefusal(err, "muster node replace a")
	w.wantRefusal(err, "muster volume backup /shop/files FILE")
}
