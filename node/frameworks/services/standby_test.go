package services

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/resource"
)

// newStandbyWorld has /db running on the node a, with a complete copy on b.
func newStandbyWorld(t *testing.T) moveWorld {
	w := newMoveWorld(t)
	w.steps("nodes a b c", `change /db :: {"standby":{}}`)
	w.placeCopy("a,b")
	w.finishPass()
	w.wantCopies("in use on a", "standby on b")
	return w
}

func (w moveWorld) placeCopy(offered string) {
	w.steps("wait 4s", "offer "+offered+moveResources, "wait 4s")
}

func (w moveWorld) finishPass() {
	w.t.Helper()
	oldest := slices.MinFunc(w.s.Storage().Passes(), func(a, b protection.Pass) int { return a.Last.Compare(b.Last) })
	w.s.Storage().FinishPass(w.now, protection.PassReport{Copy: oldest.Copy.Instance, Time: w.now})
	w.steps("wait 4s", "wait 4s")
}

func (w moveWorld) wantPasses(want int) {
	w.t.Helper()
	if got := w.s.Storage().Passes(); len(got) != want {
		w.t.Fatalf("got the passes %+v, want %d", got, want)
	}
}

func (w moveWorld) wantCopies(want ...string) {
	w.t.Helper()
	var got []string
	for _, v := range w.s.Storage().Volumes(nil) {
		got = append(got, fmt.Sprint(v.State, " on ", v.Host))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.t.Fatalf("got the copies %q, want %q", got, want)
	}
}

func (w moveWorld) copyOn(host string) string {
	all := w.s.Storage().Volumes(nil)
	return all[slices.IndexFunc(all, func(v storage.VolumeSet) bool { return v.Host == host })].Instance
}

func (w moveWorld) machines(hosts ...string) (all []placement.Machine) {
	free, err := resource.Parse(strings.Fields(moveResources)[0])
	w.must(err)
	for _, host := range hosts {
		info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("agent-" + host)}, Hostname: &host, Resources: free.Proto()}
		all = append(all, placement.MachineOf(info, free.Add(w.reserved["agent-"+host].Unallocate()).Proto()...))
	}
	return all
}

func (w moveWorld) recoverFromLossOf(host string, up ...string) error {
	r := storage.MoveRequest{Kind: storage.Recovery, Service: "/db", Unavailable: w.copyOn(host)}
	_, err := w.s.Storage().StartMove(w.now, r, w.machines(up...))
	return err
}

func (w moveWorld) reportLast(o storage.MoveOutcome) {
	w.t.Helper()
	m := w.s.Storage().Moves()[len(w.s.Storage().Moves())-1]
	w.must(w.s.Storage().ReportMove(w.now, storage.MoveReport{ID: m.ID, Attempt: m.Attempt, Outcome: o}))
}

func (w moveWorld) wantRefusal(err error, want string) {
	w.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		w.t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestRecoveryStartsOnTheCopyAndStopsTheReturningTask(t *testing.T) {
	w := newStandbyWorld(t)
	_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{Kind: storage.Recovery, Service: "/db"}, w.machines("b"))
	w.wantRefusal(err, "is available on a")
	w.wantRefusal(w.recoverFromLossOf("a", "c"), "on b, which is unreachable")
	w.must(w.recoverFromLossOf("a", "b", "c"))
	w.wantPasses(0)
	w.wantRefusal(w.s.Storage().WipeVolumes(w.now, w.copyOn("b"), nil), "in progress")
	w.steps("lead")
	w.report(storage.Copied)
	w.wantStart("b", true)
	w.wantCopies("in use on b", "retained on a")
	if got := w.steps("lead", "is db#1 UNREACHABLE", "is db#1 RUNNING"); !strings.Contains(got, "kill db#1") {
		t.Errorf("got\n%swant the returning task to be killed", got)
	}
	if got := NetworkDefinitions(w.entries)[0].LeftBehind; len(got) != 1 || placement.InstanceOfTask(got[0]) != w.copyOn("a") {
		t.Errorf("the network map leaves out %q, want the task on a", got)
	}
	w.steps("is db#1 KILLED", "is db#2 RUNNING")
	if got := NetworkDefinitions(w.entries)[0].LeftBehind; len(got) > 0 {
		t.Errorf("the network map still leaves out %q", got)
	}
	w.placeCopy("c")
	w.wantCopies("in use on b", "retained on a", "standby on c")
}

func TestFailedOrCanceledRecoveryKeepsTheCopy(t *testing.T) {
	w := newStandbyWorld(t)
	for _, outcome := range []storage.MoveOutcome{storage.Interrupted, storage.FailedPermanently, storage.NotCreated} {
		w.must(w.recoverFromLossOf("a", "b"))
		w.report(outcome)
		w.must(w.s.Storage().CancelMove(w.now, w.move().ID))
		w.wantCopies("in use on a", "standby on b")
	}
	w.steps("wait 4s")
	w.wantPasses(1)
}

