package network

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

// An update can remove entries that still exist, when the node changes to a partial map, drops an old key, or gets
// another sample of a large service. The follower first requests those that open connections use.

// Limits on the time for which an update waits for those entries.
const (
	shortHold = time.Second
	longHold  = 10 * time.Second // for the change from the whole map, and for access rules
)

// requestOpenFlows requests the entries that next would take from open connections. It returns how long to wait for
// them, or zero if there are none.
func (f *Follower) requestOpenFlows(next *netmap.Map) time.Duration {
	if next.Scope == nil || f.Flows == nil {
		return 0
	}
	old := f.Local.FromLeader()
	lost := lostEntries(old, next)
	if len(lost.addresses)+len(lost.backends) == 0 {
		return 0
	}
	flows, err := f.Flows()
	if err != nil {
		f.Log.Warn("failed to list open connections; some may pause while the network map shrinks", "err", err)
	}
	keys := slices.DeleteFunc(lost.keysFor(old.Ranges, flows), func(k netmap.Key) bool { return next.Covers(k) })
	if len(keys) == 0 {
		return 0
	}
	f.demand.add(time.Now(), keys)
	if old.Scope == nil {
		return longHold
	}
	return shortHold
}

// requestAccessRules is like requestOpenFlows for the rules of local tasks that next no longer lists. Such a task may
// still run, as after an offline period, and its labels may predate the rules.
func (f *Follower) requestAccessRules(next *netmap.Map) (wait time.Duration) {
	if next.Scope == nil {
		return 0
	}
	isLocal := func(b netmap.Backend) bool { return b.Node == next.Self }
	for name, s := range f.Local.FromLeader().Services {
		var keys []netmap.Key
		if len(s.AllowFrom) > 0 && next.Services[name] == nil {
			keys = append(keys, netmap.NameKey(name))
		}
		if s.Compose.HasNetworks() {
			keys = append(keys, s.Compose.ProjectKey())
		}
		if !next.Covers(keys...) && slices.ContainsFunc(s.Backends, isLocal) {
			f.demand.add(time.Now(), keys)
			wait = longHold
		}
	}
	return wait
}

// loss holds the entries that an update removes although they may still exist.
type loss struct {
	addresses map[netip.Prefix]bool  // blocks and virtual IPs
	backends  map[[2]netip.Addr]bool // virtual IP and backend
}

func lostEntries(old, next *netmap.Map) loss {
	l := loss{map[netip.Prefix]bool{}, map[[2]netip.Addr]bool{}}
	for id, n := range old.Nodes {
		if next.Nodes[id] == nil {
			for _, block := range n.Blocks {
				l.addresses[block] = true
			}
		}
	}
	for name, s := range old.Services {
		if old.Coverage(name) == netmap.NameOnly || next.Coverage(name) == netmap.AllBackends {
			continue
		}
		if s == next.Services[name] && next.Coverage(name) != netmap.NameOnly {
			continue
		}
		var kept []netmap.Backend
		if next.Services[name] == nil || next.Coverage(name) == netmap.NameOnly {
			l.addresses[netip.PrefixFrom(s.VIP, 32)] = true
		} else {
			kept = next.Services[name].Backends
		}
		for b, successor := range pairBackends(s.Backends, kept) {
			if successor != nil && successor.Address == b.Address {
				continue
			}
			if !slices.ContainsFunc(kept, func(k netmap.Backend) bool { return k.Address == b.Address }) {
				l.backends[[2]netip.Addr{s.VIP, b.Address}] = true
			}
		}
	}
	return l
}

// pairBackends yields each backend of old with the one of next that has the same task, or with nil. Both lists are
// sorted by task.
func pairBackends(old, next []netmap.Backend) iter.Seq2[*netmap.Backend, *netmap.Backend] {
	return func(yield func(b, successor *netmap.Backend) bool) {
		for i := range old {
			for len(next) > 0 && next[0].Task < old[i].Task {
				next = next[1:]
			}
			var successor *netmap.Backend
			if len(next) > 0 && next[0].Task == old[i].Task {
				successor = &next[0]
			}
			if !yield(&old[i], successor) {
				return
			}
		}
	}
}

func (l loss) keysFor(ranges netmap.Ranges, flows []cluster.Flow) []netmap.Key {
	keys := map[netmap.Key]bool{}
	for _, flow := range flows {
		for _, ip := range []netip.Addr{flow.Client, flow.Destination, flow.Server} {
			if l.addresses[netmap.BlockOf(ip)] || l.addresses[netip.PrefixFrom(ip, 32)] {
				keys[ranges.AddressKey(ip)] = true
			}
		}
		// A TCP connection keeps its backend, but a UDP flow moves if the map lacks it.
		if flow.UDP && l.backends[[2]netip.Addr{flow.Destination, flow.Server}] {
			keys[netmap.TasksKey(flow.Server)] = true
		}
	}
	return slices.Collect(maps.Keys(keys))
}
