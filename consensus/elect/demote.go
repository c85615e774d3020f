package elect

import "fmt"

// dropVoter takes the vote of one that is dead or barred, or has lost its log. A dead one stays
// until another can take its place: it may come back, and removing it would not
// let the rest survive one failure more.
func (t *tally) dropVoter() Change {
	replaceable := len(t.promotable()) > 0
	for _, dead := range []bool{true, false} {
		for _, m := range t.Members {
			if !m.Voter || m.ID == t.Self || m.Alive == dead || !t.safeWithout(m) {
				continue
			}
			switch {
			case dead && !t.eligible(m.ID):
				return Change{Remove, m.ID, "dead, and may not vote any more"}
			case dead && t.voters > t.target:
				return Change{Remove, m.ID, fmt.Sprintf("dead, and %d voters are enough", t.target)}
			case dead && replaceable:
				return Change{Remove, m.ID, "dead, and a standby can take its place"}
			case !dead && !t.eligible(m.ID):
				return Change{Demote, m.ID, "may not vote any more"}
			case !dead && t.nodes[m.ID].Lost:
				return Change{Demote, m.ID, "has lost its log, and may vote when it holds it again"}
			}
		}
	}
	return Change{}
}

// shrink takes the vote of a live voter that is one too many, but not of one that had
// better lead: alone, a leader that few hear would stay.
func (t *tally) shrink() Change {
	if t.voters <= t.target {
		return Change{}
	}
	surplus := t.pick(func(m Member) bool {
		return m.Voter && m.Alive && m.ID != t.Self && t.safeWithout(m) && !t.outreaches(t.nodes[m.ID])
	})
	if len(surplus) == 0 {
		return Change{}
	}
	return Change{Demote, t.worst(surplus).ID, fmt.Sprintf("%d voters are enough", t.target)}
}
