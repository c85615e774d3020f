package diagnose

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"muster/isolate/reconcile"
	"muster/node/netmap"
	"muster/node/network/companion/status"
	"muster/node/network/ingress/ingressstatus"
	"muster/node/network/publish/portstatus"
)

// The endpoints of the HTTP API.
const (
	StatusPath   = "/muster/v1/network"          // GET returns a Status
	ServicesPath = "/muster/v1/network/services" // GET returns a ServiceList
	ProbePath    = "/muster/v1/network/probe"    // POST returns a Probe
)

// Values of the query parameter "peers" of StatusPath. Any other value is the ID of one peer.
const (
	ActivePeers = "" // the default: list only the peers with recent traffic
	AllPeers    = "all"
	NoPeers     = "none"
)

// Status describes the cluster network as one node sees it.
type Status struct {
	Node    string        `json:"node"`
	Peer    netmap.NodeID `json:"peer"`
	Enabled bool          `json:"enabled"`
	Off     string        `json:"off,omitempty"`    // why the network is not enabled
	Shared  bool          `json:"shared,omitempty"` // another node on the machine provides the network instead

	Identity                       // the zero value until the leader has added the node to the map
	Map      MapStatus             `json:"map"`
	Tunnel   TunnelStatus          `json:"tunnel"`
	Rules    RulesStatus           `json:"rules"`
	DNS      DNSStatus             `json:"dns"`
	Ingress  *ingressstatus.Status `json:"ingress,omitempty"` // nil unless this is an ingress node

	Published []portstatus.Port `json:"published,omitempty"` // the published ports on this node
	Machine   []reconcile.Fault `json:"machine,omitempty"`   // changes to the machine that are not repaired

	Peers    []Peer    `json:"peers"` // sorted by name
	Problems []Problem `json:"problems"`
}

// Identity is a node's entry in the map.
type Identity struct {
	Address netip.Addr     `json:"address,omitzero"`
	Blocks  []netip.Prefix `json:"blocks,omitempty"`
	Site    string         `json:"site,omitempty"`
	Key     []byte         `json:"key,omitempty"` // the node's WireGuard public key
}

// MapStatus describes a node's copy of the network map.
type MapStatus struct {
	Current  bool           `json:"current"`           // the node is receiving updates from the leader
	Error    string         `json:"error,omitempty"`   // why the map is outdated or the node's report was rejected
	Partial  bool           `json:"partial,omitempty"` // the node holds, and counts, only what it uses
	Ranges   []netip.Prefix `json:"ranges,omitempty"`
	Nodes    int            `json:"nodes"`
	Services int            `json:"services"`
	Exposed  int            `json:"exposed"`           // the number of services with ingress routes
	Omitted  []string       `json:"omitted,omitempty"` // why entries were left out of the map; set only on the leader
}

// TunnelStatus describes the muster-net process and summarizes the state of its peers.
type TunnelStatus struct {
	status.Status
	Direct      int `json:"direct"`
	Relayed     int `json:"relayed"`
	Unreachable int `json:"unreachable"`
	Traffic         // totals since the process started
}

// Traffic counts encrypted bytes.
type Traffic struct {
	Sent     uint64 `json:"sent_bytes"`
	Received uint64 `json:"received_bytes"`
}

// RulesStatus describes the routes and packet filters in the kernel.
type RulesStatus struct {
	Error         string         `json:"error,omitempty"`
	VIPs          int            `json:"vips"`
	Clashes       []netip.Prefix `json:"clashes,omitempty"`        // local networks that overlap cluster addresses
	Firewall      []string       `json:"firewall,omitempty"`       // other software's chains that drop packets
	FirewallError string         `json:"firewall_error,omitempty"` // why the other software's rules could not be read
	// FirewallRemedies holds the commands for each chain in Firewall. Clients receive them in Status.Problems.
	FirewallRemedies map[string]string `json:"-"`
	// PortsOnly means that other nodes reach tasks in the host's network only at their allocated ports.
	PortsOnly bool `json:"ports_only,omitempty"`
}

