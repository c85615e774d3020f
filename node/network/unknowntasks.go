package network

import (
	"maps"
	"slices"
	"time"

	"muster/node/netmap"
)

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

// minKeptBackends is the number of ready backends per service that requestUnknownTasks aims for. It does not request
// them all, because too many requests make a follower switch to the whole map.
const minKeptBackends = 4

// requestUnknownTasks is like requestOpenFlows for the services and nodes that a partial map held only because of the
// tasks that the leader does not know.
func (f *Follower) requestUnknownTasks(next *netmap.Map) time.Duration {
	if next.Scope == nil || !next.Scope.TasksUnknown {
		return 0
	}
	old := f.Local.FromLeader()
	unknown := findUnknownNodes(old, next)
	keys := admittedClientKeys(old, next)
	for name, s := range old.Services {
		switch held := next.Services[name] != nil && next.Coverage(name) != netmap.NameOnly; {
		case held:
			keys = append(keys, unknown.backendKeys(old, next, name)...)
		case len(unknown.backendsOf(s)) > 0:
			keys = append(keys, netmap.NameKey(name))
		}
	}
	if next.Covers(keys...) {
		return 0
	}
	f.demand.add(time.Now(), keys)
	return longHold
}

// mayHaveUnknownTasks reports whether only a request can tell if the leader knows a node's tasks.
func mayHaveUnknownTasks(next *netmap.Map, id netmap.NodeID) bool {
	return next.Nodes[id] == nil && !next.Covers(netmap.NodeKey(id))
}

// backendKeys requests former nodes of a service, until it would have minKeptBackends.
func (u unknownNodes) backendKeys(old, next *netmap.Map, name string) (keys []netmap.Key) {
	isReady := func(b netmap.Backend) bool { return b.State == netmap.Ready && !old.LocalityExcludes(b) }
	missing := minKeptBackends
	for _, b := range slices.Concat(next.Services[name].Backends, u.backendsOf(old.Services[name])) {
		if isReady(b) {
			missing--
		}
	}
	for _, b := range old.Services[name].Backends {
		if len(keys) < missing && isReady(b) && mayHaveUnknownTasks(next, b.Node) {
			keys = append(keys, netmap.NodeKey(b.Node))
		}
	}
	return keys
}

// admittedClientKeys requests the former nodes of all clients that the access rules of local tasks admit. If there
// are too many, the follower gets the whole map, which has them too.
func admittedClientKeys(old, next *netmap.Map) (keys []netmap.Key) {
	workloads := old.Workloads()
	servers := slices.DeleteFunc(slices.Clone(workloads), func(s *netmap.Service) bool {
		return len(s.AllowFrom) == 0 || !slices.ContainsFunc(s.Backends, func(b netmap.Backend) bool { return b.Node == old.Self })
	})
	for _, client := range workloads {
		if !slices.ContainsFunc(servers, func(s *netmap.Service) bool { return s.Admits(client.ID) }) {
			continue
		}
		for _, b := range client.Backends {
			if mayHaveUnknownTasks(next, b.Node) {
				keys = append(keys, netmap.NodeKey(b.Node))
			}
		}
	}
	return keys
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
