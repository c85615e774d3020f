package view

import (
	"iter"

	"muster/offers/mesos"
	"muster/offers/protocol"
)

// Hostname returns the hostname of an agent, or "" if it is unknown. That of an unreachable or removed agent is known
// for as long as the view has one of its tasks.
func (v *View) Hostname(agent string) string {
	if a, ok := v.agents.get(agent); ok {
		return a.GetAgentInfo().GetHostname()
	}
	if info, ok := v.recovered.get(agent); ok {
		return info.GetHostname()
	}
	host, _ := v.formerHosts.get(agent)
	return host
}

// FormerHosts returns the hostnames of the unreachable and removed agents that have tasks in the view, by agent ID.
func (v *View) FormerHosts() map[string]string {
	hosts := map[string]string{}
	if v.formerHosts.size == 0 {
		return hosts
	}
	for _, runs := range []iter.Seq[[]*mesos.Task]{v.UnreachableTaskRuns(), v.CompletedTaskRuns()} {
		for _, t := range concat(runs) {
			id := t.GetAgentId().GetValue()
			_, recovered := v.recovered.get(id)
			if host, ok := v.formerHosts.get(id); ok && !recovered && v.Agent(id) == nil {
				hosts[id] = host
			}
		}
	}
	return hosts
}

// retainHostname stores the hostname of an agent that is being removed. Finding the unused names requires a scan of the
// history, so they are deleted only when the table has doubled.
func (v *View) retainHostname(agent, host string) {
	if host == "" {
		return
	}
	if v.formerHosts.size >= v.pruneHostsAt {
		used := v.FormerHosts()
		for _, id := range v.formerHosts.keys() {
			if used[id] == "" {
				v.formerHosts.delete(v.owner, id)
			}
		}
		v.pruneHostsAt = max(2*len(used), 64)
	}
	v.formerHosts.set(v.owner, agent, host)
}

// formerHostEvents adds FormerHosts to a snapshot. They must follow the tasks, or they would be deleted as unused.
func (v *View) formerHostEvents(add func(*protocol.ViewEvent)) {
	hosts := v.FormerHosts()
	for _, id := range v.formerHosts.keys() {
		if host, used := hosts[id]; used {
			e := AgentRemovedEvent(id, v.UnreachableSince(id))
			e.GetAgentRemoved().Hostname = &host
			add(e)
		}
	}
}
