package check

import (
	"fmt"

	"muster/deploy/faults/history"
)

// volumes checks invariant I10: each instance finds the same data in its volume at every start, and no other instance
// finds that data. It also checks invariant I5: only one process at a time has that data.
func volumes(records []history.Record) (out []Violation) {
	marks, owners := map[string]string{}, map[string]string{}
	for _, r := range records {
		switch n := r.Note; {
		case n == nil:
		case n.Event == history.MachinesLost:
			clear(marks)
		case n.Event == history.Duplicate:
			out = append(out, Violation{"I5", fmt.Sprintf("instance %s of %s ran twice at once", n.Key, n.Owner)})
		case n.Event == history.Mounted && n.Key != "-":
			instance := fmt.Sprintf("instance %s of %s", n.Key, n.Owner)
			if owner := owners[n.Mark]; owner != "" && owner != instance {
				out = append(out, Violation{"I10", fmt.Sprintf("%s started with the data of %s", instance, owner)})
			} else if mark := marks[instance]; mark != "" && mark != n.Mark {
				out = append(out, Violation{"I10", fmt.Sprintf("%s had data %s and started with %s", instance, mark, n.Mark)})
			}
			marks[instance], owners[n.Mark] = n.Mark, instance
		}
	}
	return out
}

// jobRuns checks four properties of jobs. A run starts only once. A schedule fires only once for each due time. A child
// job starts only after its parent has finished. A run counts as successful only if it has finished.
func jobRuns(records []history.Record) (out []Violation) {
	add := func(format string, args ...any) { out = append(out, Violation{"jobs", fmt.Sprintf(format, args...)}) }
	started, finished := map[string]bool{}, map[string]bool{}
	childRuns, parentRuns, restored := 0, 0, false
	for _, r := range records {
		switch n := r.Note; {
		case n == nil:
		case n.Event == history.MachinesLost: // the restored snapshot may be older than the job starts seen so far
			clear(started)
			restored = true
		case n.Event == history.Started:
			key := n.Key
			if n.Owner == history.ScheduledJob {
				key = key[:min(len(key), len("20060102150405"))] // a run's ID starts with the time for which it is due
			}
			if started[key] {
				add("run %s of %s started twice", key, n.Owner)
			}
			started[key] = true
			if n.Owner != history.ChildJob {
				continue
			}
			if childRuns++; childRuns > parentRuns && (!restored || parentRuns == 0) {
				add("%s started %d times after %d runs of %s", n.Owner, childRuns, parentRuns, history.ParentJob)
			}
		case n.Event == history.Finished:
			if finished[n.Key] = true; n.Owner == history.ParentJob {
				parentRuns++
			}
		case n.Event == history.Succeeded && !finished[n.Key]:
			add("run %s of %s counts as successful but did not finish", n.Key, n.Owner)
		}
	}
	return out
}
