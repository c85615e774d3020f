package network

import (
	"maps"
	"slices"

	"muster/node/netmap"
	"muster/node/network/backends"
	"muster/offers/view"
)

// markUnknownTasks marks the nodes whose backends are neither in the view nor in the previous map. That happens after a
// snapshot has been restored on a new machine.
func (t *term) markUnknownTasks(next *netmap.Map, v *view.View, hosts map[string]backends.Host) {
	for _, a := range v.RecoveredAgents() {
		agent := a.GetId().GetValue()
		id := hosts[agent].Node
		if n, old := next.Nodes[id], t.current.Nodes[id]; n != nil && n.Agent == agent {
			n.TasksUnknown = old == nil || old.TasksUnknown || t.current.Scope != nil
		}
	}
}

// keepUnknownTasks returns next with the backends that old has on the nodes whose tasks the leader does not know.
func keepUnknownTasks(old, next *netmap.Map) *netmap.Map {
	unknown := map[netmap.NodeID]bool{}
	for id, n := range next.Nodes {
		if n.TasksUnknown && old.Nodes[id] != nil && slices.Equal(old.Nodes[id].Blocks, n.Blocks) {
			unknown[id] = true
		}
	}
	if len(unknown) == 0 {
		return next
	}
	kept := *next
	kept.Services = maps.Clone(next.Services)
	for name, s := range next.Services {
		if old.Services[name] == nil || s.Kubernetes { // the backends of Kubernetes are in the replicated state
			continue
		}
		own := slices.DeleteFunc(slices.Clone(old.Services[name].Backends), func(b netmap.Backend) bool { return !unknown[b.Node] })
		if len(own) > 0 {
			kept.Services[name] = s.WithBackends(own)
		}
	}
	return &kept
}
