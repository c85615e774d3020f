package clusterdns

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"time"

	"muster/node/apitypes/address"
	"muster/node/netmap"
	"muster/node/network/dns"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/directory"
)

// nameSource provides the state from which DNS records are built.
type nameSource struct {
	cfg     *Config
	lookups dns.LookupCache
}

func (f *Feature) newNameSource() *nameSource {
	return &nameSource{cfg: &f.cfg, lookups: dns.LookupCache{
		Log: f.cfg.Log,
		Host: func(ctx context.Context, hostname string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", hostname)
		},
	}}
}

func (s *nameSource) HasLeader() bool { return s.cfg.Peers.Leadership().Leader != "" }

func (s *nameSource) Cluster(ctx context.Context) (dns.Cluster, error) {
	v, err := s.cfg.Views.Snapshot(ctx)
	if err != nil {
		return dns.Cluster{}, err
	}
	// Skip AwaitDirectory on a voter that already has the whole directory. Calling it would make the voter probe every
	// member if the leader fails.
	if _, complete := s.cfg.Mesh.Directory().FeedState(time.Now()); !complete || !s.cfg.Mesh.Directory().IsVoter(s.cfg.Mesh.ID()) {
		s.cfg.Mesh.AwaitDirectory(ctx)
	}
	c := dns.Cluster{View: v, AwaitedTasks: s.cfg.Views.TasksOfUnregisteredAgents(v), NameServer: s.cfg.Server.Address()}
	leading, byHostname := s.cfg.Peers.Leadership().Leader, map[string]netip.Addr{}
	self, _ := s.cfg.Mesh.Directory().Node(s.cfg.Mesh.ID())
	own, ranges := peers.MachineAddress(self), s.cfg.Map().Ranges
	for _, d := range s.cfg.Mesh.Directory().SharedNodes() {
		m := dns.Machine{
			Node: netmap.NodeID(d.Peer), Agent: d.Labels[peers.AgentLabel], Address: plausibleAddress(d, own, ranges),
			IsLeader: d.Peer == leading, Local: d.Peer == s.cfg.Mesh.ID(),
			NeverVotes: !registry.MayVote(d.Labels[peers.RoleLabel]), Confined: d.Confined, API: address.API(d),
		}
		if !m.API.IsValid() {
			local, _ := netip.ParseAddrPort(d.API) // a node without an API has port 0
			m.API = netip.AddrPortFrom(m.Address, local.Port())
			m.Closed = true
		}
		if d.Alive || m.Local {
			c.Machines = append(c.Machines, m)
			if host := d.Labels[peers.HostLabel]; !d.Confined || host == d.Name || s.isMappedHost(m.Node, host) {
				byHostname[strings.ToLower(host)] = m.Address
			}
		} else {
			c.Down = append(c.Down, m)
		}
	}
	c.Hostnames = s.lookups.Hostnames(ctx, v, byHostname)
	return c, nil
}

// isMappedHost reports whether the leader has accepted a node's host name.
func (s *nameSource) isMappedHost(id netmap.NodeID, host string) bool {
	n := s.cfg.Map().Nodes[id]
	return n != nil && n.Hostname == host
}

// plausibleAddress returns a node's machine address, unless a confined node claims one that would lead clients to their
// own machine or to another task. own is this machine's address, which is loopback if all nodes share the machine.
func plausibleAddress(d directory.Node, own netip.Addr, ranges netmap.Ranges) netip.Addr {
	ip := peers.MachineAddress(d).Unmap()
	routable := ip.IsGlobalUnicast() || ip.IsLoopback() && own.IsLoopback()
	if d.Confined && (!routable || ranges.Contains(ip)) {
		return netip.Addr{}
	}
	return ip
}
