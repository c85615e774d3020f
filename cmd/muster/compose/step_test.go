package compose

import (
	"fmt"
	"testing"
	"time"

	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
)

func assessed(a *marathon.App) *marathon.App {
	a.Assessment = a.AssessTasks()
	return a
}

// observe shows a step one state of a service per second, and returns the second at which it has a final result.
func observe(unit translate.Unit, checked bool, state func(second int, a *marathon.App)) (phase, int) {
	s := &step{Unit: &unit, changed: true, unhealthySince: map[string]time.Time{}}
	for second := range 100 {
		a := &marathon.App{App: &definition.App{Instances: 1}, Tasks: &[]marathon.Task{}}
		if checked {
			a.HealthChecks = []definition.HealthCheck{{Protocol: "COMMAND"}}
		}
		state(second, a)
		if s.observeService(time.Unix(int64(second), 0), assessed(a)); s.phase >= ready {
			return s.phase, second
		}
	}
	return s.phase, -1
}

func TestStepDecidesWhenAServiceIsReadyOrHasFailed(t *testing.T) {
	run := func(_ int, a *marathon.App) { *a.Tasks = []marathon.Task{{ID: "t", State: "TASK_RUNNING"}} }
	exitUntil := func(end int, state string) func(int, *marathon.App) {
		return func(second int, a *marathon.App) {
			if a.LastFailure = (&marathon.Failure{TaskID: fmt.Sprint(min(second, end)), State: state}); second > end {
				run(second, a)
			}
		}
	}
	unhealthy := func(second int, a *marathon.App) {
		run(second, a)
		(*a.Tasks)[0].Health = []marathon.HealthResult{{LastFailureCause: "exit 1"}}
	}
	finish := func(_ int, a *marathon.App) { a.Exited = append(a.Exited, &services.Exit{Task: "t"}) }
	dependent := translate.Unit{Needs: []translate.Dependency{{}}}
	for name, c := range map[string]struct {
		unit    translate.Unit
		checked bool
		state   func(int, *marathon.App)
		want    phase
		second  int
	}{
		"keeps running":           {state: run, want: ready, second: 3},
		"crashes":                 {state: exitUntil(99, "TASK_FAILED"), want: failed, second: 2},
		"crashes with a database": {unit: dependent, state: exitUntil(99, "TASK_FAILED"), want: failed, second: 30},
		"waits for its database":  {unit: dependent, state: exitUntil(20, "TASK_FAILED"), want: ready, second: 24},
		"finishes":                {state: finish, want: exited},
		"a server exits":          {state: exitUntil(99, "TASK_FINISHED"), want: failed, second: 2},
		"stays unhealthy": {
			unit: translate.Unit{HealthyWithin: time.Minute}, checked: true, state: unhealthy, want: failed, second: 60,
		},
	} {
		if got, second := observe(c.unit, c.checked, c.state); got != c.want || second != c.second {
			t.Errorf("%s: got phase %d after %d s, want %d after %d s", name, got, second, c.want, c.second)
		}
	}
}

func TestStartWaitsForAllContainersOfGlobalService(t *testing.T) {
	a := &marathon.App{
		App: &definition.App{Instances: 2, Replication: "global"}, Tasks: &[]marathon.Task{{ID: "t", State: "TASK_RUNNING"}},
	}
	begin := time.Now()
	s := newStartStep(a, "")
	if s.observeService(begin, assessed(a)); s.phase != pending {
		t.Errorf("got phase %d with one of two containers", s.phase)
	}
	if s.observeService(time.Now().Add(2*startGrace), assessed(a)); s.phase != ready {
		t.Errorf("got phase %d: an offline node blocks the command", s.phase)
	}
}

func TestOnlyTheUnplaceableCodeFailsAWaitingService(t *testing.T) {
	for code, want := range map[marathon.WaitReason]phase{
		marathon.WaitUnplaceable: failed, marathon.WaitOffersDeclined: pending, marathon.WaitBackoff: pending,
	} {
		s, a := &step{Unit: &translate.Unit{}}, decodeApp(t, `{"instances":1,"tasks":[]}`)
		begin := time.Now()
		a.Assessment = &marathon.Assessment{WaitReason: code, WaitMessage: "any text"}
		s.observeService(begin, a)
		s.observeService(begin.Add(placementGrace), a)
		if s.phase != want {
			t.Errorf("%s: got the phase %d, want %d", code, s.phase, want)
		}
	}
}
