package dns

import (
	"net/netip"
	"slices"

	"muster/node/netmap"
	"muster/node/network/dns/record"
)

// Client identifies the node for which a name is resolved. Some names resolve to different addresses on different
// nodes.
type Client struct {
	Agent      string     // the node's agent ID; "" if it has no agent
	NameServer netip.Addr // address at which the node serves DNS
}

// address is the data of an A or AAAA record, along with the machines on which the address is valid. For example, a
// bridged container has one address for clients on its own machine and a different address for all other clients.
type address struct {
	netip.Addr
	// scope is 0 if the address is valid on all machines, n if it is valid only on machine number n, and -n if it is
	// valid on all machines except n.
	scope int32
	api   uint16        // port of the cluster's API, if the address is that of an API server
	node  netmap.NodeID // the node that the address belongs to; "" if all clients get the same address
}

func (a address) validOn(machine int32) bool {
	return a.scope == 0 || a.scope == machine || a.scope < 0 && a.scope != -machine
}

// recordSets combines the records of several parts of the zone. The parts may contain duplicates.
type recordSets []*Records

// entry returns the records of a canonical name.
func (sets recordSets) entry(name string, c Client) record.Entry {
	e := record.Entry{Addresses: sets.addresses(name, c), Locations: map[string][]record.Location{}}
	sets.locate(e.Locations, name)
	for _, r := range sets {
		e.Services = union(e.Services, r.services[name])
		e.Exists = e.Exists || r.ancestors[name]
	}
	e.Exists = e.Exists || len(e.Addresses) > 0 || len(e.Services) > 0
	if len(e.Services) > 0 || name == record.Zone {
		e.Targets = map[string][]netip.Addr{}
	}
	for _, at := range e.Services {
		if _, done := e.Targets[at.Host]; !done {
			e.Targets[at.Host] = sets.addresses(at.Host, c)
			sets.locate(e.Locations, at.Host)
		}
	}
	if name == record.Zone {
		e.Targets[record.NameServer] = sets.addresses(record.NameServer, c)
	}
	return e
}

// addresses returns the addresses of a host that are valid on the client's machine.
func (sets recordSets) addresses(name string, c Client) (out []netip.Addr) {
	if name == record.NameServer {
		if c.NameServer.IsValid() {
			out = append(out, c.NameServer)
		}
		return out
	}
	for _, r := range sets {
		var valid []netip.Addr
		machine := r.scopes[c.Agent]
		for _, a := range r.hosts[name] {
			if a.validOn(machine) {
				valid = append(valid, a.Addr)
			}
		}
		// The same address can be listed once for each scope and node.
		out = union(out, record.Distinct(valid))
	}
	return out
}

// locate adds a host's locations to the map `all`. It skips a host whose addresses are the same for every client.
func (sets recordSets) locate(all map[string][]record.Location, name string) {
	var list []address
	for _, r := range sets {
		list = append(list, r.hosts[name]...)
	}
	if !slices.ContainsFunc(list, func(a address) bool { return a.node != "" }) {
		return
	}
	machines := map[netmap.NodeID]netip.Addr{} // machine addresses of the nodes that run bridged containers
	for _, a := range list {
		if a.scope < 0 {
			machines[a.node] = a.Addr
		}
	}
	var out []record.Location
	for _, a := range list {
		switch {
		case a.scope == 0:
			out = append(out, record.Location{Address: a.Addr, Node: a.node, API: a.api})
		case a.scope > 0:
			out = append(out, record.Location{Address: machines[a.node], Node: a.node, Container: a.Addr})
		}
	}
	all[name] = record.Distinct(out)
}

// union returns the union of two lists that each have no duplicates. It modifies neither list, but may return one of
// them.
func union[V comparable](a, b []V) []V {
	switch {
	case len(a) == 0:
		return b
	case len(b) == 0:
		return a
	}
	return record.Distinct(slices.Concat(a, b))
}
