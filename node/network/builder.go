package network

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/network/backends"
	"muster/node/network/ipam"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/offers/view"
)

// idleVIPLifetime is how long a VIP from a port label stays in the network map after its last task has stopped. During
// this time, the name still resolves and connections are refused. This is better than a failed lookup, which clients
// would cache.
const idleVIPLifetime = time.Hour

// builder builds successive versions of the network map during one leadership term.
type builder struct {
	cluster     Cluster
	addresses   *ipam.State
	definitions map[string]cachedDefinition // decoded service definitions, by their key in the replicated state
	groups      tenant.Groups
	grants      acl.Grants
	verified    map[netmap.NodeID]netip.Addr // see outsideAddress
	kubernetes  kubernetesCache
}

// kubernetesCache holds the decoded entries of exposed.Store.
type kubernetesCache struct {
	entries  map[string][]byte
	services []exposed.Service
	err      error
}

func (b *builder) readKubernetes() []exposed.Service {
	var entries map[string][]byte
	b.cluster.Terms.Read(func(s *registry.State) { entries = s.Entries(exposed.Store) })
	if k := &b.kubernetes; !maps.EqualFunc(entries, k.entries, bytes.Equal) {
		k.entries = entries
		k.services, k.err = exposed.Decode(entries)
	}
	return b.kubernetes.services
}

type cachedDefinition struct {
	services.NetworkDefinition
	entry []byte
}

// siteLabel is the trusted label with which an admin confirms a confined node's setting site.
const siteLabel = "site"

// readPolicy reads the settings of the groups, the users, and which members are confined.
func (b *builder) readPolicy() {
	confined, trusted := map[netmap.NodeID]string{}, map[netmap.NodeID]string{}
	sites := map[netmap.NodeID]string{}
	var groups, users map[string][]byte
	b.cluster.Terms.Read(func(s *registry.State) {
		if groups, users = s.Entries(tenant.Store), s.Entries(acl.UsersStore); !s.Secured() {
			return
		}
		for _, m := range s.Members() {
			if id := netmap.NodeID(m.GetPeerId()); registry.MayVote(m.GetRole()) {
				trusted[id] = m.GetName()
			} else {
				confined[id], sites[id] = m.GetName(), m.GetAssignment().GetLabels()[siteLabel]
			}
		}
	})
	b.addresses.Confine(confined, trusted)
	b.addresses.ConfirmSites(sites)
	maps.DeleteFunc(b.verified, func(id netmap.NodeID, _ netip.Addr) bool { return !b.addresses.IsConfined(id) })
	b.groups, b.grants = tenant.Decode(groups), acl.Grants{}.With(users)
}

// outsideAddress returns the machine address of a node outside the cluster network. For a confined node, that is the
// last announced address from which it has also connected, if any.
func (b *builder) outsideAddress(id netmap.NodeID) netip.Addr {
	announced := b.cluster.MachineAddress(id)
	if !b.addresses.IsConfined(id) {
		return announced
	}
	if announced.IsValid() && announced == b.cluster.RemoteIP(id) {
		b.verified[id] = announced
	}
	return b.verified[id]
}

// nodes returns a network map that contains only the nodes. It also returns the node of each agent, keyed by agent ID.
func (b *builder) nodes() (*netmap.Map, map[string]backends.Host) {
	var agents []*registry.Agent
	b.cluster.Terms.Read(func(s *registry.State) {
		b.addresses.RemoveFormerMembers(func(id netmap.NodeID) bool { return s.Member(string(id)) != nil })
		agents = s.Agents()
	})
	b.addresses.SetOffline(offlineNodes(agents))
	m := &netmap.Map{Nodes: b.addresses.Nodes(), Ranges: b.addresses.Ranges()}
	shared := m.Nodes[m.SharedNode()]
	hosts := make(map[string]backends.Host, len(agents))
	for _, a := range agents {
		id, agent := netmap.NodeID(a.GetPeerId()), a.GetInfo().GetId().GetValue()
		switch n := m.Nodes[id]; {
		case a.GetStatus() == registry.Agent_GONE:
		case n == nil && shared != nil && !b.addresses.IsConfined(id) && b.outsideAddress(id).IsLoopback():
			hosts[agent] = backends.Host{Node: id, Address: shared.Address(), SharesNetwork: true}
		case n == nil:
			hosts[agent] = backends.Host{Node: id, Address: b.outsideAddress(id), Confined: b.addresses.IsConfined(id)}
		default:
			hosts[agent] = backends.Host{
				Node: id, Address: n.Address(), Blocks: n.Blocks, Confined: n.Confined,
				Unreachable: a.GetStatus() != registry.Agent_ADMITTED,
			}
			if n.Agent == "" || a.GetStatus() == registry.Agent_ADMITTED {
				n.Agent = agent
			}
		}
	}
	return m, hosts
}

