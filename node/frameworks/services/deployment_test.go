package services

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
)

// stepsText formats deployment steps as text, for example "Start /a /b; Scale /a".
func stepsText(steps []Step) string {
	var out []string
	for _, st := range steps {
		text := strings.TrimSuffix(st.Actions[0].Action, "Application")
		for _, a := range st.Actions {
			text += " " + a.App
		}
		out = append(out, text)
	}
	return strings.Join(out, "; ")
}

// eventsText takes the pending events of one type and returns their messages. It discards all other output.
func (w *world) eventsText(kind string) (out []string) {
	_, _, events := w.s.TakeOutput()
	for _, e := range events {
		if e.Type == kind {
			out = append(out, e.Service+e.Message)
		}
	}
	return out
}

const (
	databaseApp = `{"id":"/db","cmd":"x"}`
	webApp      = `{"id":"/web","cmd":"x","dependencies":["/db"]}`
)

func TestPlanFailsLikeDeployAndNeitherLeavesATrace(t *testing.T) {
	w := newWorld(t)
	const resident = `{"id":"/g/db","cmd":"x","container":{"volumes":[{"containerPath":"d","persistent":{"size":1}}]}}`
	w.mustApply(changeOf(t, resident, `{"id":"/h/web","cmd":"x","dependencies":["/g"]}`))
	enforce := GroupChange{"/g": {EnforceRole: true}, "/new": {}}
	for want, u := range map[string]Update{
		"/container/volumes":   {Services: changeOf(t, `{"id":"/g/db","cmd":"x"}`), Force: true},
		"App is locked":        {Services: Change{"/g/db": nil}, Groups: enforce},
		"does not exist":       {Services: Change{"/g/db": nil, "/none": nil}, Groups: enforce, Force: true},
		"depend on each other": {Groups: GroupChange{"/g": {Dependencies: []string{"/h"}}}},
		"the same identifier":  {Services: changeOf(t, `{"id":"/g","cmd":"x"}`)},
		"its group enforces":   {Services: changeOf(t, `{"id":"/g/a","cmd":"x","role":"other"}`), Groups: enforce},
	} {
		requested := maps.Clone(u.Services)
		state := func() string {
			return fmt.Sprint(w.s.namespace.groups, w.s.namespace.tree, w.s.namespace.servicePorts, w.s.Deployments(), w.s.last)
		}
		before := state()
		_, planErr := w.s.Plan(w.now, u)
		_, deployErr := w.s.Deploy(w.now, u)
		if !strings.Contains(fmt.Sprint(deployErr), want) || !reflect.DeepEqual(planErr, deployErr) {
			t.Errorf("expected the same error containing %q, got %v from Plan and %v from Deploy",
				want, planErr, deployErr)
		}
		writes, calls, events := w.s.TakeOutput()
		if len(writes)+len(calls)+len(events) > 0 || state() != before || !maps.Equal(requested, u.Services) {
			t.Errorf("%s: the request had side effects: %v %v %v", want, writes, calls, events)
		}
	}
}

func TestPlanIncludesTheWorkOfOverriddenDeployments(t *testing.T) {
	w := newWorld(t)
	w.mustApply(changeOf(t, databaseApp, webApp))
	u := Update{Services: changeOf(t, `{"id":"/db","cmd":"y"}`), Force: true}
	steps, err := w.s.Plan(w.now, u)
	if writes, _, _ := w.s.TakeOutput(); err != nil || len(writes) > 0 {
		t.Fatal(err, writes)
	}
	const want = "Start /web; Restart /db; Scale /web"
	if deployed := w.mustApply(u.Services); stepsText(steps) != want || stepsText(deployed.Steps) != want {
		t.Errorf("Plan returned steps %q and the deployment has %q, want %q for both",
			stepsText(steps), stepsText(deployed.Steps), want)
	}
}

