package migrate

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"muster/offers/registry"
)

// listPendingSuccesses continues the chains of jobs in a cluster from before edition060. There, a job started once the
// last run of each dependency had succeeded since its own last run. Today, each success waits in the job's pending
// list until a run uses it.
//
// A leader of 0.7.0 ignores that list in such a cluster, so the step also removes what that leader has used or replaced.
func listPendingSuccesses(s *registry.State) []*registry.Entry {
	if _, last := editionsOf(s); last >= edition060 {
		return nil
	}
	e := newJobEdits(s)
	clocks, runs := decodeEntries[jobClock](e.stored, "clock/"), decodeJobHistories(e.stored)
	for id, stored := range decodeEntries[struct{ Job jobDefinition }](e.stored, "job/") {
		if len(stored.Job.Dependencies) < 2 {
			continue
		}
		clock := clocks[id]
		pending := slices.DeleteFunc(slices.Clone(clock.Pending), func(ref jobRunRef) bool {
			return runs.used[id][ref] || runs.isReplaced(ref)
		})
		for _, d := range stored.Job.Dependencies {
			ref := runs.last[d.ID]
			if r := runs.finished[ref]; r.Result == "SUCCESS" && r.Order > clock.Order && !slices.Contains(pending, ref) {
				pending = append(pending, ref)
			}
		}
		slices.SortStableFunc(pending, func(a, b jobRunRef) int {
			return cmp.Compare(runs.finished[a].Order, runs.finished[b].Order)
		})
		if !slices.Equal(pending, clock.Pending) {
			e.set("clock/"+id, "pending", pending)
		}
	}
	return e.entries()
}

// jobHistories indexes the stored runs.
type jobHistories struct {
	finished map[jobRunRef]jobRun
	last     map[string]jobRunRef          // the run that has finished last, by job
	used     map[string]map[jobRunRef]bool // the runs that have started one of a job's runs, by job
}

func decodeJobHistories(entries map[string][]byte) jobHistories {
	h := jobHistories{map[jobRunRef]jobRun{}, map[string]jobRunRef{}, map[string]map[jobRunRef]bool{}}
	past := decodeEntries[jobRun](entries, "past/")
	for _, path := range slices.Sorted(maps.Keys(past)) {
		job, id, _ := strings.Cut(path, "/")
		ref := jobRunRef{job, id}
		h.finished[ref] = past[path]
		if past[path].Order >= h.finished[h.last[job]].Order {
			h.last[job] = ref
		}
	}
	for _, runs := range []map[string]jobRun{past, decodeEntries[jobRun](entries, "run/")} {
		for _, r := range runs {
			if h.used[r.Job] == nil {
				h.used[r.Job] = map[jobRunRef]bool{}
			}
			for _, ref := range r.After {
				h.used[r.Job][ref] = true
			}
		}
	}
	return h
}

// isReplaced reports whether a later run of the same job has finished with the same parameters.
func (h jobHistories) isReplaced(ref jobRunRef) bool {
	r := h.finished[ref]
	for otherRef, other := range h.finished {
		if otherRef.Job == ref.Job && other.Order > r.Order &&
			maps.Equal(other.Parameters, r.Parameters) && maps.Equal(other.Inherited, r.Inherited) {
			return true
		}
	}
	return false
}
