package check

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/deploy/faults/history"
	"muster/deploy/faults/schedule"
)

// Mesos task states.
const (
	finished = "TASK_FINISHED"
	failed   = "TASK_FAILED"
	killed   = "TASK_KILLED"
	dropped  = "TASK_DROPPED"
	gone     = "TASK_GONE"
)

// rank orders the non-terminal states that an agent reports during a task's lifecycle.
var rank = map[string]int{"TASK_STAGING": 1, "TASK_STARTING": 2, "TASK_RUNNING": 3, "TASK_KILLING": 4}

const terminalRank = 5

// life is the recorded history of one task.
type life struct {
	launch        history.Launch
	killRequested bool // a kill was requested
	statuses      []history.Status
	run           history.Run
	ended         time.Duration // when the framework received a terminal state; 0 if never
	lost          bool          // all machines were destroyed while this task existed
	blackout      bool          // a machine lost power while this task existed
}

// lives groups the records by task.
func lives(records []history.Record) map[string]*life {
	all := map[string]*life{}
	var losses, blackouts []time.Duration
	of := func(task string) *life {
		if all[task] == nil {
			all[task] = &life{}
		}
		return all[task]
	}
	for _, r := range records {
		switch {
		case r.Launch != nil:
			of(r.Launch.Task).launch = *r.Launch
		case r.Kill != nil:
			of(r.Kill.Task).killRequested = true
		case r.Status != nil:
			l := of(r.Status.Task)
			l.statuses = append(l.statuses, *r.Status)
			if r.Status.End && l.ended == 0 {
				l.ended = r.At
			}
		case r.Run != nil:
			of(r.Run.Task).run = *r.Run
		case isRestore(r) && !r.Fault.Over:
			losses = append(losses, r.At)
		case r.Fault != nil && r.Fault.Kind == string(schedule.Blackout) && !r.Fault.Over:
			blackouts = append(blackouts, r.At)
		}
	}
	for _, l := range all {
		existed := func(at time.Duration) bool {
			return time.Duration(l.launch.Call) <= at && (l.ended == 0 || l.ended > at)
		}
		l.lost, l.blackout = slices.ContainsFunc(losses, existed), slices.ContainsFunc(blackouts, existed)
	}
	return all
}

func tasks(records []history.Record) (out []Violation) {
	all := lives(records)
	for _, id := range slices.Sorted(maps.Keys(all)) {
		l := all[id]
		add := func(invariant, format string, args ...any) {
			out = append(out, Violation{invariant, fmt.Sprintf("task %s: ", id) + fmt.Sprintf(format, args...) + fmt.Sprintf(" (launched on %s, ran %d times, reported states %v)",
				l.launch.Host, l.run.Times, l.states())})
		}
		l.checkRanOnce(add)
		l.ordered(add)
		if !l.lost { // the outcome of a lost task is unknown
			l.checkTerminalState(add)
		}
	}
	return out
}

func (l *life) states() (out []string) {
	for _, s := range l.statuses {
		if s.Agent {
			out = append(out, s.State)
		} else {
			out = append(out, s.State+" (master)")
		}
	}
	return out
}

type adder func(invariant, format string, args ...any)

// checkRanOnce checks that a task never runs twice (I5).
func (l *life) checkRanOnce(add adder) {
	if l.run.Times > 1 {
		add("I5", "it ran twice")
	}
}

// ordered checks invariant I3 for the status updates from an agent. Updates must arrive in order, a repeated update
// must be identical to the original, and no update may follow a terminal state.
func (l *life) ordered(add adder) {
	seen, newest, end := map[string]bool{}, 0, ""
	for _, s := range l.statuses {
		if !s.Agent || s.UUID == "" || seen[s.UUID] {
			continue
		}
		seen[s.UUID] = true
		r := rank[s.State]
		if s.End {
			r = terminalRank
		}
		switch {
		case end != "":
			add("I3", "%s was reported after the terminal state %s", s.State, end)
		case r < newest:
			add("I3", "%s was reported out of order", s.State)
		}
		newest = max(newest, r)
		if s.End {
			end = s.State
		}
	}
}

// checkTerminalState checks that the framework receives a terminal state for every task that was accepted or ran
// (invariant I8). It also checks that the state is correct (I3, I5). If the agent and the leader report different
// states, the agent's state counts, because the leader answers the reconciliation of a finished or unknown task with
// TASK_GONE.
func (l *life) checkTerminalState(add adder) {
	var end *history.Status
	ran := false
	for i := range l.statuses {
		if s := &l.statuses[i]; s.End {
			if end == nil || s.Agent || !end.Agent {
				end = s
			}
		} else if s.State == "TASK_RUNNING" {
			ran = true
		}
	}
	switch {
	case end == nil && len(l.statuses) == 0 && l.launch.Accepted:
		add("I8", "it was accepted, but never got a status update")
	case end == nil && (l.launch.Accepted || l.run.Times > 0):
		add("I3", "its terminal state was never reported")
	case end == nil:
	case end.State == killed && l.killRequested:
	case end.State == failed && l.blackout:
	case l.run.Times > 0 && end.State != l.launch.Want:
		add("I5", "it ran and should have ended as %q, but was reported as %s: %s %s", l.launch.Want, end.State, end.Reason, end.Message)
	case l.run.Times == 0 && (end.State == finished || ran):
		add("I3", "it did not run, but was reported as %s", end.State)
	case l.run.Times == 0 && end.State == gone && !end.Agent:
	case l.run.Times == 0 && end.State != dropped && end.State != failed:
		add("I3", "it did not run, but was reported as %s: %s %s", end.State, end.Reason, end.Message)
	}
}
