package dns

import (
	"net/netip"
	"slices"
	"time"
)

// Client identifies the node for which a name is resolved. Some addresses depend on it.
type Client struct {
	Agent      string     // ID; "" if it has none
	NameServer netip.Addr // at which it answers DNS
}

// Entry is everything needed to answer queries for one name. Voters send it to other nodes as JSON.
type Entry struct {
	Exists    bool                    `json:"exists"` // the name, or a name below it, has records
	Addresses []netip.Addr            `json:"addresses,omitempty"`
	Services  []Service               `json:"services,omitempty"`
	Targets   map[string][]netip.Addr `json:"targets,omitempty"` // addresses of the hosts in SRV and NS records

	Age        time.Duration `json:"age_ns"`               // of the records that it was taken from
	ValidFor   time.Duration `json:"valid_for_ns"`         // how long the client may use it without asking again
	Leaderless bool          `json:"leaderless,omitempty"` // the records cannot be refreshed
}

// address is the data of an A or AAAA record. A container behind a bridge has one address on its own machine and
// another everywhere else.
type address struct {
	netip.Addr
	scope int32 // 0: valid everywhere; n: only on machine number n; -n: everywhere except there
}

func (a address) validOn(machine int32) bool {
	return a.scope == 0 || a.scope == machine || a.scope < 0 && a.scope != -machine
}

// entry returns the records of a canonical name.
func (r *Records) entry(name string, c Client) Entry {
	e := Entry{Addresses: r.addresses(name, c), Services: r.services[name]}
	e.Exists = len(e.Addresses) > 0 || len(e.Services) > 0 || r.ancestors[name]
	if len(e.Services) > 0 || name == Zone {
		e.Targets = map[string][]netip.Addr{}
	}
	for _, at := range e.Services {
		if _, done := e.Targets[at.Host]; !done {
			e.Targets[at.Host] = r.addresses(at.Host, c)
		}
	}
	if name == Zone {
		e.Targets[nameServer] = r.addresses(nameServer, c)
	}
	return e
}

// addresses returns the addresses of a host that are valid on the client's machine.
func (r *Records) addresses(name string, c Client) (out []netip.Addr) {
	if name == nameServer {
		if c.NameServer.IsValid() {
			out = append(out, c.NameServer)
		}
		return out
	}
	all, machine := r.hosts[name], r.machines[c.Agent]
	var seen map[netip.Addr]bool // an address can be listed once per scope
	if slices.ContainsFunc(all, func(a address) bool { return a.scope != 0 }) {
		seen = map[netip.Addr]bool{}
	}
	for _, a := range all {
		if a.validOn(machine) && !seen[a.Addr] {
			out = append(out, a.Addr)
			if seen != nil {
				seen[a.Addr] = true
			}
		}
	}
	return out
}
