package check

import (
	"fmt"
	"maps"
	"slices"

	"muster/deploy/faults/history"
)

// Violation describes a broken invariant. The names I1 to I10 are defined in deploy/docs/reference/contributing.md.
type Violation struct {
	Invariant   string
	Description string
}

func (v Violation) String() string { return v.Invariant + ": " + v.Description }

// All runs every check. The history must be complete: all faults are over, all tasks have terminated, and their run
// counts are recorded.
func All(records []history.Record) []Violation {
	var out []Violation
	for _, check := range []func([]history.Record) []Violation{tasks, Registry, leaders, checkOvercommit, checkExitsAndRecovery, volumes, jobRuns} {
		out = append(out, check(records)...)
	}
	return out
}

// leaders checks invariant I1: each Raft term has only one leader, and no node goes back to an older term.
func leaders(records []history.Record) (out []Violation) {
	type life struct{ node, life int }
	of, newest := map[uint64]string{}, map[life]uint64{}
	for _, r := range records {
		s := r.Sight
		if s == nil || s.Leader == "" {
			continue
		}
		if known, ok := of[s.Term]; ok && known != s.Leader {
			out = append(out, Violation{"I1", fmt.Sprintf("at %v on node %d: term %d has two leaders, %s and %s", r.At, s.Node, s.Term, s.Leader, known)})
		}
		of[s.Term] = s.Leader
		l := life{s.Node, s.Life}
		if s.Term < newest[l] {
			out = append(out, Violation{"I1", fmt.Sprintf("at %v, node %d went back from term %d to term %d", r.At, s.Node, newest[l], s.Term)})
		}
		newest[l] = max(newest[l], s.Term)
	}
	return out
}

// checkOvercommit checks invariant I2: no agent has more resources allocated than it owns.
func checkOvercommit(records []history.Record) (out []Violation) {
	for _, r := range records {
		l := r.Load
		if l == nil {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(l.Total)) {
			if given := l.Allocated[name] + l.Offered[name]; given > l.Total[name] {
				out = append(out, Violation{"I2", fmt.Sprintf("at %v on node %d: %s has %d‰ of %s, but %d are allocated and %d offered",
					r.At, l.Node, l.Agent, l.Total[name], name, l.Allocated[name], l.Offered[name])})
			}
		}
	}
	return out
}

// checkExitsAndRecovery checks that no daemon exited on its own unless its disk was full, and that the cluster recovered after the
// faults.
func checkExitsAndRecovery(records []history.Record) (out []Violation) {
	for _, r := range records {
		if d := r.Died; d != nil && !d.Full {
			out = append(out, Violation{"daemons do not crash", fmt.Sprintf("at %v, node %d exited unexpectedly: %s", r.At, d.Node, d.Last)})
		}
		if s := r.Stuck; s != nil {
			out = append(out, Violation{"the cluster recovers after faults", fmt.Sprintf("at %v: %s", r.At, s.What)})
		}
	}
	return out
}
