package network

import (
	"maps"
	"slices"
	"time"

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

// unknownNodes is the set of nodes whose tasks a follower knows better than the leader.
type unknownNodes map[netmap.NodeID]bool

func findUnknownNodes(old, next *netmap.Map) unknownNodes {
	unknown := unknownNodes{}
	for id, n := range next.Nodes {
		if n.TasksUnknown && old.Nodes[id] != nil && slices.Equal(old.Nodes[id].Blocks, n.Blocks) {
			unknown[id] = true
		}
	}
	return unknown
}

func (u unknownNodes) backendsOf(s *netmap.Service) []netmap.Backend {
	if len(u) == 0 || s.Kubernetes { // the backends of Kubernetes are in the replicated state
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Backends), func(b netmap.Backend) bool { return !u[b.Node] })
}

// maxRequestedNodes limits the nodes that requestUnknownServices requests per service, because too many requests make a
// follower switch to the whole map.
const maxRequestedNodes = 4

// requestUnknownServices is like requestOpenFlows for the services and nodes that a partial map held only because of the
// backends that the leader does not know.
func (f *Follower) requestUnknownServices(next *netmap.Map) (wait time.Duration) {
	if next.Scope == nil || !next.Scope.TasksUnknown {
		return 0
	}
	old := f.Local.FromLeader()
	unknown := findUnknownNodes(old, next)
	isReady := func(b netmap.Backend) bool { return b.State == netmap.Ready && !old.LocalityExcludes(b) }
	for name, s := range old.Services {
		var keys []netmap.Key
		switch held := next.Services[name] != nil && next.Coverage(name) != netmap.NameOnly; {
		case !held && len(unknown.backendsOf(s)) > 0:
			keys = append(keys, netmap.NameKey(name))
		case held && !slices.ContainsFunc(next.Services[name].Backends, isReady):
			for _, b := range s.Backends {
				if isReady(b) && len(keys) < maxRequestedNodes {
					keys = append(keys, netmap.NodeKey(b.Node))
				}
			}
		}
		if !next.Covers(keys...) {
			f.demand.add(time.Now(), keys)
			wait = longHold
		}
	}
	return wait
}

// keepUnknownTasks returns next with the tasks that old has on the nodes whose tasks the leader does not know.
func keepUnknownTasks(old, next *netmap.Map) *netmap.Map {
	unknown := findUnknownNodes(old, next)
	if len(unknown) == 0 {
		return next
	}
	kept := *next
	kept.Services, kept.JobTasks = maps.Collect(maps.All(next.Services)), maps.Collect(maps.All(next.JobTasks))
	if next.Scope != nil {
		kept.Scope = new(*next.Scope)
		kept.Scope.Services = maps.Collect(maps.All(next.Scope.Services))
	}
	for name, s := range old.Services {
		switch own := unknown.backendsOf(s); {
		case len(own) == 0:
		case next.Services[name] != nil:
			kept.Services[name] = next.Services[name].WithBackends(own)
		case name == s.VIP.String() && checkLiteralVIP(next, s.VIP) == nil: // only the task's label records it
			if kept.Services[name] = (&netmap.Service{Name: name, VIP: s.VIP}).WithBackends(own); kept.Scope != nil {
				kept.Scope.Services[name] = netmap.AllBackends
			}
		}
	}
	for id, t := range old.JobTasks {
		if unknown[t.Node] && kept.JobTasks[id] == nil {
			kept.JobTasks[id] = t
		}
	}
	return &kept
}
