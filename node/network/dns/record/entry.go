package record

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	"muster/node/netmap"
)

// Entry is everything needed to answer queries for one name. Its JSON form is exchanged between releases.
type Entry struct {
	Exists    bool                    `json:"exists"`              // the name, or a name below it, has records
	Addresses []netip.Addr            `json:"addresses,omitempty"` // for clients outside the cluster network
	Services  []Service               `json:"services,omitempty"`
	Targets   map[string][]netip.Addr `json:"targets,omitempty"` // addresses of the hosts in SRV and NS records
	Pointer   string                  `json:"pointer,omitempty"` // the name in a PTR record

	// Locations describes where the name's host and each SRV target run. Localize uses this to choose addresses for
	// clients in the cluster network. Hosts with the same addresses for all clients are omitted. A node of 0.7.0
	// distrusts an entry in which it is nil.
	Locations map[string][]Location `json:"locations,omitzero"`

	Age        time.Duration `json:"age_ns"`               // age of the records from which the entry was taken
	ValidFor   time.Duration `json:"valid_for_ns"`         // how long the client may cache the entry
	Leaderless bool          `json:"leaderless,omitempty"` // there is no leader, so the records may be stale
	// Unconfirmed means that the name was not found, but may belong to a task that a newly elected leader has not
	// learned about yet.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

// IsCurrent reports whether the entry reflects the leader's present state, and is not merely the last one known.
func (e Entry) IsCurrent() bool {
	return !e.Leaderless && !e.Unconfirmed && e.ValidFor > 0 && e.Age < WarmFor
}

// Service is the target of an SRV record.
type Service struct {
	Host string `json:"host"` // host name, including the zone and the final dot
	Port uint16 `json:"port"`
}

func (s Service) String() string { return s.Host + ":" + strconv.Itoa(int(s.Port)) }

// Location describes where a task or an API server runs.
type Location struct {
	Node netmap.NodeID `json:"node,omitempty"`
	// Address is the address of Node's machine. If Node is empty, it is an address that all clients get.
	Address netip.Addr `json:"address,omitzero"`
	// Container is the task's address on the node's bridge network. It is unset if the task uses mapped host ports.
	Container netip.Addr `json:"container,omitzero"`
	API       uint16     `json:"api,omitempty"` // port of the cluster's API; 0 for a task
}

// Distinct removes repeated values in place.
func Distinct[V comparable](list []V) []V {
	if len(list) < 2 {
		return list
	}
	seen := make(map[V]bool, len(list))
	return slices.DeleteFunc(list, func(v V) bool {
		repeated := seen[v]
		seen[v] = true
		return repeated
	})
}
