package compose

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
)

// rollout deploys the units of an update, each as soon as its dependencies allow.
type rollout struct {
	*update
	steps  []*step
	detach bool
}

func newRollout(u *update, changes []marathon.DefinitionChange, items []catalog.SetResult, detach bool) *rollout {
	r := &rollout{update: u, detach: detach}
	for _, unit := range u.units {
		s := &step{Unit: unit, unhealthySince: map[string]time.Time{}}
		s.redefined = slices.ContainsFunc(changes, func(c marathon.DefinitionChange) bool { return c.ID == unit.ID })
		s.changed = s.redefined || u.reruns(unit) || slices.ContainsFunc(items, func(item catalog.SetResult) bool {
			return slices.Contains(item.Restarts, unit.ID)
		})
		if a := u.current.service(unit.ID); a != nil && a.LastFailure != nil {
			s.lastFailure = a.LastFailure.TaskID
			if !s.changed && a.Running < a.Instances { // submit gives it one more attempt
				s.failures = maxFailures - 1
			}
		}
		r.steps = append(r.steps, s)
	}
	return r
}

// run returns the final state of the project.
func (r *rollout) run(ctx context.Context) (state *deployed, err error) {
	if err := r.createServices(ctx); err != nil {
		return nil, err
	}
	err = cli.AwaitForever(ctx, func() (done bool, err error) {
		if state, err = fetchDeployed(ctx, r.nodes, r.project.Name); err != nil {
			return false, err
		}
		r.printNodeWarnings(state)
		done = true
		for _, s := range r.steps {
			observed := s.submitted // state predates a submission in this round
			if err := r.advance(ctx, s, state); err != nil {
				return false, err
			}
			detached := r.detach
			if r.oneOff == "" && isUnprovenUpdate(r.current.service(s.ID), state.service(s.ID)) {
				detached = false
			}
			done = done && observed && (detached || s.phase >= ready)
		}
		return done, nil
	})
	if err != nil {
		return nil, errors.Join(err, r.describeRest())
	}
	for _, s := range r.steps {
		warnIfMoved(r.cmd, r.current.service(s.ID), state.service(s.ID))
	}
	return state, nil
}

// createServices creates all new services together, so that every name resolves before any container starts. Servers
// such as nginx resolve names only once. A service that has dependencies gets no instances yet.
func (r *rollout) createServices(ctx context.Context) error {
	var definitions []any
	for _, s := range r.steps {
		if s.Kind != translate.Service || r.current.service(s.ID) != nil || s.Name == r.oneOff {
			continue
		}
		definition := maps.Clone(s.Definition)
		if s.submitted = len(s.Needs) == 0; !s.submitted {
			definition["instances"] = 0
			delete(definition, "mode")
			delete(definition, "autoscale")
		}
		definitions = append(definitions, definition)
	}
	if definitions == nil {
		return nil
	}
	_, err := putServices(ctx, r.nodes, definitions...)
	return err
}

// advance submits a unit whose dependencies are met, or checks on one that has been submitted.
func (r *rollout) advance(ctx context.Context, s *step, state *deployed) error {
	if !s.submitted {
		if blocker := r.unmetNeed(s); blocker != "" {
			if s.changed || s.Kind != translate.Service {
				r.report(s, "waiting for "+blocker)
			}
			return nil
		}
		if s.Name == r.oneOff {
			s.submitted, s.phase = true, exited
			return nil
		}
		err := r.submit(ctx, s, state)
		s.submitted = err == nil
		return err
	}
	if s.phase >= exited {
		return nil
	}
	var status string
	if a, j := state.service(s.ID), state.job(s.ID); a != nil {
		if !s.relocated && r.misplaced(a) { // the scheduler applies new constraints only to new instances
			err := r.restart(ctx, s)
			s.changed, s.relocated = true, err == nil
			r.report(s, "restarting to apply the placement constraints")
			return err
		}
		if s.needsAllUntil.IsZero() && r.reruns(s.Unit) {
			s.needsAllUntil = time.Now().Add(startGrace) // up waits for no deployment in this case
		}
		if r.reruns(s.Unit) && sharesExit(r.current.service(s.ID), a) {
			return startMissing(ctx, r.nodes, a)
		}
		if r.postponesHealthFailure(s) {
			clear(s.unhealthySince)
		}
		s.heldByCanary = state.heldByCanary(a)
		status = s.observeService(time.Now(), a)
	} else if j != nil {
		status = s.observeJob(j)
	} else {
		return fmt.Errorf("%s was deleted during the deployment", s.ID)
	}
	r.report(s, status)
	if s.phase == failed {
		return r.handleFailure(ctx, s, state.service(s.ID))
	}
	return nil
}

// postponesHealthFailure reports whether units have yet to be submitted, and none of them waits for s. As in Docker, an
// unhealthy container must not keep them from starting. Its check may even need them.
func (r *rollout) postponesHealthFailure(s *step) bool {
	waiting := func(other *step) bool { return !other.submitted }
	blocked := func(other *step) bool { return waiting(other) && r.unmetNeed(other) == s.Name }
	return !s.RollBack && slices.ContainsFunc(r.steps, waiting) && !slices.ContainsFunc(r.steps, blocked)
}

func (r *rollout) restart(ctx context.Context, s *step) error {
	return r.nodes.SendJSON(ctx, http.MethodPost, "/v2/apps"+s.ID+"/restart?force=true", nil, nil)
}

