package projects

import (
	"strings"
	"testing"
	"time"

	"muster/offers/extension/composelabel"
)

// holding returns a world whose second release waits for the promotion of web.
func holding(t *testing.T) *world {
	w := running(t)
	w.submit(application(2, "", "canary"))
	w.wait(15 * time.Second)
	w.expectLog("migrate v2/2, worker v2/2, web v2canary/2")
	return w
}

func (w *world) cancel() *OperationStatus {
	w.t.Helper()
	_, err := w.p.Cancel(w.c, Caller{})
	w.must(err)
	return w.finish()
}

func (w *world) promote() *OperationStatus {
	w.t.Helper()
	web := w.c.Services["/shop/web"]
	web.Canary = nil
	web.Ready = 1
	return w.finish()
}

func TestRotatedSecretSurvivesEveryEndOfARelease(t *testing.T) {
	for _, end := range []func(*world) *OperationStatus{(*world).cancel, (*world).promote} {
		w := holding(t)
		w.item.Current = 9
		op := end(w)
		if w.item.Current != 9 {
			t.Errorf("version %d is current after a release that is %s", w.item.Current, op.State)
		}
	}

	w := running(t)
	w.submit(application(2, "slow", ""))
	w.wait(5 * time.Second)
	w.item.Current = 9
	w.c.Jobs["shop.migrate"].Run.Cmd = "done"
	if op := w.finish(); op.State != Undone || w.item.Current != 9 {
		t.Errorf("got %+v, and version %d", op, w.item.Current)
	}
	w.expectProblem(conf + " (another command has changed it)")
}

func TestUndoWithdrawsAConfigThatARestartHasPickedUp(t *testing.T) {
	w := running(t)
	w.submit(application(2, "slow", ""))
	w.wait(5 * time.Second)
	w.put(w.decodeApp(encode(w.c.Services["/shop/web"].App)))
	w.expectRunning("web v1/2, worker v1/1")
	w.cancel()
	w.expectRunning("web v1/1, worker v1/1")
}

func TestUndoRestoresServicesThatWereStoppedOrRestartedMeanwhile(t *testing.T) {
	w := holding(t)
	w.must(w.command(Restart, Command{Services: []string{"worker"}, Timeout: new(5)}))
	w.cancel()
	w.expectRunning("web v1/1, worker v1/1")

	w = holding(t)
	w.must(w.command(Stop, Command{Services: []string{"worker"}}))
	w.cancel()
	w.expectRunning("web v1/1")
	w.must(w.command(Start, Command{}))
	w.expectRunning("web v1/1, worker v1/1")
}

func TestRepeatedUpRepairsAServiceDuringAHeldRelease(t *testing.T) {
	stop := func(w *world) { w.must(w.command(Stop, Command{Services: []string{"worker"}})) }
	scale := func(w *world) { w.put(w.c.Services["/shop/worker"].App.WithCount(0)) }
	for _, interfere := range []func(*world){stop, scale} {
		w := holding(t)
		interfere(w)
		w.submit(application(2, "", "canary"))
		w.wait(15 * time.Second)
		w.expectRunning("web v2canary/2, worker v2/2")
	}
}

func TestRollbackDoesNotFollowTheReleaseThatItShouldReplace(t *testing.T) {
	w := running(t)
	w.submit(application(2, "slow", ""))
	w.wait(5 * time.Second)
	w.expectError(w.rollback(RollbackRequest{Release: 1}), "in progress")
}

func TestUpOfOtherServicesConcludesNoRelease(t *testing.T) {
	w := running(t)
	sub := application(2, "", "crash")
	sub.Units[2].OnFailure = Pause
	w.up(sub)

	sub.Units = sub.Units[:2]
	id := w.submit(sub)
	w.wait(10 * time.Second)
	if op := w.status().Operation(id); op.State != Succeeded || op.Release != 0 {
		t.Errorf("got %+v", op)
	}
	w.expectProblem("release 2 was not undone")
}

func TestWaitForDependenciesSupersedesNoRelease(t *testing.T) {
	w := holding(t)
	sub := application(2, "", "canary")
	sub.KeepOthers = true
	sub.Await = []Need{{Name: "worker", Condition: ServiceHealthy}}
	w.submit(sub)
	w.wait(5 * time.Second)
	if op := w.promote(); op.State != Succeeded || op.Author != "ann" || op.Release != 2 {
		t.Errorf("got %+v", op)
	}
}

