package elect

import (
	"fmt"
	"slices"
	"time"
)

// promote gives a vote to the best standby. The quorum never rests at an even
// number: it leaves an odd one only when two standbys are ready.
func (t *tally) promote() Change {
	ready := t.promotable()
	if t.voters >= t.target || len(ready) == 0 || t.voters%2 == 1 && len(ready) < 2 {
		return Change{}
	}
	return Change{Promote, t.best(ready)[0].ID, fmt.Sprintf("there were %d of %d voters", t.voters, t.target)}
}

// improve has a node vote that would do so better than one of the voters, which is then
// one too many. The new vote comes first: four voters of which three are needed stand a
// failure, two of which two are needed do not.
func (t *tally) improve() Change {
	if t.voters != t.target || t.live != t.voters {
		return Change{}
	}
	for _, n := range t.best(t.promotable()) {
		if why, now := t.gain(n); now {
			return Change{Promote, n.ID, why}
		}
	}
	if t.heirApparent() {
		return Change{} // it is not ready yet
	}
	for _, n := range t.best(t.candidates()) {
		if why, now := t.gain(n); now {
			return Change{AddStandby, n.ID, why}
		}
	}
	return Change{}
}

// gain says why a node would be a better voter than another, "" if it would not. now:
// it is to be one at once, for a voter that is draining may be gone soon.
func (t *tally) gain(n Node) (why string, now bool) {
	zones := t.zones()
	for _, v := range t.pick(func(m Member) bool { return m.Voter && m.Alive && m.ID != t.Self }) {
		switch {
		case t.outreaches(v): // it is about to lead
		case v.Draining && !n.Draining:
			return "a voter is draining", true
		case v.Draining != n.Draining:
		case v.Relayed && !n.Relayed:
			why = "all can dial it, which is not so of every voter"
		case v.Relayed == n.Relayed && zones[v.Zone] > zones[n.Zone]+1:
			why = fmt.Sprintf("%d voters share a failure domain", zones[v.Zone])
		case v.Relayed == n.Relayed && n.farNearer(v) && t.mayMove(zones, v.Zone, n.Zone):
			why = fmt.Sprintf("it is %v from the leader, and a voter %v", n.RoundTrip.Round(time.Millisecond), v.RoundTrip.Round(time.Millisecond))
		}
	}
	return why, t.Calm && why != ""
}

// mayMove says whether a vote may go from one failure domain to another for the sake of distance: the voters stay
// as spread as they were, and no domain gains a majority by it.
func (t *tally) mayMove(zones map[string]int, from, to string) bool {
	return from == to || zones[from] > zones[to] && zones[to]+1 < quorum(t.voters)
}

// heirApparent says whether there is a standby that will improve the voters.
func (t *tally) heirApparent() bool {
	return slices.ContainsFunc(t.pick(func(m Member) bool { return !m.Voter && m.Alive && t.eligible(m.ID) }), func(n Node) bool {
		why, _ := t.gain(n)
		return why != ""
	})
}
