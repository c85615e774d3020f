package network

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"time"

	"muster/isolate/network/firewall"
	"muster/node/feature"
	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/tenant"
	"muster/telemetry/metrics"
)

const (
	// networkStatusTimeout is the timeout for querying muster-net and for reading the firewall's rules.
	networkStatusTimeout = 2 * time.Second
	// firewallMetricAge is how long the firewall check is cached for metrics. Reading the rules can be slow if there
	// are many.
	firewallMetricAge = time.Minute
	nameServerPort    = 53
)

func (f *Feature) networkStatusView(query url.Values) (*diagnose.Status, error) {
	f.fetchForDiagnosis(query)
	return f.Status(query.Get("peers"), 0), nil
}

func (f *Feature) networkServicesView(query url.Values) (diagnose.ServiceList, error) {
	if query.Get("name") == "" {
		return diagnose.ListServices(f.WholeMap(), ""), nil
	}
	f.fetchForDiagnosis(query)
	return diagnose.ListServices(f.Map(), query.Get("name")), nil
}

// restrictServices also removes the virtual IPs from port labels, whose names do not show their group.
func restrictServices(list *diagnose.ServiceList, g acl.Grant) {
	list.Services = slices.DeleteFunc(list.Services, func(s diagnose.Service) bool { return !g.Covers(s.ID) })
}

// Status collects the state of the cluster network's components. See diagnose.Status.Populate for wantedPeers.
func (f *Feature) Status(wantedPeers string, firewallAge time.Duration) *diagnose.Status {
	ctx, cancel := context.WithTimeout(context.Background(), networkStatusTimeout)
	defer cancel()
	s := &diagnose.Status{Node: f.cfg.Node.Name, Peer: netmap.NodeID(f.cfg.Mesh.ID()), Enabled: f.cfg.Machine.ClusterNetwork}
	var links map[netmap.NodeID]diagnose.Link
	switch {
	case s.Enabled:
		s.Tunnel, links = f.tunnelStatus(ctx)
		k := f.cfg.Machine.Kernel.Status()
		s.Rules = diagnose.RulesStatus{Error: k.Error, VIPs: k.VIPs, Clashes: k.Clashes, PortsOnly: k.PortsOnly}
		f.checkFirewall(ctx, &s.Rules, firewallAge)
	case f.cfg.Machine.NetworkOff != nil:
		s.Off = f.cfg.Machine.NetworkOff.Error()
	default:
		s.Off = "this daemon does not run containers"
	}
	if loop := f.cfg.Machine.Reconciler; loop != nil {
		if firewallAge == 0 { // the caller accepts no cached results
			loop.Verify(ctx)
		}
		s.Machine = loop.Faults()
	}
	follower := f.follower.Status()
	if s.Map.Current = follower.Current; follower.Err != nil && (s.Enabled || f.ingress != nil) {
		s.Map.Error = follower.Err.Error()
	}
	if !f.cfg.Terms.Current().Ended() {
		s.Map.Omitted = f.leader.Problems()
	}
	if names := f.cfg.Machine.Names; names != nil {
		s.DNS = diagnose.DNSStatus{Address: names.Address(), Delegated: names.Status().Delegated}
	}
	if f.ingress != nil {
		s.Ingress = new(f.ingress.Status())
	}
	m := f.Map()
	if f.publisher != nil {
		s.Published = f.publisher.Status(m)
	}
	if n := m.Nodes[m.SharedNode()]; n != nil && f.cfg.Machine.SharesNetwork && !f.cfg.Peers.SelfConfined() {
		s.Off = "its tasks use the names and virtual IPs of " + n.Name + ", which runs on the same machine"
		if s.Shared = !runsRestrictedService(m, f.Tenants()); !s.Shared {
			s.Off = "allowFrom is enforced only for tasks on " + n.Name
		}
	}
	s.Populate(m, links, wantedPeers)
	return s
}

// runsRestrictedService reports whether the local node has an instance of a service that accepts only certain clients.
// The default isolation of a team does not count.
func runsRestrictedService(m *netmap.Map, tenants tenant.Directory) bool {
	isLocal := func(b netmap.Backend) bool { return b.Node == m.Self }
	return slices.ContainsFunc(m.Workloads(), func(s *netmap.Service) bool {
		isDefault := len(s.AllowFrom) == 1 && tenant.Contains(s.AllowFrom[0], s.ID) &&
			tenants.IsIsolatedByDefault(s.AllowFrom[0])
		return len(s.AllowFrom) > 0 && !isDefault && slices.ContainsFunc(s.Backends, isLocal)
	})
}

