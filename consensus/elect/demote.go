package elect

import "fmt"

// dropVoter removes or demotes a voter that is dead, is ineligible or has lost its log. If the target number of voters
// still requires a dead voter, that voter stays until a standby can replace it. The dead voter may come back, and
// removing it would not improve fault tolerance.
func (t *planner) dropVoter() Change {
	replaceable := len(t.promotable()) > 0
	for _, dead := range []bool{true, false} {
		for _, m := range t.Members {
			if !m.Voter || m.ID == t.Self || m.Alive == dead || !t.safeWithout(m) {
				continue
			}
			switch {
			case dead && !t.eligible(m.ID):
				return Change{Remove, m.ID, "dead, and no longer eligible to vote"}
			case dead && t.voters > t.target:
				return Change{Remove, m.ID, "dead, and " + enoughVoters(t.target)}
			case dead && replaceable:
				return Change{Remove, m.ID, "dead, and a standby can replace it"}
			case !dead && !t.eligible(m.ID):
				return Change{Demote, m.ID, "no longer eligible to vote"}
			case !dead && t.nodes[m.ID].Lost:
				return Change{Demote, m.ID, "has lost its log, and can vote again once it has caught up"}
			}
		}
	}
	return Change{}
}

// shrink demotes a live voter when there are more voters than the target. It never demotes a voter that reaches many
// more members than the leader does. Otherwise a poorly connected leader could end up as the only voter and could never
// be replaced.
func (t *planner) shrink() Change {
	if t.voters <= t.target {
		return Change{}
	}
	surplus := t.pick(func(m Member) bool {
		return m.Voter && m.Alive && m.ID != t.Self && t.safeWithout(m) && !t.betterConnected(t.nodes[m.ID])
	})
	if len(surplus) == 0 {
		return Change{}
	}
	return Change{Demote, t.worst(surplus).ID, enoughVoters(t.target)}
}

func enoughVoters(n int) string {
	if n == 1 {
		return "1 voter is enough"
	}
	return fmt.Sprintf("%d voters are enough", n)
}
