package projects

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/offers/registry"
)

func TestFailedMigrationChangesNoServiceAndNoFile(t *testing.T) {
	w := running(t)
	op := w.up(application(2, "crash", ""))
	w.expectLog("migrate v2crash/2")
	if op.State != Undone || op.Failure.Name != "migrate" || w.item.Current != 1 {
		t.Errorf("got %+v, and version %d of the config", op, w.item.Current)
	}
	w.expectProblem("")
}

func TestReleaseSurvivesAnElectionAfterEachAction(t *testing.T) {
	for web, want := range map[string]string{"": "web v2/2, worker v2/2", "crash": "web v1/1, worker v1/1"} {
		for n := 1; n <= 12; n++ {
			w := running(t)
			w.actionsLeft = n
			sub := application(2, "", web)
			sub.Units[0].Recreate = true
			w.up(sub)
			w.expectRunning(want)
			if got := strings.Count(strings.Join(w.log, ","), "migrate"); got != 1 {
				t.Errorf("election after action %d: the migration has run %d times: %q", n, got, w.log)
			}
		}
	}
}

func TestNewLeaderDoesNotRepeatAFailedMigration(t *testing.T) {
	for n := 1; n <= 5; n++ {
		w := running(t)
		w.actionsLeft = n
		w.up(application(2, "crash", ""))
		w.expectLog("migrate v2crash/2")
	}
}

func TestUndoRestoresCodeAndFilesAndRemovesNewServices(t *testing.T) {
	w := running(t)
	sub := application(2, "", "sick")
	sub.Units = append(sub.Units, service("extra", "v2", ""))
	op := w.up(sub)
	w.expectLog("extra v2/2, migrate v2/2, worker v2/2, web v2sick/2, worker v1/1, web v1/1, delete /shop/extra")
	if len(op.Remainders) != 1 || !op.Remainders[0].Ran || w.status().Current != 1 {
		t.Errorf("got %+v", op)
	}
	w.expectProblem("")
}

func TestPauseAndFirstReleaseUndoNothing(t *testing.T) {
	w := running(t)
	sub := application(2, "", "crash")
	sub.Units[2].OnFailure = Pause
	w.up(sub)
	w.expectRunning("web v2crash/2, worker v2/2")
	w.expectProblem("release 2 was not undone")

	// The next failure returns to the last good release, and not to the paused one.
	w.up(application(3, "", "crash"))
	w.expectRunning("web v1/1, worker v1/1")

	w = newWorld(t)
	w.up(application(1, "crash", ""))
	w.expectProblem("without deploying worker, web")
	w.up(application(2, "", "crash"))
	w.expectRunning("web v2crash/2, worker v2/2")
}

func TestOlderImageStartsOnAUsedVolumeOnlyIfAsked(t *testing.T) {
	release := func(image, db, web string, onFailure FailureAction) Submission {
		unit := database(image, image+db)
		unit.OnFailure = onFailure
		return Submission{Units: []Unit{unit, service("web", image+web, "", Need{Name: "db", Condition: ServiceHealthy})}}
	}
	w := newWorld(t)
	w.up(release("15", "", "", ""))

	w.up(release("16", "crash", "", "")) // it has never served
	w.expectRunning("db 15/1, web 15/1")
	w.up(release("16", "", "crash", RollBack))
	w.expectRunning("db 15/1, web 15/1")

	w.up(release("16", "", "crash", ""))
	w.expectRunning("db 16/1, web 15/1")
	w.expectProblem("except for db")
	w.elect()
	w.expectError(w.rollback(RollbackRequest{}), "--force")
	w.must(w.rollback(RollbackRequest{Force: true}))
	w.expectRunning("db 15/1, web 15/1")
	w.expectProblem("")
}

func TestUndoKeepsWhatAnotherCommandHasChanged(t *testing.T) {
	w := running(t)
	w.submit(application(2, "", "sick"))
	w.wait(15 * time.Second)
	w.put(w.decodeApp(service("web", "fix", "").Definition))
	if op := w.finish(); !strings.Contains(op.Failure.Reason, "another command") {
		t.Errorf("got %+v", op.Failure)
	}
	w.expectRunning("web fix/2, worker v1/1")
	w.expectProblem("except for web")
}

func TestUndoKeepsAServiceWhoseVolumeHasMoved(t *testing.T) {
	w := running(t)
	sub := application(2, "", "crash")
	sub.Units[1].Irreversible = "it has moved"
	w.up(sub)
	w.expectRunning("web v1/1, worker v2/2")
	w.expectProblem("worker (it has moved)")
}

func TestDeniedUndoIsAProblem(t *testing.T) {
	w := running(t)
	w.submit(application(2, "", "sick"))
	w.wait(15 * time.Second)
	w.denied = func(Action) bool { return true }
	w.finish()
	w.expectProblem("web (denied)")
}