func TestDependenciesCountThroughUnchangedServicesAndGroups(t *testing.T) {
	w := newWorld(t)
	w.mustApply(changeOf(t, `{"id":"/mid","cmd":"x","instances":0,"dependencies":["/z"]}`))
	d, err := w.s.Deploy(w.now, Update{
		Services: changeOf(t, `{"id":"/a/b/web","cmd":"x"}`, `{"id":"/z/db","cmd":"x"}`, `{"id":"/other","cmd":"x"}`),
		Groups:   GroupChange{"/a": {Dependencies: []string{"/mid"}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := stepsText(d.Steps[1:]); got != "Scale /other /z/db; Scale /a/b/web" {
		t.Error(got)
	}
}

func TestDeploymentDoesNotLockUnchangedServices(t *testing.T) {
	w := newWorld(t)
	const idle = `{"id":"/idle","cmd":"x","instances":0}`
	w.mustApply(changeOf(t, idle))
	w.mustApply(changeOf(t, idle, databaseApp))
	if _, err := w.s.Apply(w.now, Change{"/idle": nil}, false); err != nil {
		t.Error(err)
	}
}

func TestDeletingServicesTogetherStartsNone(t *testing.T) {
	w := newWorld(t)
	w.mustApply(changeOf(t, databaseApp, webApp))
	if _, err := w.s.Apply(w.now, Change{"/db": nil, "/web": nil}, true); err != nil {
		t.Fatal(err)
	}
	if got := w.eventsText("app_terminated_event"); !slices.Equal(got, []string{"/db", "/web"}) || !w.s.Idle() {
		t.Errorf("terminated: %v", got)
	}
}

func TestCancelLeavesEveryServiceWithTheDefinitionThatItRuns(t *testing.T) {
	w := newWorld(t)
	w.mustApply(changeOf(t, `{"id":"/web","cmd":"old","instances":0}`))
	d := w.mustApply(changeOf(t, databaseApp, webApp, `{"id":"/new","cmd":"x","dependencies":["/db"]}`))
	if err := w.s.Cancel(w.now, d.ID); err != nil {
		t.Fatal(err)
	}
	w.take()
	w.lead()
	for id, want := range map[string]string{"/db": "x 1", "/web": "old 0", "/new": "x 0"} {
		sv := w.s.services[id]
		if got := fmt.Sprint(sv.App.Cmd, " ", sv.App.Instances); got != want || sv.Active != sv.App {
			t.Errorf("%s: got %s, want %s; active: %v", id, got, want, sv.Active)
		}
		if newest := w.s.Versions(id)[0]; newest.Version != sv.App.Version {
			t.Errorf("service %s runs version %s, want its newest stored version %s",
				id, sv.App.Version, newest.Version)
		}
	}
	if err := w.s.Cancel(w.now, d.ID); !errors.Is(err, definition.ErrUnknown) {
		t.Errorf("second Cancel: got %v, want definition.ErrUnknown", err)
	}
}

func TestEveryUnfinishedDeploymentEndsWithDeploymentFailed(t *testing.T) {
	for want, end := range map[string]func(w *world, d *Deployment) error{
		"cancelled": func(w *world, d *Deployment) error { return w.s.Cancel(w.now, d.ID) },
		"overridden by": func(w *world, _ *Deployment) error {
			_, err := w.s.Apply(w.now, Change{"/db": nil}, true)
			return err
		},
		"rolled back by": func(w *world, d *Deployment) error {
			u, err := w.s.RevertUpdate(d.ID)
			if err == nil {
				_, err = w.s.Deploy(w.now, u)
			}
			return err
		},
		"not finished in time": func(w *world, d *Deployment) error {
			w.s.ScheduleRollback(w.now, d, time.Minute)
			w.s.Tick(w.now.Add(time.Minute))
			return nil
		},
	} {
		w := newWorld(t)
		if err := end(w, w.mustApply(changeOf(t, databaseApp))); err != nil {
			t.Fatal(err)
		}
		if got := w.eventsText(deploymentFailed); len(got) != 1 || !strings.HasPrefix(got[0], want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRejectedAutomaticRollbackIsReported(t *testing.T) {
	w := newWorld(t)
	w.mustApply(changeOf(t, `{"id":"/a","cmd":"x","instances":0,"dependencies":["/b"]}`))
	d := w.mustApply(changeOf(t, `{"id":"/a","cmd":"x"}`))
	w.s.ScheduleRollback(w.now, d, time.Minute)
	w.mustApply(changeOf(t, `{"id":"/b","cmd":"x","instances":0,"dependencies":["/a"]}`))
	w.do("wait 2m")
	w.lead()
	if got, err := w.s.Deployment(d.ID); err != nil || !strings.Contains(got.UndoError, "depend on each other") {
		t.Errorf("got %q, %v", got.UndoError, err)
	}
}

func TestRollbackRevertsGroups(t *testing.T) {
	w := newWorld(t)
	d, err := w.s.Deploy(w.now, Update{
		Services: changeOf(t, `{"id":"/g/sub/a","cmd":"x"}`), Groups: GroupChange{"/g": {Dependencies: []string{"/db"}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	w.s.ScheduleRollback(w.now, d, time.Minute)
	w.take()
	w.lead()
	w.do("wait 1m")
	w.lead()
	if got := w.s.Children("/"); len(got) > 0 {
		t.Errorf("%v remains", got)
	}
}

func TestRollbackOfDeletionRestoresTheService(t *testing.T) {
	w := newWorld(t)
	w.play("> run :: " + databaseApp + "\n> offer a cpus:4;mem:4096;ports:[31000-32000]\n> is db#1 RUNNING\n")
	u, err := w.s.RevertUpdate(w.mustApply(Change{"/db": nil}).ID)
	if err != nil {
		t.Fatal(err)
	}
	w.mustApply(u.Services)
	w.play("> is db#1 KILLED\n> offer a cpus:4;mem:4096;ports:[31000-32000]\n> is db#2 RUNNING\n")
	if st, _, _ := w.s.Service(w.now, "/db"); st.Ready != 1 || st.Deployment != "" {
		t.Errorf("%+v", st)
	}
}

func TestDeploymentResumesAtItsStepAndLeavesNoEntries(t *testing.T) {
	w := newWorld(t)
	d := w.mustApply(changeOf(t, `{"id":"/db","cmd":"x","instances":0}`, webApp))
	w.lead()
	w.take()
	s, err := New([32]byte{}, w.entries, w.s.policy)
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Deployments()[0].Current; got != 2 {
		t.Errorf("the deployment resumed at step %d, want 2", got)
	}
	w.mustApply(Change{"/web": nil})
	for key := range w.entries {
		if strings.HasSuffix(key, d.ID) {
			t.Errorf("%s remains", key)
		}
	}
}
