package services

import (
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/runner/driver"
	"muster/offers/lib/timers"
)

// A backlog holds the nodes of a global service that are at an ordinary step of a rollout: they wait for their turn, a
// pull, an offer, a status update, a timeout or a response from the node. A reconciliation does not visit them, and
// reads their sums instead. A node returns to the scope when its event arrives.
type backlog struct {
	nodes map[string]backlogEntry // by agent ID
	sums  backlogSums

	// These hold the agents whose stable instances are to be replaced, sorted by ID.
	queued  []string
	pulling []string

	timeouts     timers.Queue    // each adds its agent to the scope
	unresponsive map[string]bool // the agents that did not respond when they were added
}

// A backlogEntry is what a node adds to the sums.
type backlogEntry struct {
	progress    nodeProgress
	hasInstance bool
	down        bool // see downForUpdate
	excused     bool // it is down, and excusedFromRollout
	underway    bool // see unhealthyToKill
	timeout     *timers.Timer
}

type backlogSums struct {
	progress                           progressCounts
	instances, down, excused, underway int
}

func (s *backlogSums) add(e backlogEntry, n int) {
	s.progress[e.progress] += n
	if e.hasInstance {
		s.instances += n
	}
	if e.down {
		s.down += n
	}
	if e.excused {
		s.excused += n
	}
	if e.underway {
		s.underway += n
	}
}

func (b *backlog) has(agent string) bool {
	_, found := b.nodes[agent]
	return found
}

func (b *backlog) remove(agent string) {
	e, found := b.nodes[agent]
	if !found {
		return
	}

	delete(b.nodes, agent)
	delete(b.unresponsive, agent)
	b.sums.add(e, -1)
	b.timeouts.Stop(e.timeout)
	b.queued = removeSorted(b.queued, agent)
	b.pulling = removeSorted(b.pulling, agent)
	if len(b.nodes) == 0 {
		*b = backlog{} // releases the memory of a large rollout
	}
}

func insertSorted(list []string, s string) []string {
	at, _ := slices.BinarySearch(list, s)
	return slices.Insert(list, at, s)
}

// removeSorted shifts the elements before s, because an update takes its nodes from the front.
func removeSorted(list []string, s string) []string {
	at, found := slices.BinarySearch(list, s)
	if !found {
		return list
	}
	copy(list[1:], list[:at])
	return list[1:]
}

// pullingBefore returns how many nodes that are pulling have their turn before an agent.
func (b *backlog) pullingBefore(agent string) int {
	n, _ := slices.BinarySearch(b.pulling, agent)
	return n
}

// addQueued adds the queued instances that may pull or stop now to a census.
func (u updater) addQueued(c *census) {
	b := &u.scope.backlog
	if len(b.queued) == 0 {
		return
	}

	window := u.newBudget(c).pullWindow()
	for n, agent := range b.queued {
		if n+b.pullingBefore(agent) >= window {
			break
		}
		c.outdated = append(c.outdated, u.placed.OnAgent[agent][0])
	}
}

// isOrdinary reports whether nothing but the task of a node's instance can change a decision about the node.
func (u updater) isOrdinary(agent string, g *globalState) bool {
	if u.agentTable.ByID[agent].State != agents.Active || g.unresolved[agent] != "" || u.rolloutSkips(agent) ||
		u.wasBroken(agent) {
		return false
	}
	if u.rollout != nil && !u.agentTable.Responds(agent) { // it affects the plan of the waves
		return false
	}

	here := u.placed.OnAgent[agent]
	if len(here) != 1 {
		return len(here) == 0
	}
	i := here[0]
	return !i.Spare && !i.Failing && !i.CutOff() && i.Evacuation == driver.NoEvacuation && i.MoveTo == "" &&
		len(u.placed.AtIndex[i.Index]) == 1 && g.held[i.Index] == nil && !u.isLost(i)
}

// addToBacklog takes a slot that has just been reconciled, and adds its node to the backlog if that is possible.
func (u updater) addToBacklog(sl *slot) {
	i, b := sl.instance(), &u.scope.backlog
	if (i != nil && !u.needsAttention(i)) || !u.isOrdinary(sl.agent, u.global) {
		return
	}
	if !u.matches(u.agentTable.ByID[sl.agent].Node) || !slices.Equal(sl.all, u.placed.OnAgent[sl.agent]) {
		return // the node has changed during the reconciliation
	}

	e, responds := backlogEntry{progress: u.progressOf(sl)}, u.agentTable.Responds(sl.agent)
	var timeout time.Time
	if i != nil {
		e.hasInstance = true
		e.down = u.downForUpdate(i)
		e.excused = e.down && u.excusedFromRollout(i)
		timeout = i.Deadline(u.now, u.Active)
	}
	switch {
	case i == nil || i.Dormant:
		if u.global.waiting[sl.agent] == nil && !u.exited(i) && timeout.IsZero() {
			return
		}
	case i.Phase() == instance.Stopping:
		e.underway = true
	case !responds: // the census leaves it out
		if i.Unproven && u.ready(i) { // proveInstances polls it
			return
		}
	case u.reasonToReplace(i) != noReason:
		if !u.stable(i) || u.outlivesRejection(i) {
			return
		}
		if p := u.pulls[sl.agent]; p != nil && p.running != nil && u.needs(p) && !u.upToDate(i) {
			b.pulling = insertSorted(b.pulling, sl.agent)
		} else {
			b.queued = insertSorted(b.queued, sl.agent)
		}
	case u.ready(i): // it is unproven; see proveInstances
		timeout = i.ReadySince.Add(u.policy.MinReadyTime)
		if !timeout.After(u.now) || !u.confirmedReady(i) {
			return
		}
	default:
		e.underway = u.awaitsHealthCheck(i)
	}

	if !timeout.IsZero() {
		sv, agent := u.Service, sl.agent
		e.timeout = b.timeouts.Schedule(timeout, func() { sv.scope.add(agent) })
	}
	if !responds {
		setKey(&b.unresponsive, sl.agent, true)
	}
	setKey(&b.nodes, sl.agent, e)
	b.sums.add(e, 1)
}
