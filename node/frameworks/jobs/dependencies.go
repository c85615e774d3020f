package jobs

import (
	"fmt"
	"slices"
)

// checkDependencies returns an error if a job depends on an unknown job or is part of a dependency cycle.
func (s *Scheduler) checkDependencies(def *Job) error {
	if err := s.checkResults(def); err != nil {
		return err
	}
	if old := s.jobs[def.ID]; old != nil && slices.Equal(old.Dependencies, def.Dependencies) {
		return nil
	}
	upstream := map[string]bool{}
	for i, d := range def.Dependencies {
		path := fmt.Sprintf("/dependencies(%d)", i)
		if d.ID == def.ID {
			return invalid(path, "a job cannot depend on itself")
		}
		if s.jobs[d.ID] == nil {
			return invalid(path, "there is no job %.80q", d.ID)
		}
		if len(s.dependents[def.ID]) == 0 {
			continue // a cycle is impossible if no job depends on def
		}
		if s.collectUpstream(d.ID, upstream); upstream[def.ID] {
			return invalid(path, "would form a cycle: %s depends on %s", d.ID, def.ID)
		}
	}
	return nil
}

// collectUpstream adds a job to the set, with all jobs that it depends on directly or indirectly.
func (s *Scheduler) collectUpstream(id string, set map[string]bool) {
	if j := s.jobs[id]; j != nil && !set[id] {
		set[id] = true
		for _, d := range j.Dependencies {
			s.collectUpstream(d.ID, set)
		}
	}
}

func (s *Scheduler) linkDependencies(def *Job) {
	for _, d := range def.Dependencies {
		if s.dependents[d.ID] == nil {
			s.dependents[d.ID] = map[string]bool{}
		}
		s.dependents[d.ID][def.ID] = true
	}
}

func (s *Scheduler) unlinkDependencies(def *Job) {
	for _, d := range def.Dependencies {
		if delete(s.dependents[d.ID], def.ID); len(s.dependents[d.ID]) == 0 {
			delete(s.dependents, d.ID)
		}
	}
}

// awaitsOtherBranch reports whether job j must wait for another branch of a diamond-shaped dependency graph. After one
// parent of j has finished, a job on another branch may still be running or starting. The last success on that branch
// is then out of date, so j has to wait. Runs whose parameters contradict values do not count.
func (s *Scheduler) awaitsOtherBranch(j, finished *job, starting map[string]bool, values parameters) (busy bool) {
	if len(j.Dependencies) < 2 {
		return false
	}
	onBranch := map[string]bool{} // the finished job, its ancestors and their visited descendants
	s.collectUpstream(finished.ID, onBranch)
	var visit func(id string) bool
	visit = func(id string) bool {
		if known, visited := onBranch[id]; visited || s.jobs[id] == nil {
			return known
		}
		onBranch[id] = false
		for _, d := range s.jobs[id].Dependencies {
			if visit(d.ID) {
				onBranch[id] = true
			}
		}
		busy = busy || onBranch[id] && (s.jobs[id].isRunningWith(values) || starting[id])
		return onBranch[id]
	}
	for _, d := range j.Dependencies {
		visit(d.ID)
	}
	return busy
}