// reruns reports whether a unit is a service with exited containers. As in Docker, up starts such a service again.
func (u *update) reruns(unit *translate.Unit) bool {
	a := u.current.service(unit.ID)
	return a != nil && len(a.Exited) > 0
}

// sharesExit reports whether a container that had exited before has not been started since.
func sharesExit(before, after *marathon.App) bool {
	return slices.ContainsFunc(before.Exited, func(old *services.Exit) bool {
		return slices.ContainsFunc(after.Exited, func(e *services.Exit) bool { return e.Task == old.Task })
	})
}

// unmetNeed returns the name of a dependency that a unit still has to wait for, or "".
func (r *rollout) unmetNeed(s *step) string {
	for _, need := range s.Needs {
		other := r.steps[slices.Index(r.units, need.Unit)]
		if !other.satisfies(need.Condition) {
			return other.Name
		}
	}
	return ""
}

func (r *rollout) submit(ctx context.Context, s *step, state *deployed) (err error) {
	if s.Kind == translate.Service {
		if s.redefined {
			s.deployment, err = putAndPull(ctx, r.nodes, r.pulls(s.Unit), s.Definition)
		} else if s.failures > 0 { // the restart delay may have grown to minutes
			err = startMissing(ctx, r.nodes, r.current.service(s.ID))
		}
		return err
	}
	j := state.job(s.ID)
	if j != nil && r.keepsDeployed(s.Unit) {
		s.changed = false
		return r.startIfDue(ctx, s, j)
	}
	digest, err := stampJob(s.Unit, r.versions)
	if err != nil {
		return err
	}
	r.refreshJobImage(s.Unit)
	switch s.changed = j == nil || j.Labels[digestLabel] != digest || r.recreates(s.Unit); {
	case s.changed && j != nil && s.Kind == translate.Triggered, !s.changed && undigestedLabelsDiffer(s.Unit, j.Labels):
		err = replaceJob(ctx, r.nodes, s.ID, s.Definition)
	case s.changed: // without the history of the previous definition, a successful run is one of this definition
		if err = deleteJob(ctx, r.nodes, s.ID); err == nil {
			err = createJob(ctx, r.nodes, s.Definition)
		}
	}
	if err != nil {
		return err
	}
	return r.startIfDue(ctx, s, j)
}

// startIfDue starts a one-time job that has changed, or that has neither completed nor an active run.
func (r *rollout) startIfDue(ctx context.Context, s *step, j *job) (err error) {
	if s.Kind == translate.OneTime && (s.changed || !j.completed() && len(j.ActiveRuns) == 0) {
		if !s.changed {
			warnOfRerun(r.cmd, j)
		}
		s.changed, err = true, startJob(ctx, r.nodes, s.ID)
	}
	return err
}

// report prints a unit's status if it has changed.
func (r *rollout) report(s *step, status string) {
	if !s.changed && s.reported == "" && s.phase >= ready && s.phase != failed && !s.awaitsPromotion {
		s.reported = serviceclient.NormalizeStatus(status)
		output.Notef(r.cmd, "%s: unchanged", s.Name)
	} else if serviceclient.NormalizeStatus(status) != s.reported {
		s.reported = serviceclient.NormalizeStatus(status)
		output.Notef(r.cmd, "%s: %s", s.Name, status)
	}
}

// handleFailure prints the log of a failed unit. It returns an error unless the unit is only an optional dependency.
// a is nil for a job.
func (r *rollout) handleFailure(ctx context.Context, s *step, a *marathon.App) error {
	printLogTail(r.cmd, r.nodes, s.Name, s.failedTask)
	err := fmt.Errorf("%s failed: %s", s.Name, s.reason)
	if s.RollBack && s.deployment != "" && r.current.service(s.ID) != nil {
		undo := r.nodes.SendJSON(ctx, http.MethodDelete, "/v2/deployments/"+s.deployment, nil, nil)
		if cli.HasStatus(undo, http.StatusNotFound) { // the instances failed after the deployment had finished
			undo = updateService(ctx, r.nodes, s.ID, map[string]any{"version": r.current.service(s.ID).Version})
		}
		if undo != nil {
			return fmt.Errorf("%w\nThe rollback failed too: %v", err, undo)
		}
		return fmt.Errorf("%w\n%s is being rolled back", err, s.Name)
	}
	var required, optional bool
	for _, other := range r.steps {
		for _, need := range other.Needs {
			required, optional = required || need.Unit == s.Unit && need.Required, optional || need.Unit == s.Unit
		}
	}
	if optional && !required {
		warnf(r.cmd, "%v", err)
		return nil
	}
	if a != nil && a.Exited.Failure() == nil {
		return fmt.Errorf("%w\nThe cluster keeps trying to start it; `muster compose down` stops the project", err)
	}
	return err
}

// describeRest names the changed units that were not deployed, or returns nil.
func (r *rollout) describeRest() error {
	var names []string
	for _, s := range r.steps {
		if !s.submitted && (s.changed || s.Kind != translate.Service) {
			names = append(names, s.Name)
		}
	}
	if names == nil {
		return nil
	}
	return fmt.Errorf("not deployed yet: %s; run `muster compose up` again to continue", strings.Join(names, ", "))
}
