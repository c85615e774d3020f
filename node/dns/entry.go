package dns

import (
	"net/netip"
	"slices"
	"time"
)

// Client identifies the node for which a name is resolved. Some names resolve to different addresses on different
// nodes.
type Client struct {
	Agent      string     // the node's agent ID; "" if it has no agent
	NameServer netip.Addr // address at which the node serves DNS
}

// Entry is everything needed to answer queries for one name. Voters send it to other nodes as JSON.
type Entry struct {
	Exists    bool                    `json:"exists"` // the name, or a name below it, has records
	Addresses []netip.Addr            `json:"addresses,omitempty"`
	Services  []Service               `json:"services,omitempty"`
	Targets   map[string][]netip.Addr `json:"targets,omitempty"` // addresses of the hosts in SRV and NS records

	Age        time.Duration `json:"age_ns"`               // age of the voter's DNS records when it created this entry
	ValidFor   time.Duration `json:"valid_for_ns"`         // how long the client may cache the entry
	Leaderless bool          `json:"leaderless,omitempty"` // there is no leader, so the records may be stale
}

// address is the data of an A or AAAA record. A container behind a bridge has one address on its own machine and
// another everywhere else.
type address struct {
	netip.Addr
	// scope is 0 if the address is valid on all machines, n if it is valid only on machine number n, and -n if it is
	// valid on all machines except n.
	scope int32
}

func (a address) validOn(machine int32) bool {
	return a.scope == 0 || a.scope == machine || a.scope < 0 && a.scope != -machine
}

// recordSets is the union of several parts of the zone, which may overlap.
type recordSets []*Records

// entry returns the records of a canonical name.
func (sets recordSets) entry(name string, c Client) Entry {
	e := Entry{Addresses: sets.addresses(name, c)}
	for _, r := range sets {
		e.Services = union(e.Services, r.services[name])
		e.Exists = e.Exists || r.ancestors[name]
	}
	e.Exists = e.Exists || len(e.Addresses) > 0 || len(e.Services) > 0
	if len(e.Services) > 0 || name == Zone {
		e.Targets = map[string][]netip.Addr{}
	}
	for _, at := range e.Services {
		if _, done := e.Targets[at.Host]; !done {
			e.Targets[at.Host] = sets.addresses(at.Host, c)
		}
	}
	if name == Zone {
		e.Targets[nameServer] = sets.addresses(nameServer, c)
	}
	return e
}

// addresses returns the addresses of a host that are valid on the client's machine.
func (sets recordSets) addresses(name string, c Client) (out []netip.Addr) {
	if name == nameServer {
		if c.NameServer.IsValid() {
			out = append(out, c.NameServer)
		}
		return out
	}
	for _, r := range sets {
		var valid []netip.Addr
		machine, scoped := r.scopes[c.Agent], false
		for _, a := range r.hosts[name] {
			if a.validOn(machine) {
				valid, scoped = append(valid, a.Addr), scoped || a.scope != 0
			}
		}
		// Remove duplicates, because the same address can be listed once for each scope.
		if scoped {
			valid = distinct(valid)
		}
		out = union(out, valid)
	}
	return out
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
	return distinct(slices.Concat(a, b))
}

// distinct removes repeated values in place.
func distinct[V comparable](list []V) []V {
	seen := make(map[V]bool, len(list))
	return slices.DeleteFunc(list, func(v V) bool {
		repeated := seen[v]
		seen[v] = true
		return repeated
	})
}
