package elect

import (
	"fmt"
	"slices"
	"time"
)

// promote makes the best standby a voter when there are fewer voters than the target. To avoid staying at an even
// number of voters, it grows from an odd number only when two standbys are ready.
func (t *planner) promote() Change {
	ready := t.promotable()
	if t.voters >= t.target || len(ready) == 0 || t.voters%2 == 1 && len(ready) < 2 {
		return Change{}
	}
	return Change{Promote, t.best(ready)[0].ID, fmt.Sprintf("there were %d of %d voters", t.voters, t.target)}
}

// improve promotes a node that would be a better voter than a current one, after which shrink demotes the surplus
// voter. Promotion comes first because four voters tolerate a failure and two do not.
func (t *planner) improve() Change {
	if t.voters != t.target || t.live != t.voters {
		return Change{}
	}
	for _, n := range t.best(t.promotable()) {
		if why, now := t.improvement(n); now {
			return Change{Promote, n.ID, why}
		}
	}
	if t.hasBetterStandby() {
		return Change{} // wait for that standby to become ready
	}
	for _, n := range t.best(t.candidates()) {
		if why, now := t.improvement(n); now {
			return Change{AddStandby, n.ID, why}
		}
	}
	return Change{}
}

// improvement returns the reason why n would be a better voter than a current one, or "" if it would not. now reports
// whether to act on it yet: a draining voter is replaced immediately because it may stop soon, and other improvements
// wait until the membership is stable.
func (t *planner) improvement(n Node) (why string, now bool) {
	zones := t.zones()
	for _, v := range t.pick(func(m Member) bool { return m.Voter && m.Alive && m.ID != t.Self }) {
		switch {
		case t.betterConnected(v): // keep voter v, which is about to become the leader
		case v.Draining && !n.Draining:
			return "a voter is draining", true
		case v.Draining != n.Draining:
		case v.Zone != n.Zone && t.avoidableMajority(zones[n.Zone]+1):
		case v.Zone != n.Zone && t.avoidableMajority(zones[v.Zone]):
			why = fmt.Sprintf("%d voters share a failure domain", zones[v.Zone])
		case v.Relayed && !n.Relayed:
			why = "it is directly reachable by all nodes, unlike some voters"
		case v.Relayed == n.Relayed && zones[v.Zone] > zones[n.Zone]+1:
			why = fmt.Sprintf("%d voters share a failure domain", zones[v.Zone])
		case v.Relayed == n.Relayed && n.muchCloser(v) && t.mayMove(zones, v.Zone, n.Zone):
			why = fmt.Sprintf("it is %v from the leader, and a voter %v", n.RoundTrip.Round(time.Millisecond), v.RoundTrip.Round(time.Millisecond))
		}
	}
	return why, t.Stable && why != ""
}

// mayMove reports whether a voter in one failure domain may be replaced by a closer node in another. The voters must
// stay as evenly spread as before, and no domain may gain a majority.
func (t *planner) mayMove(zones map[string]int, from, to string) bool {
	return from == to || zones[from] > zones[to] && zones[to]+1 < quorum(t.voters)
}

// hasBetterStandby reports whether a live standby would be a better voter than a current one.
func (t *planner) hasBetterStandby() bool {
	return slices.ContainsFunc(t.pick(func(m Member) bool { return !m.Voter && m.Alive && t.eligible(m.ID) }), func(n Node) bool {
		why, _ := t.improvement(n)
		return why != ""
	})
}
