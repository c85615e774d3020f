package netmap

import (
	"cmp"
	"net/netip"
	"slices"

	"muster/node/netmap/route"
)

// Domains of the names in the map.
const (
	ServiceDomain = "muster"                  // db.shop.muster is the service /shop/db
	VIPDomain     = "l4lb.thisdcos.directory" // NAME.FRAMEWORK.l4lb.thisdcos.directory is a VIP from a port label
)

// NodeID is a node's peer ID.
type NodeID string

// Map is one immutable version of the network map. Successive versions share unchanged Node and Service values, so the
// daemon can detect changes by comparing pointers.
type Map struct {
	Self     NodeID              `json:"self"`     // the node that holds this copy
	Ranges   Ranges              `json:"ranges"`   // the address ranges in use
	Nodes    map[NodeID]*Node    `json:"nodes"`    // the nodes that take part in the cluster network
	Services map[string]*Service `json:"services"` // by Service.Name

	Groups   map[string]*Group   `json:"groups,omitempty"`    // the groups that have settings, by ID
	JobTasks map[string]*JobTask `json:"job_tasks,omitempty"` // by task ID

	Scope *Scope `json:"scope,omitempty"` // nil if this is the whole map

	// SignedEntry proves the local node's key and blocks to a node whose partial map lacks them. It may be empty.
	SignedEntry []byte `json:"signed_entry,omitempty"`
	// Presented lists the nodes that are known only from their own signed entries, with the epoch of each entry.
	Presented map[NodeID]uint64 `json:"presented,omitempty"`
}

// Ranges holds the IPv4 ranges that the cluster network uses.
type Ranges struct {
	Tasks []netip.Prefix `json:"tasks"` // ranges from which the nodes' address blocks are allocated
	VIPs  []netip.Prefix `json:"vips"`  // ranges from which virtual IPs are allocated
}

// Contains reports whether ip is a task, node or virtual address of the cluster network.
func (r Ranges) Contains(ip netip.Addr) bool {
	contains := func(p netip.Prefix) bool { return p.Contains(ip) }
	return slices.ContainsFunc(r.Tasks, contains) || slices.ContainsFunc(r.VIPs, contains)
}

// Node is a member that takes part in the cluster network.
type Node struct {
	Name     string         `json:"name"`
	Hostname string         `json:"hostname,omitempty"` // the host name in the node's offers
	Agent    string         `json:"agent,omitempty"`    // the agent ID; empty if the node runs no tasks
	Key      []byte         `json:"key"`                // the WireGuard public key
	Blocks   []netip.Prefix `json:"blocks"`             // the addresses of the node and its containers; never empty
	Machine  netip.Addr     `json:"machine"`            // the machine's address, which may be valid only at its site
	Ingress  bool           `json:"ingress,omitempty"`  // whether the node runs the ingress proxy

	// Endpoints lists the UDP addresses at which the node's tunnel may be reachable, including the address of its NAT.
	Endpoints []netip.AddrPort `json:"endpoints,omitempty"`
	// NAT is the public address of the node's NAT router, if a leader has seen one.
	NAT netip.Addr `json:"nat,omitzero"`
	// Site is an opaque identifier of the node's site. Nodes at the same site can reach each other's Machine addresses.
	Site string `json:"site"`

	// Confined means that the node is a worker or gateway of a secured cluster, whose reports are not trusted.
	Confined bool `json:"confined,omitempty"`
	// Unverified means that the node is confined, and that no leader has seen it connect from Machine.
	Unverified bool `json:"unverified,omitempty"`
	// ClosedPorts lists the ports that a confined node offers to tasks, and therefore does not open for the tenants that
	// publish or expose them. For any node, it also lists the Kubernetes node ports that its tasks hold.
	ClosedPorts []uint16 `json:"closed_ports,omitempty"`

	// Selectors lists the selectors of published ports that match the node, in sorted order. See route.Published.
	Selectors []string `json:"selectors,omitempty"`

	// TasksUnknown means that the agent has not re-registered, and that the leader has no earlier map with its backends.
	TasksUnknown bool `json:"tasks_unknown,omitempty"`
	// Offline means that the leader has marked the agent unreachable. Other nodes may still reach its tasks.
	Offline bool `json:"offline,omitempty"`
}

// Address returns the node's own address in the cluster network, which is the first address of its first block. Tasks
// in the host's network are reachable at this address.
func (n *Node) Address() netip.Addr { return n.Blocks[0].Addr().Next() }