func TestServiceThatFailedBeforeUndoesNothing(t *testing.T) {
	w := newWorld(t)
	w.up(Submission{Units: []Unit{service("web", "v1", ""), service("report", "v1", "")}})
	w.put(w.decodeApp(service("report", "crash", "").Definition))
	w.log = nil

	op := w.up(Submission{Units: []Unit{service("web", "v2", ""), service("report", "crash", "")}})
	w.expectLog("web v2/1, retry /shop/report")
	if op.State != Succeeded || op.Failure.Name != "report" {
		t.Errorf("got %+v", op)
	}
}

func TestFailedOptionalDependencyIsAWarning(t *testing.T) {
	w := newWorld(t)
	optional := Need{Name: "cache", Condition: ServiceHealthy, Optional: true}
	op := w.up(Submission{Units: []Unit{service("cache", "crash", ""), service("web", "v1", "", optional)}})
	if op.State != Succeeded || op.Failure != nil || len(op.Warnings) != 1 {
		t.Errorf("got %+v", op)
	}
}

func TestUnhealthyServiceDoesNotKeepUnrelatedUnitsFromStarting(t *testing.T) {
	w := newWorld(t)
	web := service("web", "v1", "", afterMigration)
	w.submit(Submission{Units: []Unit{service("proxy", "sick", ""), migration("slow"), web}})
	w.wait(5 * time.Minute)
	w.c.Jobs["shop.migrate"].Run.Cmd = "done"
	if op := w.finish(); op.Failure.Name != "proxy" {
		t.Errorf("got %+v", op)
	}
	w.expectRunning("proxy sick/1, web v1/1")
}

func TestMigrationWithoutRoomIsWithdrawn(t *testing.T) {
	w := running(t)
	op := w.up(application(2, "big", ""))
	if !strings.Contains(op.Failure.Reason, "the quota is full") || len(w.c.Jobs["shop.migrate"].Active) > 0 {
		t.Errorf("got %+v, and the runs %+v", op.Failure, w.c.Jobs["shop.migrate"].Active)
	}
}

func TestStalledReleaseIsAProblemAndCanBeCanceled(t *testing.T) {
	w := running(t)
	w.submit(application(2, "slow", ""))
	w.wait(stallTime - time.Minute)
	w.expectProblem("")
	w.wait(2 * time.Minute)
	w.expectProblem("release 2 has stalled at migrate: running")

	_, err := w.p.Cancel(w.c, Caller{Principal: "bob"})
	w.must(err)
	op := w.finish()
	if op.State != Undone || op.Author != "bob" || len(w.c.Jobs["shop.migrate"].Active) != 1 || w.item.Current != 1 {
		t.Errorf("got %+v", op)
	}
}

func TestHostNameMovesWhenItsNewServiceIsReady(t *testing.T) {
	const exposed = `"expose": [{"host": "shop.example.org"}],`
	w := newWorld(t)
	w.up(Submission{Units: []Unit{service("board", "v1", exposed)}})

	behindProxy := func(proxy string) Submission {
		return Submission{Units: []Unit{
			service("board", "v2", ""), service("proxy", proxy, exposed, Need{Name: "board", Condition: ServiceStarted}),
		}}
	}
	w.up(behindProxy("crash"))
	w.up(behindProxy("v2"))
	w.must(w.rollback(RollbackRequest{}))
	w.expectLog("board v1/1, route /shop/board, " +
		"board v2/1, proxy crash/1, board v1/1, delete /shop/proxy, " +
		"board v2/1, proxy v2/1, route /shop/proxy, " +
		"board v1/1, route /shop/board, delete /shop/proxy")
}

func TestOrphanStopsFirstOnlyIfItHasData(t *testing.T) {
	w := newWorld(t)
	w.up(Submission{Units: []Unit{database("15", "v1"), service("old", "v1", "")}})
	w.log = nil
	w.up(Submission{Units: []Unit{service("new", "v2", "")}, Remove: []string{"/shop/db", "/shop/old"}})
	w.expectLog("stop db, new v2/1, delete /shop/old")
	if w.c.Services["/shop/db"] == nil {
		t.Error("the service with the volume has been deleted")
	}
}

func TestConcurrentCommandsConflict(t *testing.T) {
	w := running(t)
	read := w.status().Revision
	first := w.submit(application(2, "slow", ""))
	w.wait(5 * time.Second)

	_, err := w.trySubmit(application(3, "", ""), Request{})
	w.expectError(err, "release 2 of shop, started by ann, is in progress")
	_, err = w.trySubmit(Submission{Units: []Unit{service("worker", "v1", "")}}, Request{})
	w.expectError(err, "in progress")
	w.expectError(w.command(Restart, Command{Services: []string{"web"}}), "in progress")
	if again := w.submit(application(2, "slow", "")); again != first {
		t.Errorf("the same submission has started the operation %d instead of following %d", again, first)
	}

	w.c.Jobs["shop.migrate"].Run.Cmd = "done"
	w.finish()
	_, err = w.trySubmit(application(3, "", ""), Request{IfRevision: &read})
	w.expectError(err, "changed in the meantime, by `muster compose up` of ann")
}

