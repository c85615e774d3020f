package clusterdns

import (
	"context"
	"log/slog"
	"math/rand/v2"

	"golang.org/x/sync/errgroup"

	"muster/node/feature"
	"muster/node/link"
	"muster/node/netmap"
	"muster/node/network/dns"
	"muster/node/network/dns/nameserver"
	"muster/node/peers"
	"muster/p2p"
	"muster/telemetry/metrics"
)

// Config connects the resolver to its node.
type Config struct {
	Version string
	Off     bool               // the setting dns is off
	Server  *nameserver.Server // nil if this node does not serve DNS
	Mesh    *p2p.Mesh
	Peers   *peers.Peers
	Client  feature.Client
	Terms   *feature.Terms
	Views   *link.Views
	Map     func() *netmap.Map
	AgentID func() string
	Log     *slog.Logger
}

// Feature resolves the cluster's names on one node.
type Feature struct {
	*dns.Resolver
	cfg     Config
	masters *dns.RecordCache // see masterSource
}

// New returns the resolver, and makes the name server use it.
func New(cfg Config) *Feature {
	f := &Feature{cfg: cfg}
	f.masters = dns.NewRecordCache(&masterSource{cfg: &f.cfg})
	voters := &nameVoters{cfg: &f.cfg}
	voters.preferred.Store(rand.Uint32())
	f.Resolver = dns.NewResolver(dns.NewRecordCache(f.newNameSource()), voters)
	if cfg.Server != nil {
		cfg.Server.SetRecords(f.Resolver, cfg.Map)
		cfg.Server.DelayPriming(voters.primeDelay)
	}
	return f
}

// Run refreshes the records that queries request, until ctx is done.
func (f *Feature) Run(ctx context.Context) error {
	var all errgroup.Group
	all.Go(func() error { return f.masters.Run(ctx) })
	all.Go(func() error { return f.Resolver.Run(ctx) })
	return all.Wait()
}

// Routes declares the API of Mesos-DNS, and the lookups between members.
func (f *Feature) Routes() []feature.Route {
	return append(f.MesosDNSRoutes(f.cfg.Version), feature.Route{
		Pattern: "GET " + dnsEntryPath, Handle: feature.JSON(f.serveDNSEntry), At: feature.OnReceiver,
		Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
	})
}

func (*Feature) Lead(*feature.Term) {}

// Gauges reports the state of the DNS server, unless it is turned off.
func (f *Feature) Gauges(emit metrics.Emit) {
	if f.cfg.Off {
		return
	}
	if f.cfg.Server == nil {
		emit("dns/listening", 0)
		return
	}
	status := f.cfg.Server.Status()
	emit("dns/listening", 1)
	emit("dns/upstream_servers", float64(status.Upstreams))
	emit("dns/upstream_failing", map[bool]float64{true: 1}[status.UpstreamFailing])
	emit("dns/delegated", map[bool]float64{true: 1}[status.Delegated])
}