func TestCopyIsTransferredToAReplacementAndThenFollowsIt(t *testing.T) {
	for _, mode := range []string{"replicated", "global"} {
		w := moveWorld{newWorld(t)}
		w.steps("nodes a c", `run :: {"id":"/db","cmd":"serve","mode":"`+mode+`","standby":{},"constraints":[["hostname","IS","a"]],
			"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`,
			"offer a"+moveResources, "is db#1 RUNNING")
		w.placeCopy("c")
		w.finishPass()
		w.steps("nodes b c")
		w.members[0].Info.Hostname = new("a")
		w.steps("wait 5s", "is db#1 GONE_BY_OPERATOR")
		w.wantStart("b:a", false)
		w.declareReplacement("agent-b")
		w.wantStart("b:a", false)
		w.report(storage.Copied)
		w.wantStart("b:a", true)
		w.steps("is db#2 RUNNING", "wait 4s")
		w.wantCopies("in use on a", "standby on c")
		w.wantPasses(1)
	}
}

func TestOtherDataNeverOverwritesACopy(t *testing.T) {
	for name, replace := range map[string]func(moveWorld){
		"wipe": func(w moveWorld) { w.steps("destroy db#1", "is db#1 KILLED") },
		"restore": func(w moveWorld) {
			w.restore("c")
			w.steps("offer c" + moveResources)
			w.report(storage.Copied)
			w.steps("is db#1 KILLED")
			w.report(storage.Finalized)
		},
	} {
		w := newStandbyWorld(t)
		id := w.copyOn("b")
		replace(w)
		for _, step := range []string{"offer c" + moveResources, "is db#2 RUNNING", "wait 61s"} {
			w.steps(step)
			if _, err := w.s.Storage().PassOf(id); !errors.Is(err, storage.ErrObsolete) {
				t.Errorf("the copy gets passes after a %s", name)
			}
		}
		if v := w.describeCopy(id); v.State != storage.Retained {
			t.Errorf("after a %s, got the copy %+v, want it retained", name, v)
		}
		w.wantRefusal(w.recoverFromLossOf("c", "a", "b"), "neither a complete copy")
	}
}

func TestCopyIsDeletedOnlyAfterItsReplacementIsComplete(t *testing.T) {
	for _, change := range []string{"nodes a b=draining c", `change /db :: {"standby":{"constraints":[["hostname","IS","c"]]}}`} {
		w := newStandbyWorld(t)
		w.steps(change)
		w.placeCopy("c")
		w.wantCopies("in use on a", "standby on b", "standby on c")
		r := storage.MoveRequest{Kind: storage.Attachment, Service: "/db", Copy: w.copyOn("c")}
		_, err := w.s.Storage().StartMove(w.now, r, w.machines("c"))
		w.wantRefusal(err, "not complete")
		w.finishPass()
		if strings.Contains(change, "draining") { // b has had passes until now, and the last may be unreported
			w.wantCopies("in use on a", "standby on b", "standby on c")
			w.finishPass()
		}
		w.wantCopies("in use on a", "standby on c", "wiping on b")
	}
}

func TestCopyOfAnotherLineageReplacesNoCopy(t *testing.T) {
	w := newStandbyWorld(t)
	w.steps("nodes a b=draining c")
	w.placeCopy("c")
	w.wantPasses(2)
	w.s.Storage().FinishPass(w.now, protection.PassReport{Copy: w.copyOn("c"), Time: w.now, Lineage: "empty"})
	w.steps("wait 4s", "wait 4s")
	for _, host := range []string{"b", "c"} {
		w.s.Storage().FinishPass(w.now, protection.PassReport{Copy: w.copyOn(host), Error: "another lineage", Diverged: true})
		w.wantCopies("in use on a", "retained on b", "standby on c")
	}
}

func TestRecoveryFailsWhenTheCopysNodeIsGone(t *testing.T) {
	w := newStandbyWorld(t)
	w.must(w.recoverFromLossOf("a", "b"))
	w.must(w.s.Storage().ReportMove(w.now, storage.MoveReport{ID: w.move().ID, Outcome: storage.Interrupted, Error: "no route"}))
	w.members[1].Status = registry.Agent_GONE.Enum()
	w.steps("wait 4s")
	w.wantRefusal(errors.New(w.move().Error), "b is gone")
}

func TestRemovingTheFieldKeepsTheCopyWhileTheSourceIsDown(t *testing.T) {
	w := newStandbyWorld(t)
	w.steps("is db#1 UNREACHABLE", `run :: {"id":"/db","cmd":"serve","container":{"volumes":[
		{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`, "wait 61s")
	w.wantCopies("in use on a", "standby on b")
	w.steps("is db#1 RUNNING", "wait 4s")
	w.wantCopies("in use on a", "wiping on b")
}