func TestSupersedingReleaseStillWatchesTheEarlierServices(t *testing.T) {
	w := running(t)
	w.submit(application(2, "", "sick"))
	w.wait(15 * time.Second)
	if op := w.up(Submission{Units: []Unit{service("extra", "v3", "")}}); op.Failure == nil || op.Failure.Name != "web" {
		t.Errorf("got %+v", op)
	}
	w.expectRunning("web v1/1, worker v1/1")
}

func TestRollbackRestoresFilesAndRunsNoMigration(t *testing.T) {
	w := running(t)
	w.expectError(w.rollback(RollbackRequest{}), "no earlier release")
	w.up(application(2, "", ""))
	w.up(application(3, "crash", ""))
	w.log = nil

	w.expectError(w.rollback(RollbackRequest{Release: 3}), "has not succeeded")
	w.expectError(w.rollback(RollbackRequest{}), "is at release 2 already")
	w.must(w.rollback(RollbackRequest{Release: 1}))
	w.expectLog("worker v1/1, web v1/1")

	w.item.Versions[1].Created = w.now // the config has been deleted and created again
	w.expectError(w.rollback(RollbackRequest{Release: 2}), "version 2 of the config /shop/conf")
}

func TestHistoryIsBoundedAndKeepsTheLastSuccess(t *testing.T) {
	w := running(t)
	for version := 2; version < 20; version++ {
		w.up(application(version, "crash", ""))
	}
	w.elect()
	status, kept := w.status(), w.p.Retained().Items
	if len(status.Releases) != KeptReleases || status.Current != 1 || len(w.entries) != KeptReleases+2 {
		t.Errorf("got %d releases in %d entries, and the current one is %d",
			len(status.Releases), len(w.entries), status.Current)
	}
	if !slices.ContainsFunc(kept, func(i Item) bool { return i.Version == 1 }) {
		t.Errorf("the config of the current release is not among %+v", kept)
	}
}

func TestExistingProjectIsAdoptedWithoutARestart(t *testing.T) {
	w := running(t)
	w.entries = map[string][]byte{}
	w.elect()
	if op := w.up(application(1, "", "")); op.Release != 0 || !w.status().Releases[0].Adopted {
		t.Errorf("got %+v", w.status())
	}
	w.expectLog("")
}

func TestRecoveredStateNeitherContinuesNorUndoesARelease(t *testing.T) {
	w := running(t)
	w.submit(application(2, "", ""))
	state := registry.NewState()
	for key, value := range w.entries {
		w.must(state.Apply(registry.UpdateEntriesOp(&registry.Entry{Store: new(Store), Key: &key, Value: value})))
	}
	w.must(state.Apply(registry.UpdateEntriesOp(Recover(w.now, state)...)))
	w.entries = state.Entries(Store)

	w.elect()
	w.wait(time.Minute)
	w.expectLog("")
	w.expectProblem("release 2 has ended without deploying")
}

func TestCommandsFollowDependenciesAndDownDeletesTheRecord(t *testing.T) {
	w := running(t)
	w.must(w.command(Stop, Command{}))
	w.must(w.command(Stop, Command{}))
	w.must(w.command(Start, Command{}))
	w.must(w.command(Down, Command{}))
	w.expectLog("stop web, stop worker, worker v1/1, web v1/1, delete /shop/web, delete /shop/worker")

	w.wait(removalDelay)
	if len(w.entries) > 0 || w.p.NeedsAdvance() {
		t.Errorf("%d entries remain", len(w.entries))
	}
}

func TestFailedReleaseRestartsServicesThatWereStoppedForIt(t *testing.T) {
	w := running(t)
	w.must(w.command(Stop, Command{Services: []string{"web"}, ForUpdate: true}))
	if !w.status().AwaitsUpdate {
		t.Error("the status does not say that web waits for a release")
	}
	w.up(application(2, "crash", ""))
	w.expectRunning("web v1/1, worker v1/1")
}

func TestResumeRestoresWhatRepeatedStopsHaveChanged(t *testing.T) {
	for _, fields := range []string{`"instances":3`, `"mode":"global"`, `"instances":2,"autoscale":{"min":2,"max":5}`} {
		a := newWorld(t).decodeApp(json.RawMessage(`{"id":"/p/a","labels":{},` + fields + `}`))
		if got := Resumed(Suspended(Suspended(a, nil), nil)); !got.Equal(a) {
			t.Errorf("%s: got %+v", fields, got)
		}
	}
}

func TestJobNeverWaitsForItself(t *testing.T) {
	w := running(t)
	w.submit(application(2, "", ""))
	for w.status().Deployment.State.IsActive() {
		w.wait(time.Second)
		for _, s := range w.status().Deployment.Steps {
			if s.Status == "waiting for "+s.Name {
				t.Fatalf("%s: %s", s.Name, s.Status)
			}
		}
	}
}

func TestJobIsNotReportedAsWaitingForItself(t *testing.T) {
	w := running(t)
	w.submit(application(2, "", ""))
	w.wait(time.Second)
	for _, s := range w.status().Deployment.Steps {
		if s.Status == "waiting for "+s.Name {
			t.Errorf("%s has the status %q", s.Name, s.Status)
		}
	}
}
