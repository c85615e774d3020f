package clusterdns

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"time"

	"muster/node/network/dns"
	"muster/node/peers"
)

// nameSource provides the state from which DNS records are built.
type nameSource struct {
	cfg      *Config
	lookups  dns.LookupCache
	machines machineCache
}

func (f *Feature) newNameSource() *nameSource {
	return &nameSource{cfg: &f.cfg, lookups: dns.LookupCache{
		Log: f.cfg.Log,
		Host: func(ctx context.Context, hostname string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", hostname)
		},
	}}
}

func (s *nameSource) HasLeader() bool { return s.cfg.hasLeader() }

func (s *nameSource) Cluster(ctx context.Context) (dns.Cluster, error) {
	v, err := s.cfg.Views.Snapshot(ctx)
	if err != nil {
		return dns.Cluster{}, err
	}
	members := s.cfg.Mesh.Directory()
	list := s.machines.get(s.cfg.awaitMachines(ctx), members.SharedNodes)
	hosts := map[string]bool{}
	for _, f := range v.Frameworks() {
		hosts[strings.ToLower(f.GetFrameworkInfo().GetHostname())] = true
	}
	return dns.Cluster{
		View: v, AwaitedTasks: s.cfg.Views.TasksOfUnregisteredAgents(v), NameServer: s.cfg.Server.Address(),
		Machines: list.alive, Down: list.down,
		Hostnames: s.lookups.Hostnames(ctx, v, list.findHosts(hosts, s.cfg.Map())),
	}, nil
}

func (cfg *Config) hasLeader() bool { return cfg.Peers.Leadership().Leader != "" }

// awaitMachines waits for the whole directory, and returns the current inputs of a machineList.
func (cfg *Config) awaitMachines(ctx context.Context) machineInputs {
	// Skip AwaitDirectory on a voter that already has the whole directory. Calling it would make the voter probe every
	// member if the leader fails.
	members := cfg.Mesh.Directory()
	if _, complete := members.FeedState(time.Now()); !complete || !members.IsVoter(cfg.Mesh.ID()) {
		cfg.Mesh.AwaitDirectory(ctx)
	}
	in := machineInputs{
		version: members.Version(), self: cfg.Mesh.ID(), leader: cfg.Peers.Leadership().Leader, ranges: cfg.Map().Ranges,
	}
	self, _ := members.SharedNode(in.self)
	in.own = peers.MachineAddress(self)
	return in
}
