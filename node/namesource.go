package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"muster/node/dns"
	"muster/node/frameworks/services"
	"muster/node/network/netmap"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/telemetry/metrics"
)

// instanceIndexesPath is the endpoint from which members fetch the instance index of each service task from the leader.
const instanceIndexesPath = "/muster/v1/instance-indexes"

// nameSource provides the state from which DNS records are built.
type nameSource struct {
	node    *Node
	lookups dns.Lookups
}

func (n *Node) newNameSource() *nameSource {
	return &nameSource{node: n, lookups: dns.Lookups{
		Indexes: n.fetchInstanceIndexes, Log: n.log,
		Host: func(ctx context.Context, hostname string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", hostname)
		},
	}}
}

func (s *nameSource) HasLeader() bool { return s.node.peers.Leadership().Leader != "" }

func (s *nameSource) Cluster(ctx context.Context) (dns.Cluster, error) {
	n := s.node
	v, err := n.views.Snapshot(ctx)
	if err != nil {
		return dns.Cluster{}, err
	}
	// Skip AwaitDirectory on a voter that already has the whole directory. Calling it would make the voter probe every
	// member if the leader fails.
	if _, complete := n.mesh.Directory().Feed(time.Now()); !complete || !n.mesh.Directory().IsVoter(n.mesh.ID()) {
		n.mesh.AwaitDirectory(ctx)
	}
	c := dns.Cluster{View: v, Awaited: n.views.Awaited(v), NameServer: n.machine.Names.Address()}
	leader, byHostname := n.peers.Leadership().Leader, map[string]netip.Addr{}
	for _, d := range n.mesh.Directory().Nodes() {
		m := dns.Machine{
			Node: netmap.NodeID(d.Peer), Agent: d.Labels[peers.AgentLabel], Address: peers.MachineAddress(d),
			Leads: d.Peer == leader, Local: d.Peer == n.mesh.ID(), NoVote: !registry.MayVote(d.Labels[peers.RoleLabel]),
		}
		if api, err := netip.ParseAddrPort(d.API); err == nil {
			m.API = api.Port()
		}
		if d.Alive || m.Local {
			c.Machines = append(c.Machines, m)
			byHostname[strings.ToLower(d.Labels[peers.HostLabel])] = m.Address
		} else {
			c.Down = append(c.Down, m)
		}
	}
	c.Hostnames, c.Indexes = s.lookups.Hostnames(ctx, v, byHostname), s.lookups.InstanceIndexes(ctx, v)
	return c, nil
}

// networkMap returns the node's current network map.
func (n *Node) networkMap() *netmap.Map {
	m, _ := n.network.local.Map()
	return m
}

// storedInstanceIndexes returns the index of each service task by its ID, from this node's replicated state.
func (n *Node) storedInstanceIndexes() map[string]int {
	var entries map[string][]byte
	n.quorum.Read(func(s *registry.State) { entries = s.Entries(services.Store) })
	return services.InstanceIndexes(entries)
}

// fetchInstanceIndexes returns the leader's storedInstanceIndexes. It queries the leader because workers have no
// replicated state.
func (n *Node) fetchInstanceIndexes(ctx context.Context) (indexes map[string]int, err error) {
	if n.services.run.Leading() {
		return n.storedInstanceIndexes(), nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, instanceIndexesPath, nil)
	if err != nil {
		return nil, err
	}
	response, err := n.forwardToLeader(request, nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK { // a leader of an earlier release has no indexes
		return nil, fmt.Errorf("GET %s: %s", instanceIndexesPath, response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&indexes)
	return indexes, err
}

// dnsGauges reports the state of the DNS server, unless it is turned off.
func (n *Node) dnsGauges(emit metrics.Emit) {
	if n.cfg.DNS == "off" {
		return
	}
	if n.machine.Names == nil {
		emit("dns/listening", 0)
		return
	}
	status := n.machine.Names.Status()
	emit("dns/listening", 1)
	emit("dns/upstream_servers", float64(status.Upstreams))
	emit("dns/upstream_failing", map[bool]float64{true: 1}[status.UpstreamFailing])
	emit("dns/delegated", map[bool]float64{true: 1}[status.Delegated])
}