// offlineNodes returns the nodes whose agents are all unreachable or gone.
func offlineNodes(agents []*registry.Agent) map[netmap.NodeID]bool {
	offline := map[netmap.NodeID]bool{}
	for _, a := range agents {
		if a.GetStatus() != registry.Agent_ADMITTED {
			offline[netmap.NodeID(a.GetPeerId())] = true
		}
	}
	for _, a := range agents {
		if a.GetStatus() == registry.Agent_ADMITTED {
			delete(offline, netmap.NodeID(a.GetPeerId()))
		}
	}
	return offline
}

// addServices adds the services to m, and returns an error for each label or service that it had to leave out.
func (b *builder) addServices(m, previous *netmap.Map, v *view.View, hosts map[string]backends.Host) []error {
	in := backends.Input{
		View: v, Definitions: b.readDefinitions(), Groups: b.groups, Hosts: hosts, Previous: previous.Services,
		Grants:     b.grants,
		Kubernetes: b.readKubernetes(),
	}
	var problems []error
	m.Services, problems = backends.Build(in)
	if b.kubernetes.err != nil {
		problems = append(problems, b.kubernetes.err)
	}
	m.Groups, m.JobTasks = backends.Groups(in), backends.JobTasks(in, previous.JobTasks)
	problems = append(problems, backends.CheckIsolation(m, b.groups)...)
	problems = append(problems, b.closeOfferedPorts(m)...)
	problems = append(problems, closeHeldNodePorts(m, previous, v)...)
	for name, s := range m.Services {
		var err error
		if s.VIP.IsValid() {
			err = checkLiteralVIP(m, s.VIP)
		} else {
			s.VIP, err = b.addresses.VIP(name)
		}
		if err != nil {
			delete(m.Services, name)
			problems = append(problems, fmt.Errorf("virtual IP %s: %w", name, err))
		}
	}
	now := time.Now()
	inUse := func(name string) bool { return m.Services[name] != nil }
	b.addresses.MarkIdle(inUse, now)
	for idle := range b.addresses.IdleVIPs() {
		if strings.HasSuffix(idle.Name, netmap.VIPDomain) && now.Sub(idle.Since) < idleVIPLifetime && !inUse(idle.Name) {
			m.Services[idle.Name] = &netmap.Service{Name: idle.Name, VIP: idle.Address}
		}
	}
	m.Ranges = b.addresses.Ranges()
	return problems
}

// checkLiteralVIP validates an IP address in a VIP label. It rejects addresses that would let a framework intercept the
// traffic of other tasks or of nodes.
func checkLiteralVIP(m *netmap.Map, ip netip.Addr) error {
	if m.Ranges.Contains(ip) {
		return fmt.Errorf("%s belongs to the cluster network's own ranges", ip)
	}
	for _, n := range m.Nodes {
		// A confined node could otherwise remove any such VIP by claiming its address.
		isEndpoint := slices.ContainsFunc(n.Endpoints, func(e netip.AddrPort) bool { return e.Addr() == ip })
		if n.NAT == ip || n.Machine == ip && !n.Unverified || isEndpoint && !n.Confined {
			return fmt.Errorf("%s is the address of a node", ip)
		}
	}
	return nil
}

// readDefinitions returns the service definitions, sorted by ID. Definitions that have not changed are served from a
// cache.
func (b *builder) readDefinitions() (out []services.NetworkDefinition) {
	var entries map[string][]byte
	b.cluster.Terms.Read(func(s *registry.State) {
		entries = s.EntriesWithPrefix(services.Store, services.DefinitionKeyPrefix)
	})
	current := make(map[string]cachedDefinition, len(b.definitions))
	for key, value := range entries {
		d, isService := b.definitions[key]
		if !isService || !bytes.Equal(d.entry, value) {
			d.NetworkDefinition, isService = services.NetworkDefinitionOf(key, value)
		}
		if d.entry = value; isService {
			current[key], out = d, append(out, d.NetworkDefinition)
		}
	}
	b.definitions = current
	slices.SortFunc(out, func(a, b services.NetworkDefinition) int { return cmp.Compare(a.ID, b.ID) })
	return out
}
