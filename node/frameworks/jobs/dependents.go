package jobs

import (
	"fmt"
	"maps"
	"slices"
)

// RunRef identifies a run of another job.
type RunRef struct {
	Job string `json:"job"`
	Run string `json:"run"`
}

func (r *Run) ref() RunRef { return RunRef{r.Job, r.ID} }

// finishedRun returns a run in its job's history, or nil.
func (s *Scheduler) finishedRun(ref RunRef) *Run {
	if j := s.jobs[ref.Job]; j != nil {
		if i := j.history.index(ref.Run); i >= 0 {
			return j.history.Runs[i]
		}
	}
	return nil
}

// parameters holds values by name.
type parameters map[string]string

// values returns a run's own parameters, and those that it only passes on to its dependents.
func (r *Run) values() parameters {
	if len(r.Inherited) == 0 {
		return r.Parameters
	}
	all := maps.Clone(r.Inherited)
	maps.Copy(all, r.Parameters)
	return all
}

// setAfter records the runs of a new run's dependencies. The run inherits their parameters, unless that would let a
// group choose the input of a job that it does not control.
func (s *Scheduler) setAfter(r *run, after []RunRef) {
	r.After = after
	inherited := parameters{}
	for _, ref := range after {
		if past := s.finishedRun(ref); past != nil && s.excludedGroup(s.jobs[ref.Job].Job, r.job.Job) == "" {
			maps.Copy(inherited, past.values())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(inherited))[min(len(inherited), maxParameters):] {
		delete(inherited, name)
	}
	if len(inherited) > 0 {
		r.Inherited = inherited
	}
}

// excludedGroup returns a group that controls the job from but not the job to, or "".
func (s *Scheduler) excludedGroup(from, to *Job) string {
	for _, group := range s.controllingGroups(from) {
		if !slices.Contains(s.controllingGroups(to), group) {
			return group
		}
	}
	return ""
}

// agreesWith reports whether a run has the same value for each parameter that it shares with p.
func (p parameters) agreesWith(r *Run) bool {
	values := r.values()
	for name, value := range p {
		if own, ok := values[name]; ok && own != value {
			return false
		}
	}
	return true
}

// parametersFrom returns the parameters by which j matches a dependency's run: those that j declares, and those that
// come from further upstream.
func (j *job) parametersFrom(r *Run) parameters {
	values := parameters{}
	for name, value := range r.values() {
		_, inherited := r.Inherited[name]
		if _, declared := j.Run.Parameters[name]; declared || inherited {
			values[name] = value
		}
	}
	return values
}

func (j *job) isRunningWith(values parameters) bool {
	for _, r := range j.active {
		if values.agreesWith(&r.Run) {
			return true
		}
	}
	return false
}

// match is one successful run of each dependency of a job. The runs agree on the job's parameters.
type match struct {
	runs   []RunRef
	values parameters
}

// notifyDependents is called when a run has finished. A success starts each dependent job once, or waits in the job's
// pending list for its other dependencies. The new runs are stored together with the result.
func (s *Scheduler) notifyDependents(r *run) {
	ids := slices.Sorted(maps.Keys(s.dependents[r.Job]))
	matches, starting := map[string]match{}, map[string]bool{}
	for _, id := range ids {
		j := s.jobs[id]
		values := j.parametersFrom(&r.Run)
		pending := slices.DeleteFunc(s.pendingRuns(j), func(past *Run) bool { // r replaces a run with the same values
			return past.Job == r.Job && maps.Equal(j.parametersFrom(past), values)
		})
		if r.Result == Success {
			if why := s.whyParametersCannotPass(r, j); why != "" {
				s.abortRun(s.createRun(j, s.now), why)
			} else {
				pending = append(pending, &r.Run)
				matches[id], starting[id] = s.matchRuns(j, &r.Run, pending)
			}
		}
		s.setPending(j, pending, nil)
	}
	for _, id := range ids {
		if j, m := s.jobs[id], matches[id]; starting[id] && !s.awaitsOtherBranch(j, r.job, starting, m.values) {
			s.setPending(j, s.pendingRuns(j), m.runs)
			next := s.createRun(j, s.now)
			s.setAfter(next, m.runs)
			for _, name := range j.Run.parameterNames() {
				if value, given := m.values[name]; given {
					next.Parameters[name] = value
				}
			}
		}
	}
}

// pendingRuns returns the successful runs of a job's dependencies that have not started it yet, oldest first.
func (s *Scheduler) pendingRuns(j *job) (runs []*Run) {
	for _, ref := range j.clock.Pending {
		past := s.finishedRun(ref)
		if past != nil && s.dependents[ref.Job][j.ID] {
			runs = append(runs, past)
		}
	}
	return runs
}

// setPending stores a job's pending runs, without those in used.
func (s *Scheduler) setPending(j *job, runs []*Run, used []RunRef) {
	var refs []RunRef
	for _, past := range runs {
		if !slices.Contains(used, past.ref()) {
			refs = append(refs, past.ref())
		}
	}
	if !slices.Equal(refs, j.clock.Pending) {
		j.clock.Pending = refs
		s.storeClock(j)
	}
}

// matchRuns combines a run that has just succeeded with the newest fitting runs of j's other dependencies.
func (s *Scheduler) matchRuns(j *job, r *Run, pending []*Run) (m match, complete bool) {
	m = match{[]RunRef{r.ref()}, j.parametersFrom(r)}
	for _, d := range j.Dependencies {
		parent := s.jobs[d.ID]
		if parent == nil {
			return m, false
		}
		if slices.ContainsFunc(m.runs, func(ref RunRef) bool { return ref.Job == d.ID }) {
			continue
		}
		candidates := pending
		// A run is not in the pending list if it has succeeded before the dependency was added.
		if last := parent.history.Last(); last != nil && last.Result == Success && last.Order > j.clock.Order {
			candidates = append(slices.Clip(pending), last)
		}
		other := newestSuccess(candidates, d.ID, m.values)
		if other == nil {
			return m, false
		}
		m.runs = append(m.runs, other.ref())
		maps.Copy(m.values, j.parametersFrom(other))
	}
	isRunning := func(ref RunRef) bool { return s.jobs[ref.Job].isRunningWith(m.values) }
	return m, len(m.runs) == 1 || !slices.ContainsFunc(m.runs, isRunning)
}

// newestSuccess returns the last of the runs that belongs to a job, has succeeded and agrees with values, or nil.
func newestSuccess(runs []*Run, job string, values parameters) *Run {
	for _, past := range slices.Backward(runs) {
		if past.Job == job && past.Result == Success && values.agreesWith(past) {
			return past
		}
	}
	return nil
}

// whyParametersCannotPass returns why a dependent job must not run with the parameters of r, or "". A group's deployers
// may choose the input only of jobs that they could have defined themselves.
func (s *Scheduler) whyParametersCannotPass(r *run, j *job) string {
	defaults, values := j.Run.defaults(), r.values()
	for _, name := range j.Run.parameterNames() {
		_, declared := r.spec().Parameters[name]
		switch value, known := values[name]; {
		case declared && !known:
			return fmt.Sprintf("the parameter %s of run %s of %s was lost in the cluster's recovery: start a new run",
				name, r.ID, r.Job)
		case !known || value == defaults[name]:
			continue
		}
		if group := s.excludedGroup(r.template.def, j.Job); group != "" {
			return fmt.Sprintf("run %s of %s may not set the parameter %s, because this job has access beyond the "+
				"group %s: start a run with that value yourself", r.ID, r.Job, name, group)
		}
	}
	return ""
}

// runsNeededByDependents returns the runs that must stay in a job's history, among others.
func (s *Scheduler) runsNeededByDependents(parent *job) map[RunRef]bool {
	needed := map[RunRef]bool{}
	for id := range s.dependents[parent.ID] {
		for _, ref := range s.jobs[id].clock.Pending {
			needed[ref] = true
		}
		for _, r := range s.jobs[id].active {
			for _, ref := range r.After {
				needed[ref] = true
			}
		}
	}
	return needed
}
