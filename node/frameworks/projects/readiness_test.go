package projects

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/offers/extension/composelabel"
)

func TestServiceWithoutAVerdictBecomesReadyOrFails(t *testing.T) {
	runs := func(_ int, sv *Service) {
		sv.Started = 1
		sv.Ready = 1
	}
	crashesUntil := func(end int) func(int, *Service) {
		return func(second int, sv *Service) {
			sv.LastFailure = &Failure{Task: fmt.Sprint(min(second, end))}
			if second > end {
				runs(second, sv)
			}
		}
	}
	isUnhealthy := func(_ int, sv *Service) {
		sv.App.HealthChecks = []definition.HealthCheck{{GracePeriod: 90, MaxFailures: definition.UnlimitedFailures}}
		sv.Started = 1
		sv.Tasks = []Task{{ID: "t", Unhealthy: true}}
	}
	lacksOneNode := func(second int, sv *Service) {
		sv.App = &definition.App{Instances: 2, Replication: definition.Global}
		runs(second, sv)
	}

	changed := step{Verb: deploy, change: change{Definition: []byte("{}")}}
	dependent, impatient := changed, changed
	dependent.Gates = []gate{{}}
	impatient.HealthyWithin = time.Minute
	for name, c := range map[string]struct {
		step  step
		state func(second int, sv *Service)
		want  string
	}{
		"keeps running":           {changed, runs, "ready after 3 s"},
		"is unchanged":            {step{Verb: deploy}, runs, "ready after 0 s"},
		"crashes":                 {changed, crashesUntil(999), "failed after 2 s"},
		"crashes with a database": {dependent, crashesUntil(999), "failed after 30 s"},
		"waits for its database":  {dependent, crashesUntil(20), "ready after 24 s"},
		"finishes":                {changed, func(_ int, sv *Service) { sv.Exits = services.Exits{{}} }, "ready after 0 s"},
		"exits with an error":     {changed, func(_ int, sv *Service) { sv.Exits = services.Exits{{Failed: true}} }, "failed after 0 s"},
		"stays unhealthy":         {changed, isUnhealthy, "failed after 90 s"},
		"has its own limit":       {impatient, isUnhealthy, "failed after 60 s"},
		"fits on no node":         {changed, func(_ int, sv *Service) { sv.Unplaceable = true }, "failed after 10 s"},
		"waits for resources":     {changed, func(_ int, sv *Service) { sv.Wait = "full" }, "pending"},
		"starts on most nodes":    {step{Verb: start}, lacksOneNode, "ready after 20 s"},
	} {
		w, got := watch{since: time.Unix(0, 0)}, "pending"
		for second := 0; second < 200 && got == "pending"; second++ {
			sv := &Service{App: &definition.App{Instances: 1}}
			c.state(second, sv)
			if w.observeService(time.Unix(int64(second), 0), &c.step, progress{}, sv, func() bool { return false }) != nil {
				got = fmt.Sprintf("failed after %d s", second)
			} else if w.phase == ready {
				got = fmt.Sprintf("ready after %d s", second)
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestHeldCanarySuggestsCancelingItsOwnProject(t *testing.T) {
	w := &watch{phase: held}
	a := &definition.App{Labels: map[string]string{composelabel.Project: "shop/staging"}}
	w.describe(time.Time{}, &step{ID: "/shop/staging/web"}, progress{}, &Service{App: a})
	if want := "`muster compose -p shop/staging cancel`"; !strings.Contains(w.status, want) {
		t.Errorf("got %q, want it to suggest %s", w.status, want)
	}
}

func TestRestartFailsIfAContainerNeverStops(t *testing.T) {
	sv := &Service{App: &definition.App{Instances: 1, KillGracePeriod: new(3600.0)}, Tasks: []Task{{Staged: "1"}}}
	w := watch{since: time.Unix(0, 0)}
	for after, fails := range map[time.Duration]bool{time.Hour: false, time.Hour + dataWait: true} {
		failure := w.observeService(w.since.Add(after), &step{Verb: start}, progress{Mark: "1"}, sv, nil)
		if (failure != nil) != fails {
			t.Errorf("after %v: got %v", after, failure)
		}
	}
}