// Service is a virtual IP and its backends.
type Service struct {
	// Name is the service's DNS name, in lower case and without a final dot. It ends in ServiceDomain or VIPDomain. For
	// a VIP label that specifies an IP address, Name is that address, which may lie outside Ranges.
	Name     string     `json:"name"`
	ID       string     `json:"id,omitempty"` // such as /shop/db; empty for a VIP from a port label
	VIP      netip.Addr `json:"vip"`
	Backends []Backend  `json:"backends,omitempty"` // sorted by task ID

	// AllowFrom lists the IDs of the services and groups whose tasks may connect to the backends. If it is empty, every
	// task may connect.
	AllowFrom []string `json:"allow_from,omitempty"`
	Routes    []Route  `json:"routes,omitempty"` // how the ingress nodes publish the service

	Team string `json:"team,omitempty"` // a group that has or had a deployer; its limits apply to the service

	// Allowed means that an AllowFrom list covers this service, so other nodes must learn of its backends quickly.
	Allowed bool `json:"allowed,omitempty"`

	Published []route.Published `json:"published,omitempty"`
	Aliases   []string          `json:"aliases,omitempty"`   // further names, relative to the service's group
	FailOpen  bool              `json:"fail_open,omitempty"` // use unready backends while no backend is ready

	// LeftBehind lists the former backends that a recovery has replaced, and that may still run, by Backend.Task.
	LeftBehind []string `json:"left_behind,omitempty"`

	Compose *Compose `json:"compose,omitempty"` // nil unless the service belongs to a Compose project

	Kubernetes bool `json:"kubernetes,omitempty"` // the backends are the pods of a Kubernetes Service; ID is empty
}

// UsableState returns the state of the backends that get new connections.
func (s *Service) UsableState() State {
	if s.FailOpen && !slices.ContainsFunc(s.Backends, func(b Backend) bool { return b.State == Ready }) {
		return Unready
	}
	return Ready
}

// Backend is a task behind a virtual IP.
type Backend struct {
	Task  string `json:"task"`
	Node  NodeID `json:"node"`            // absent from Map.Nodes if the node is outside the cluster network
	Index *int   `json:"index,omitempty"` // the instance index, if the task has one
	State State  `json:"state"`

	// Canary means that the task runs an update that awaits promotion. It is set only if the service has routes.
	Canary bool `json:"canary,omitempty"`

	// LeaderState is the state that the leader has sent. It is set only if an offline node has changed State.
	LeaderState State `json:"leader_state,omitempty"`

	// Locality belongs to the backend, because services can share the virtual IP of a port label.
	Locality Locality `json:"locality,omitempty"`

	// Address is the address at which clients reach the task. If Own is set, it is the container's address. Otherwise
	// it is the node's cluster address, or the machine's address if the node is outside the cluster network.
	Address netip.Addr `json:"address"`
	// Own means that the task has its own IP address instead of sharing its node's. Connections to ports that are not
	// listed in Ports are then forwarded with the port unchanged, except for VIPs from port labels.
	Own   bool   `json:"own,omitempty"`
	Ports []Port `json:"ports,omitempty"`
}

// State determines whether a backend gets new connections. Established connections continue in every state.
type State string

// The states of a backend.
const (
	Ready    State = "ready"    // running and healthy
	Unready  State = "unready"  // running, but its health check has not passed or its ports are not open
	Draining State = "draining" // being stopped
)

// Port maps a port of the virtual IP to a port at the backend's address.
type Port struct {
	Name     string `json:"name,omitempty"`
	Protocol string `json:"protocol"` // tcp or udp
	Virtual  uint16 `json:"virtual"`
	Target   uint16 `json:"target"`
	Host     uint16 `json:"host,omitempty"` // the mapped host port, if the backend has a port mapping
}

// Route publishes a port of a service on the ingress nodes.
type Route = route.Route

// Local returns the entry of the local node, or nil if the node has not been assigned an address block yet.
func (m *Map) Local() *Node { return m.Nodes[m.Self] }

// SameSite reports whether a node is at the local node's site.
func (m *Map) SameSite(id NodeID) bool {
	local, other := m.Local(), m.Nodes[id]
	return local != nil && other != nil && local.Site == other.Site
}

// SharedNode returns the node whose network the other nodes share if the whole cluster runs on the loopback addresses of
// one machine, as in `muster dev`. Otherwise it returns "".
func (m *Map) SharedNode() NodeID {
	if len(m.Nodes) == 1 && m.Scope == nil {
		for id, n := range m.Nodes {
			if n.Machine.IsLoopback() && !n.Confined {
				return id
			}
		}
	}
	return ""
}

// UsesMachineAddress reports whether the local node and another one may identify each other by their Machine addresses.
// Otherwise their tasks communicate through the tunnel, which authenticates both nodes.
func (m *Map) UsesMachineAddress(id NodeID) bool {
	return m.SameSite(id) && (id == m.Self || !m.Local().Unverified && !m.Nodes[id].Unverified)
}

// WithBackends returns a copy of the service to which those backends are added whose tasks it lacks.
func (s *Service) WithBackends(more []Backend) *Service {
	merged, all := *s, slices.Concat(s.Backends, more)
	slices.SortStableFunc(all, func(a, b Backend) int { return cmp.Compare(a.Task, b.Task) })
	merged.Backends = slices.CompactFunc(all, func(a, b Backend) bool { return a.Task == b.Task })
	return &merged
}
