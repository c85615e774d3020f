package elect

import (
	"cmp"
	"fmt"
	"slices"
)

// handOver moves the leadership away from a node that may not vote, for a leader never
// removes itself; from one that is draining; and from one that does not reach most of
// the members that another one reaches: their agents would get no work.
func (t *tally) handOver() Change {
	self := t.node(t.Self)
	barred := !t.eligible(t.Self)
	fits := func(n Node) bool { return barred || !n.Draining }
	reason := "the leader is draining"
	switch {
	case barred:
		reason = "the leader may not vote any more"
	case self.Draining:
	case t.Calm:
		fits = t.outreaches
		reason = fmt.Sprintf("the leader reaches %d members, and this one twice as many or more", self.Reaches)
	default:
		return Change{}
	}
	heirs := t.pick(func(m Member) bool {
		return m.Voter && m.Alive && m.CaughtUp && m.ID != t.Self && t.eligible(m.ID) && !t.nodes[m.ID].Lost && fits(t.nodes[m.ID])
	})
	if len(heirs) > 0 {
		return Change{Transfer, t.heir(heirs).ID, reason}
	}
	// A standby gets a vote, and then the lead.
	ready := slices.DeleteFunc(t.promotable(), func(n Node) bool { return !fits(n) })
	if len(ready) == 0 {
		return Change{}
	}
	return Change{Promote, t.heir(ready).ID, reason + ", and no other voter can lead"}
}

// outreaches says whether a node had better lead: it stays, and reaches twice as many
// members as the leader, or more.
func (t *tally) outreaches(n Node) bool {
	mine := t.nodes[t.Self].Reaches
	return mine > 0 && n.Reaches >= 2*mine && !n.Draining
}

// heir is the best to lead: of those that outreach the leader, who reaches most.
func (t *tally) heir(nodes []Node) Node {
	return slices.MaxFunc(t.best(nodes), func(a, b Node) int {
		if !t.outreaches(a) && !t.outreaches(b) {
			return 0
		}
		return cmp.Compare(a.Reaches, b.Reaches)
	})
}