// checkFirewall adds the chains that drop the packets of tasks, and their remedies, to rules.
func (f *Feature) checkFirewall(ctx context.Context, rules *diagnose.RulesStatus, maxAge time.Duration) {
	chains, err := f.firewall.blocking(ctx, maxAge)
	if err != nil {
		rules.FirewallError = err.Error()
	}
	if len(chains) == 0 {
		return
	}
	ports := FirewallPorts(f.cfg.Node.MeshPort, f.cfg.Agent.State().Agent.GetResources())
	rules.FirewallRemedies = map[string]string{}
	for _, c := range chains {
		// The rules for Docker exist only while there are containers. A failure to add them is a reconcile.Fault.
		if c.HasDockerPolicy() && f.cfg.Node.DockerUserRules {
			continue
		}
		rules.Firewall = append(rules.Firewall, c.String())
		rules.FirewallRemedies[c.String()] = c.Remedy(ports)
	}
}

// FirewallPorts returns the ports that a firewall must allow on a node with the given resources.
func FirewallPorts(meshPort int, resources []*mesos.Resource) firewall.Ports {
	ports := firewall.Ports{Mesh: meshPort}
	for _, r := range resources {
		if r.GetName() == "ports" {
			for _, span := range r.GetRanges().GetRange() {
				ports.Tasks = append(ports.Tasks, firewall.Range{First: span.GetBegin(), Last: span.GetEnd()})
			}
		}
	}
	return ports
}

// firewallCache holds the last result of firewall.BlockingChains.
type firewallCache struct {
	mu     sync.Mutex
	readAt time.Time
	chains []firewall.Chain
	err    error
}

// blocking returns the firewall chains that drop the cluster network's packets. It reuses a cached result that is at
// most maxAge old.
func (f *firewallCache) blocking(ctx context.Context, maxAge time.Duration) ([]firewall.Chain, error) {
	f.mu.Lock()
	readAt, chains, err := f.readAt, f.chains, f.err
	f.mu.Unlock()
	if time.Since(readAt) < maxAge {
		return chains, err
	}
	chains, err = firewall.BlockingChains(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readAt, f.chains, f.err = time.Now(), chains, err
	return chains, err
}

// probe serves POST /muster/v1/network/probe?peer=ID and ?service=NAME&port=PORT.
func (f *Feature) probe(w http.ResponseWriter, r *http.Request) error {
	f.fetchForDiagnosis(r.URL.Query())
	m := f.Map()
	if !f.cfg.Machine.ClusterNetwork {
		m = &netmap.Map{} // use an empty map, because the saved map may be left over from when the network was on
	}
	prober, err := diagnose.NewProber(m, netip.AddrPortFrom(f.cfg.Machine.Names.Address(), nameServerPort), r.URL.Query())
	if err != nil {
		return feature.Errorf(http.StatusBadRequest, "%s: %w", f.cfg.Node.Name, err)
	}
	// Send the response headers now. A probe can take longer than a forwarding node's timeout for headers.
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK)
	if err := http.NewResponseController(w).Flush(); err != nil {
		return err
	}
	var silent []netip.AddrPort
	var endpoints sync.WaitGroup
	if peer := r.URL.Query().Get("peer"); peer != "" {
		endpoints.Go(func() { silent = f.silentEndpoints(r.Context(), netmap.NodeID(peer)) })
	}
	result := prober.Run(r.Context())
	endpoints.Wait()
	result.Silent = silent
	return feature.WriteJSON(w, result)
}

// Gauges reports the state of the network's components.
func (f *Feature) Gauges(emit metrics.Emit) {
	for name, value := range f.Status(diagnose.NoPeers, firewallMetricAge).Metrics(time.Now()) {
		emit(name, value)
	}
}

func (f *Feature) tunnelStatus(ctx context.Context) (diagnose.TunnelStatus, map[netmap.NodeID]diagnose.Link) {
	t := f.paths.Status(ctx)
	s := diagnose.TunnelStatus{Status: t.Process, Traffic: diagnose.Traffic{
		Sent:     t.Totals.DirectSentBytes + t.Totals.RelayedSentBytes,
		Received: t.Totals.DirectReceivedBytes + t.Totals.RelayedReceivedBytes,
	}}
	s.Error = cmp.Or(s.Error, t.Error)
	links := make(map[netmap.NodeID]diagnose.Link, len(t.Peers))
	for _, p := range t.Peers {
		links[netmap.NodeID(p.Node)] = diagnose.Link{
			Path: diagnose.Path(p.Path), Endpoint: p.Endpoint, RoundTrip: diagnose.Milliseconds(p.RoundTrip),
			Handshake: p.LastHandshake, Sent: p.SentBytes, Received: p.ReceivedBytes,
			MTU: p.MTU,
		}
	}
	return s, links
}

// silentEndpoints probes a peer's UDP addresses and returns the addresses that do not respond. If the probe cannot be
// run, it returns nothing, and the node's status shows the reason.
func (f *Feature) silentEndpoints(ctx context.Context, peer netmap.NodeID) (silent []netip.AddrPort) {
	for _, tried := range f.paths.Probe(ctx, peer).Direct {
		if tried.RoundTrip == 0 {
			silent = append(silent, tried.Endpoint)
		}
	}
	return silent
}