// DNSStatus describes a node's name server.
type DNSStatus struct {
	Address   netip.Addr `json:"address,omitzero"` // invalid if the node has no name server
	Delegated bool       `json:"delegated"`        // muster-net answers the queries, so DNS works without the daemon
}

// Path describes how a node's packets reach a peer.
type Path string

// The paths to a peer.
const (
	Idle        Path = "idle"        // no recent traffic, so there is no path
	Connecting  Path = "connecting"  // the tunnel is looking for a path
	Direct      Path = "direct"      // UDP between the two tunnels
	Relayed     Path = "relayed"     // carried by the two daemons, through a third node if necessary
	Unreachable Path = "unreachable" // the peer does not respond on any path
)

// Peer is another node in the map.
type Peer struct {
	Node string        `json:"node"`
	Peer netmap.NodeID `json:"peer"`
	Identity
	Link
}

// Link is the tunnel's state for one peer.
type Link struct {
	Path      Path           `json:"path"`
	Endpoint  netip.AddrPort `json:"endpoint,omitzero"`       // the peer's UDP address on a direct path
	RoundTrip float64        `json:"round_trip_ms,omitempty"` // 0 if it has not been measured
	MTU       uint16         `json:"mtu,omitempty"`           // the largest packet that arrives, if too small for a direct path
	Handshake time.Time      `json:"handshake,omitzero"`      // the time of the last WireGuard handshake
	Traffic                  // totals since the path was last idle
}

// Joined reports whether the node takes part in the network and has an address.
func (s *Status) Joined() bool { return s.Enabled && s.Address.IsValid() }

// Populate fills in the status from the network map and the tunnel's per-peer state, and then derives the list of
// problems. The parameter peers selects which peers are listed in s.Peers.
func (s *Status) Populate(m *netmap.Map, links map[netmap.NodeID]Link, peers string) {
	s.Map.Ranges = slices.Concat(m.Ranges.Tasks, m.Ranges.VIPs)
	s.Map.Nodes, s.Map.Services, s.Map.Partial = len(m.Nodes), len(m.Services), m.Scope != nil
	for _, service := range m.Services {
		if len(service.Routes) > 0 {
			s.Map.Exposed++
		}
	}
	s.Peers = []Peer{}
	if s.Enabled && m.Local() != nil {
		s.Identity = identityOf(m.Local())
		s.addPeers(m, links, peers)
	}
	s.Problems = s.findProblems()
	s.Peers = slices.DeleteFunc(s.Peers, func(p Peer) bool {
		return peers != ActivePeers && peers != AllPeers && peers != string(p.Peer)
	})
}

// addPeers adds all active peers to the status. Idle peers are added only if the parameter wanted selects them.
func (s *Status) addPeers(m *netmap.Map, links map[netmap.NodeID]Link, wanted string) {
	for id, n := range m.Nodes {
		link := links[id]
		link.Path = cmp.Or(link.Path, Idle)
		s.Tunnel.count(link.Path)
		if id != m.Self && (link.Path != Idle || wanted == AllPeers || wanted == string(id)) {
			s.Peers = append(s.Peers, Peer{Node: n.Name, Peer: id, Identity: identityOf(n), Link: link})
		}
	}
	slices.SortFunc(s.Peers, func(a, b Peer) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Peer, b.Peer))
	})
}

func (t *TunnelStatus) count(p Path) {
	switch p {
	case Direct:
		t.Direct++
	case Relayed:
		t.Relayed++
	case Unreachable:
		t.Unreachable++
	}
}

func identityOf(n *netmap.Node) Identity {
	return Identity{Address: n.Address(), Blocks: n.Blocks, Site: n.Site, Key: n.Key}
}

// peer returns the entry of s.Peers with an ID, or nil.
func (s *Status) peer(id netmap.NodeID) *Peer {
	if i := slices.IndexFunc(s.Peers, func(p Peer) bool { return p.Peer == id }); i >= 0 {
		return &s.Peers[i]
	}
	return nil
}