func TestRetainedVolumeSurvivesTheLossOfTheMovesTarget(t *testing.T) {
	w := newMoveWorld(t).beginLastPass()
	w.report(storage.Finalized)
	w.wantLaunch("b", 3)
	w.steps("is db#2 RUNNING", "is db#2 UNREACHABLE")
	w.wantRefusal(w.s.Storage().ConfirmMove(w.now, w.move().ID), "may be its only copy")
	w.must(w.recoverFromLossOf("b", "a"))
	w.reportLast(storage.Copied)
	w.wantStart("a", true)
	w.wantCopies("in use on a", "retained on b")
}

func TestAnyRetainedVolumeCanBeAttached(t *testing.T) {
	w := newMoveWorld(t)
	w.steps("nodes a b c")
	switchTo := func(host string, task int) {
		w.steps("offer " + host + moveResources)
		w.reportLast(storage.Copied)
		w.steps(fmt.Sprintf("is db#%d KILLED", task))
		w.reportLast(storage.Finalized)
		w.wantStart(host, true)
		w.steps(fmt.Sprintf("is db#%d RUNNING", task+1))
	}
	for n, host := range []string{"b", "c"} {
		w.restore(host)
		switchTo(host, n+1)
	}
	_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{Kind: storage.Attachment, Service: "/db", Copy: w.copyOn("a")}, w.machines("a"))
	w.must(err)
	switchTo("a", 3)
	w.wantCopies("in use on a", "retained on b", "retained on c")
}

func TestRevertFindsItsVolumeUnderANewAgentID(t *testing.T) {
	w := newMoveWorld(t).beginLastPass()
	w.report(storage.Finalized)
	w.steps("nodes b c")
	w.members[1].Info.Hostname, w.reserved["agent-c"] = new("a"), w.reserved["agent-a"]
	w.cluster.Unoffered = func() []placement.Machine { return w.machines("b", "c") }
	w.must(w.s.Storage().RevertMove(w.now, w.move().ID, w.machines("b", "c")))
	if got := w.move().Secondary.Agent; got != "agent-c" {
		t.Errorf("the revert uses %s, want the new agent ID", got)
	}
}

func TestCopiesObeyQuotasAndPools(t *testing.T) {
	q := newQuotaWorld(t)
	q.quota["disk"] = 150
	w := moveWorld{q.world}
	w.steps("nodes a b", `run :: {"id":"/shop/db","cmd":"serve","standby":{},"container":{"volumes":[
		{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`, "offer a"+moveResources)
	w.steps(q.all("/shop/db", "RUNNING"))
	w.placeCopy("b")
	w.wantRefusal(errors.New(w.s.Storage().Standbys()[0].Obstacle), "disk: 100 of 150")
	q.quota["disk"] = 200
	w.placeCopy("b")
	w.finishPass()
	if q.changeLeader(); w.policy.Ledger.Used("/shop").ByName()["disk"] != 200 {
		t.Errorf("the group uses %v, want the disk of both copies", w.policy.Ledger.Used("/shop"))
	}
	if w.steps("nodes a", "wait 4s"); w.policy.Ledger.Used("/shop").ByName()["disk"] != 100 {
		t.Error("a copy on a removed node counts towards the quota")
	}
	w.steps("nodes a b", `change /shop/db :: {"standby":{"pools":["office"]}}`)
	w.placeCopy("b")
	w.wantPasses(0)
	w.wantRefusal(errors.New(w.s.Storage().Standbys()[0].Obstacle), "matches its pools")
	w.wantRefusal(w.policy.CheckConfined("/shop", "/shop/db", w.s.App("/shop/db"), ""), "standby.pools: office")
}

func TestConfinedNodeGetsOnlyDataThatItMayRunOrThatSelectsIt(t *testing.T) {
	worker := placement.NodeOf(&mesos.AgentInfo{Hostname: new("shop2"), Attributes: []*mesos.Attribute{
		{Name: new(pool.ConfinedAttribute), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: new("true")}},
	}})
	for fields, allowed := range map[string]bool{
		`"standby":{}`:                 true,
		`"standby":{},"mode":"global"`: false,
		`"standby":{},"constraints":[["hostname","IS","shop1"]]`: false,
		`"standby":{"pools":["default"]},"mode":"global"`:        true,
	} {
		a, err := defined(`{"id":"/db","cmd":"x","container":{"volumes":[{"containerPath":"d","persistent":{"size":1}}]},` + fields + `}`)
		if err != nil {
			t.Fatal(err)
		}
		if why := storage.StandbyExclusion(a)(worker); (why == "") != allowed {
			t.Errorf("with %s, got the exclusion %q", fields, why)
		}
	}
}
