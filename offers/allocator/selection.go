package allocator

import (
	"maps"
	"slices"
	"time"
)

// ReviveAgents is like Revive for some agents, at a cost that does not depend on the number of other agents. It clears
// the role's filters on the added agents, which need not be known yet.
//
// A suppressed role gets a selection: it is offered only the agents that have been added and not dropped since. The
// selection ends with Revive, or when the role is no longer entitled to offers. A role that is offered all agents
// remains so.
func (a *Allocator) ReviveAgents(now time.Time, id, role string, added, dropped []string) {
	a.advanceClock(now)
	for _, c := range a.subscribedClients(id, []string{role}) {
		if c.suppressed {
			c.suppressed, c.selection = false, map[string]bool{}
			a.updateClient(c)
		}
		for _, agent := range dropped {
			delete(c.selection, agent)
		}
		for _, agent := range added {
			a.reviveAgent(c, agent)
		}
	}
}

func (a *Allocator) reviveAgent(c *client, id string) {
	if c.selection != nil {
		c.selection[id] = true
	}
	if ag := a.agents[id]; ag != nil {
		for _, r := range slices.Backward(ag.refusals) {
			a.drop(r, c.slot)
		}
		a.touch(ag)
	}
}

func (c *client) selects(ag *agent) bool { return c.selection == nil || c.selection[ag.id] }

// touchSelection makes the next run consider the agents that a client has selected.
func (a *Allocator) touchSelection(c *client) {
	for _, id := range slices.Sorted(maps.Keys(c.selection)) {
		if ag := a.agents[id]; ag != nil {
			a.touch(ag)
		}
	}
}