func TestDependenciesOfARunWaitForTheReleaseToEnd(t *testing.T) {
	w := running(t)
	w.submit(application(2, "", "sick"))
	w.wait(15 * time.Second)
	_, err := w.trySubmit(Submission{Units: []Unit{migration("v1")}, KeepOthers: true}, Request{})
	w.expectError(err, "in progress")
}

func TestSupersedingReleaseStillDistributesTheEarlierItems(t *testing.T) {
	w := holding(t)
	w.submit(Submission{Units: []Unit{service("extra", "v3", "")}})
	var restarts bool
	w.denied = func(a Action) bool {
		use, isUse := a.(UseItem)
		restarts = restarts || (isUse && use.Restart && use.Item.Version == 2)
		return false
	}
	w.promote()
	if !restarts {
		t.Error("the users outside both releases keep the earlier version")
	}
}

func TestOrphanRunsUntilThePromotion(t *testing.T) {
	w := newWorld(t)
	w.up(Submission{Units: []Unit{service("web", "v1", ""), service("cache", "v1", "")}})
	w.submit(Submission{Units: []Unit{service("web", "canary", "")}, Remove: []string{"/shop/cache"}})
	w.wait(time.Minute)
	w.expectRunning("cache v1/1, web canary/1")
	if op := w.status().Deployment; !op.Held || !op.Started {
		t.Errorf("got %+v", op)
	}

	w.up(Submission{Units: []Unit{service("web", "fix", "")}, Remove: []string{"/shop/cache"}})
	w.expectRunning("web fix/1")
}

func TestUnchangedServiceUndoesNoHeldRelease(t *testing.T) {
	w := newWorld(t)
	w.up(Submission{Units: []Unit{service("web", "v1", ""), service("report", "v1", "")}})
	w.submit(Submission{Units: []Unit{service("web", "canary", ""), service("report", "v1", "")}})
	w.wait(time.Minute)
	report := w.c.Services["/shop/report"]
	report.Ready = 0
	report.Tasks = []Task{{ID: "t", Unhealthy: true}}
	w.wait(time.Hour)
	if op := w.promote(); op.State != Succeeded || len(op.Warnings) != 1 {
		t.Errorf("got %+v", op)
	}
}

func TestUnchangedServiceWithoutRoomEndsTheWait(t *testing.T) {
	w := newWorld(t)
	w.up(Submission{Units: []Unit{service("web", "v1", ""), service("report", "v1", "")}})
	report := w.c.Services["/shop/report"]
	*report = Service{App: report.App, Wait: "no node has enough memory"}
	op := w.up(Submission{Units: []Unit{service("web", "v2", ""), service("report", "v1", "")}})
	if op.State != Succeeded || !strings.Contains(op.Failure.Reason, "enough memory") {
		t.Errorf("got %+v", op)
	}
}

func TestRollbackDoesNotCrossAMovedVolume(t *testing.T) {
	w := running(t)
	sub := application(2, "", "")
	sub.Units[1].Irreversible = "its volume has moved"
	w.up(sub)
	w.elect()
	w.expectError(w.rollback(RollbackRequest{Force: true}), "worker cannot return to a release before 2")
}

func TestUndoStartsNoOlderImageOnTheVolumeOfARenamedService(t *testing.T) {
	writer := func(name, image string) Unit {
		return service(name, image, `"container": {"docker": {"image": "`+image+`"},
			"volumes": [{"containerPath": "/data", "hostPath": "/srv/data", "mode": "RW"}]},`)
	}
	w := newWorld(t)
	w.up(Submission{Units: []Unit{writer("db", "15"), service("web", "v1", "")}})
	w.c.Services["/shop/db"].App.Networks = nil // it uses the host network, and therefore stops first
	web := service("web", "crash", "", Need{Name: "postgres", Condition: ServiceHealthy})
	w.up(Submission{Units: []Unit{writer("postgres", "16"), web}, Remove: []string{"/shop/db"}})
	w.expectRunning("postgres 16/1, web v1/1")
}

func TestSubmissionIsBounded(t *testing.T) {
	w := newWorld(t)
	sub := application(1, "", "")
	sub.Items = append(sub.Items, sub.Items[0])
	for want, sub := range map[string]Submission{
		"is listed twice": sub, "at most 1000": {Remove: make([]string, maxEntries+1)}, "at least one service": {},
	} {
		_, err := w.trySubmit(sub, Request{})
		w.expectError(err, want)
	}

	labels := map[string]string{composelabel.Project: "shop"}
	labels[composelabel.Items] = "secret:/shop/a,secret:/shop/a,secret:/other/a"
	if got := itemsOf(labels); len(got) != 1 {
		t.Errorf("got %+v, want only the project's own item, once", got)
	}
}
