package runner

import (
	"slices"
	"time"
)

const (
	// The window limits the launched tasks that have had no status update. A workload that has none of them may use
	// reservedLaunches more, so that a restart does not wait for a rollout.
	baseUnconfirmed, reservedLaunches = 128, 64

	// While calls are waiting, a launch that is confirmed within promptWithin raises the limit by one, and a slower one
	// takes that back. The queues on a launch's path therefore stay short, and a restart passes through them quickly.
	maxUnconfirmed = 2048
	promptWithin   = 500 * time.Millisecond

	// Slow agents lower that limit, or expiring launches would keep them overloaded. A launch that is not confirmed
	// within lateAfter takes latePenalty from it, and any other adds one. So it shrinks if over a fifth are late.
	minUnconfirmed, latePenalty = 8, 4
	lateAfter                   = 2 * time.Second

	// A stuck agent must not delay the others. It therefore counts with at most maxAgentCharge tasks, and each launch
	// counts for at most confirmTimeout.
	maxAgentCharge = 4
	confirmTimeout = 5 * time.Second
)

// launchWindow admits ACCEPT calls as fast as the agents confirm them. Workloads, which it identifies by the names of
// their tasks, take turns.
type launchWindow struct {
	waiting map[string][]*pendingCall // by workload
	turns   []string                  // the keys of waiting, next first

	charges            map[string]*charge // by pendingCall.confirmation
	byAge              []*charge          // oldest first; includes released charges
	total, limit       int
	byWorkload, byLane counts
}

// charge is the part of the window that an unconfirmed call occupies.
type charge struct {
	key, workload, lane string
	tasks               int
	sent                time.Time
}

// counts is a map of counters that stores no zeros.
type counts map[string]int

func (c counts) add(key string, n int) {
	c[key] += n
	if c[key] == 0 {
		delete(c, key)
	}
}

func newLaunchWindow() launchWindow {
	return launchWindow{
		waiting: map[string][]*pendingCall{}, charges: map[string]*charge{}, byWorkload: counts{}, byLane: counts{},
		limit: baseUnconfirmed,
	}
}

func (w *launchWindow) enqueue(workload string, p *pendingCall) {
	if len(w.waiting[workload]) == 0 {
		w.turns = append(w.turns, workload)
	}
	w.waiting[workload] = append(w.waiting[workload], p)
}

// advance passes waiting calls to admit until the window is full, and charges the calls that admit returns. It returns
// when the next charge expires, or zero if no call is waiting.
//
// While isBusy reports that admitted calls would only queue for permits, the window has at most its base size.
func (w *launchWindow) advance(now time.Time, isBusy func() bool, admit func(*pendingCall) []*pendingCall) time.Time {
	for len(w.byAge) > 0 && now.Sub(w.byAge[0].sent) >= confirmTimeout {
		w.confirm(now, w.byAge[0].key)
		w.byAge = w.byAge[1:]
	}
	for w.total < max(w.limit, baseUnconfirmed)+reservedLaunches {
		hasRoom := w.total < w.limit && (w.total < baseUnconfirmed || !isBusy())
		i := slices.IndexFunc(w.turns, func(name string) bool { return hasRoom || w.byWorkload[name] == 0 })
		if i < 0 {
			break
		}
		workload := w.turns[i]
		calls := w.waiting[workload]
		copy(w.turns[1:], w.turns[:i]) // i is small, although thousands of workloads may be waiting
		w.turns = w.turns[1:]
		if len(calls) > 1 {
			w.waiting[workload], w.turns = calls[1:], append(w.turns, workload)
		} else {
			delete(w.waiting, workload)
		}
		for _, p := range admit(calls[0]) {
			w.addCharge(now, workload, p)
		}
	}
	if len(w.turns) == 0 {
		if w.total == 0 { // the next rollout may meet other agents
			w.limit = min(w.limit, baseUnconfirmed)
		}
		return time.Time{}
	}
	return w.byAge[0].sent.Add(confirmTimeout)
}

func (w *launchWindow) addCharge(now time.Time, workload string, p *pendingCall) {
	if p.call.Accept == nil || w.charges[p.confirmation()] != nil {
		return
	}
	c := &charge{
		key: p.confirmation(), workload: workload, lane: p.lane, sent: now,
		tasks: min(max(1, len(p.tasks)), maxAgentCharge-w.byLane[p.lane]),
	}
	w.charges[c.key], w.byAge = c, append(w.byAge, c)
	w.count(c, c.tasks)
}

// confirm releases the charge with the given key, if there is one, and adapts the limit.
func (w *launchWindow) confirm(now time.Time, key string) {
	c := w.charges[key]
	if c == nil {
		return
	}
	delete(w.charges, key)
	w.count(c, -c.tasks)
	switch delay := now.Sub(c.sent); {
	case delay >= lateAfter:
		w.limit = max(w.limit-c.tasks*latePenalty, minUnconfirmed)
	case delay < promptWithin && len(w.turns) > 0:
		w.limit = min(w.limit+c.tasks, maxUnconfirmed)
	case w.limit > baseUnconfirmed:
		w.limit = max(w.limit-c.tasks, baseUnconfirmed)
	default:
		w.limit = min(w.limit+c.tasks, baseUnconfirmed)
	}
}

func (w *launchWindow) count(c *charge, tasks int) {
	w.total += tasks
	w.byWorkload.add(c.workload, tasks)
	w.byLane.add(c.lane, tasks)
}
