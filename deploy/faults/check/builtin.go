package check

import (
	"fmt"

	"muster/deploy/faults/history"
)

// volumes checks that each instance finds the same data at every start, and that no other instance finds it (I10).
func volumes(records []history.Record) (out []Violation) {
	marks, owners := map[string]string{}, map[string]string{}
	for _, r := range records {
		switch n := r.Note; {
		case n == nil:
		case n.Event == history.MachinesLost:
			clear(marks)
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

// jobRuns checks that a run starts once, that a schedule fires once for each time, that a child job starts only after
// its parent has finished, and that a run counts as successful only if it has finished.
func jobRuns(records []history.Record) (out []Violation) {
	add := func(format string, args ...any) { out = append(out, Violation{"jobs", fmt.Sprintf(format, args...)}) }
	started, finished := map[string]bool{}, map[string]bool{}
	childRuns, parentRuns, restored := 0, 0, false
	for _, r := range records {
		switch n := r.Note; {
		case n == nil:
		case n.Event == history.MachinesLost: // the restored snapshot may predate the starts seen so far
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
