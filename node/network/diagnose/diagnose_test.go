package diagnose

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/isolate/isolatetest"
	"muster/node/netmap"
	"muster/node/network/ingress"
	"muster/node/network/ingress/certs"
)

// world simulates a healthy network with two nodes. The service /shop/web runs on node a, and /shop/db runs on node b.
type world struct {
	maps     map[netmap.NodeID]*netmap.Map
	statuses map[netmap.NodeID]*Status // each node's raw status, before Status.Populate is applied
	link     Link                      // state of the tunnel between the two nodes
	probe    Probe                     // the result of every probe
}

var nodeA, nodeB = Node{"A", "a"}, Node{"B", "b"}

func newMap(self netmap.NodeID) *netmap.Map {
	node := func(name, block string) *netmap.Node {
		return &netmap.Node{Name: name, Key: []byte(name), Blocks: prefixes(block)}
	}
	m := &netmap.Map{
		Self: self, Services: map[string]*netmap.Service{},
		Nodes: map[netmap.NodeID]*netmap.Node{"A": node("a", "10.213.0.0/24"), "B": node("b", "10.213.1.0/24")},
	}
	for id, on := range map[string]netmap.NodeID{"/shop/web": "A", "/shop/db": "B"} {
		name := netmap.ServiceName(id)
		m.Services[name] = &netmap.Service{
			Name: name, ID: id, VIP: netip.AddrFrom4([4]byte{10, 214, 0, on[0]}),
			Backends: []netmap.Backend{{
				Task: id + ".1", Node: on, State: netmap.Ready, Address: m.Nodes[on].Address().Next(), Own: true,
				Ports: []netmap.Port{{Protocol: "tcp", Virtual: 80, Target: 8080}},
			}},
		}
	}
	return m
}

func prefixes(text string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(text)} }

func newWorld() *world {
	w := &world{
		maps: map[netmap.NodeID]*netmap.Map{}, statuses: map[netmap.NodeID]*Status{},
		link:  Link{Path: Direct, Endpoint: netip.MustParseAddrPort("192.0.2.1:5055"), Handshake: time.Unix(1, 0)},
		probe: Probe{Ping: &Attempt{}, Lookup: &Attempt{}, VIP: &Attempt{}},
	}
	for _, n := range []Node{nodeA, nodeB} {
		s := &Status{Node: n.Name, Peer: n.ID, Enabled: true, Map: MapStatus{Current: true}}
		s.Tunnel.Running = true
		w.maps[n.ID], w.statuses[n.ID] = newMap(n.ID), s
	}
	return w
}

func (w *world) db() *netmap.Service { return w.maps["A"].Services["db.shop.muster"] }

func (w *world) Status(_ context.Context, n Node, peers string) (*Status, error) {
	if w.statuses[n.ID] == nil {
		return nil, errors.New("no response")
	}
	s := *w.statuses[n.ID]
	links := map[netmap.NodeID]Link{"A": w.link, "B": w.link}
	delete(links, n.ID)
	s.Populate(w.maps[n.ID], links, peers)
	return &s, nil
}

func (w *world) Services(_ context.Context, id netmap.NodeID) ([]Service, error) {
	return ListServices(w.maps[id], "").Services, nil
}

func (w *world) Probe(_ context.Context, _ netmap.NodeID, query url.Values) (*Probe, error) {
	p := w.probe
	if !query.Has("port") {
		p.VIP = nil
	}
	return &p, nil
}

type scenario struct {
	damage func(*world)
	failed string // the step that fails, if any
	text   string // expected substring of a step's finding
}

func (s scenario) verify(t *testing.T, r Result) {
	t.Helper()
	last := r.Steps[len(r.Steps)-1]
	if r.Failed != s.failed || s.failed != "" && (last.Check != s.failed || last.Do == "") {
		t.Errorf("failed step = %q, want %q as the last step and with a fix: %+v", r.Failed, s.failed, r.Steps)
	}
	if !slices.ContainsFunc(r.Steps, func(p Problem) bool { return strings.Contains(p.What, s.text) }) {
		t.Errorf("no step contains %q: %+v", s.text, r.Steps)
	}
}

func TestCheckNodesNamesTheFirstStepThatFails(t *testing.T) {
	lose := func(w *world) { w.probe.Ping.Error = "no response" }
	for name, s := range map[string]scenario{
		"healthy": {func(*world) {}, "", "direct, to 192.0.2.1:5055"},
		"relayed": {func(w *world) {
			w.link.Path, w.probe.Silent = Relayed, []netip.AddrPort{w.link.Endpoint}
		}, "", "relayed; no UDP response from 192.0.2.1:5055"},
		"source down": {func(w *world) { delete(w.statuses, "A") }, "network", "no response"},
		"daemon down": {func(w *world) { delete(w.statuses, "B") }, "", "only the side of a"},
		"off":         {func(w *world) { w.statuses["B"] = &Status{Node: "b", Off: "no TUN"} }, "network", "no TUN"},
		"no address":  {func(w *world) { delete(w.maps["B"].Nodes, "B") }, "network", "b has no address"},
		"missing":     {func(w *world) { delete(w.maps["B"].Nodes, "A") }, "map", "b does not have a"},
		"old key":     {func(w *world) { w.maps["A"].Nodes["B"].Key = nil }, "map", "disagree"},
		"stale":       {func(w *world) { w.statuses["B"].Map = MapStatus{Error: "no leader"} }, "", "no leader"},
		"clash": {
			func(w *world) { w.statuses["B"].Rules.Clashes = prefixes("10.213.0.0/25") }, "addresses", "hides 10.213.0.0/24",
		},
		"other clash": {func(w *world) { w.statuses["B"].Rules.Clashes = prefixes("10.213.9.0/24") }, "", "no local"},
		"rules":       {func(w *world) { w.statuses["A"].Rules.Error = "no nftables" }, "rules", "no nftables"},
		"firewall":    {func(w *world) { w.statuses["B"].Rules.Firewall = []string{"ip filter X"} }, "", "ip filter X"},
		"no process":  {func(w *world) { lose(w); w.statuses["B"].Tunnel.Running = false }, "tunnel", "b: muster-net"},
		"no path":     {func(w *world) { lose(w); w.link = Link{Path: Unreachable} }, "path", "neither"},
		"no session":  {func(w *world) { lose(w); w.link = Link{Path: Direct} }, "handshake", "does not complete"},
		"lost":        {lose, "packet", "ping to 10.213.1.1: no response"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			s.damage(w)
			s.verify(t, CheckNodes(t.Context(), w, nodeA, nodeB))
		})
	}
}

func TestCheckServiceNamesTheFirstStepThatFails(t *testing.T) {
	refuse := func(w *world) {
		w.probe.Backends = []Connection{{Task: "db.1", Node: "B", NodeName: "b", Error: "refused"}}
	}
	allow := func(id string) func(*world) { return func(w *world) { w.db().AllowFrom = []string{id} } }
	for name, s := range map[string]scenario{
		"healthy":    {func(*world) {}, "", "10.214.0.66:80 accepted"},
		"unknown":    {func(w *world) { clear(w.maps["A"].Services) }, "name", "not in the map"},
		"hidden VIP": {func(w *world) { w.statuses["A"].Rules.Clashes = prefixes("10.214.0.0/24") }, "addresses", "hides"},
		"no DNS":     {func(w *world) { w.probe.Lookup.Error = "no response" }, "name", "does not resolve"},
		"unready":    {func(w *world) { w.db().Backends[0].State = netmap.Unready }, "backends", "0 of 1"},
		"no port":    {func(w *world) { w.db().Backends[0].Ports = nil }, "", "declares no TCP port"},
		"outside":    {func(w *world) { delete(w.maps["A"].Nodes, "B") }, "", "1 of them outside"},
		"outside without a port": {
			func(w *world) { delete(w.maps["A"].Nodes, "B"); w.db().Backends[0].Ports = nil }, "backends", "no host port",
		},
		"group":         {allow("/shop"), "", "not tried: allowFrom"},
		"everyone":      {allow("/"), "", "/shop/web on a may connect"},
		"similar name":  {allow("/shop/we"), "allowFrom", "admits only /shop/we"},
		"not listening": {refuse, "connect", "task db.1"},
		"tunnel first":  {func(w *world) { refuse(w); w.statuses["B"].Tunnel.Running = false }, "tunnel", "muster-net"},
		"VIP":           {func(w *world) { w.probe.VIP.Error = "refused" }, "connect", "but the virtual IP"},
		"client in the host's network": {func(w *world) {
			allow("/shop/web")(w)
			w.maps["A"].Services["web.shop.muster"].Backends[0].Address = w.maps["A"].Local().Address()
		}, "", "accepted a TCP connection"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			s.damage(w)
			s.verify(t, CheckService(t.Context(), w, ServiceCheck{From: nodeA, Service: "db.shop.muster"}))
		})
	}
}

func TestStatusSelectsPeers(t *testing.T) {
	for _, c := range []struct {
		path  Path
		peers string
		want  int
	}{{Idle, ActivePeers, 0}, {Idle, AllPeers, 1}, {Idle, "B", 1}, {Relayed, ActivePeers, 1}, {Relayed, NoPeers, 0}} {
		w := newWorld()
		w.link.Path = c.path
		s, _ := w.Status(t.Context(), nodeA, c.peers)
		if len(s.Peers) != c.want || (len(s.Problems) == 1) != (c.path == Relayed) {
			t.Errorf("%+v: peers = %+v, problems = %+v", c, s.Peers, s.Problems)
		}
	}
}

func TestIngressProblemsAndMetrics(t *testing.T) {
	now := time.Now()
	s := Status{Map: MapStatus{Current: true}, Ingress: &ingress.Status{
		Problems: []string{"ACME failed"},
		Certificates: []certs.HostStatus{
			{Host: "soon", Source: "file", Expires: now.Add(time.Hour)}, {Host: "without"},
			{Host: "later", Source: "acme", Expires: now.AddDate(0, 1, 0)},
		},
	}}
	s.Populate(&netmap.Map{}, nil, NoPeers)
	var got []string
	for _, p := range s.Problems {
		got = append(got, p.What)
	}
	want := []string{"the proxy is not running", "certificates have expired or are about to: soon", "ACME failed"}
	if !slices.Equal(got, want) {
		t.Errorf("problems = %q, want %q", got, want)
	}
	metrics := s.Metrics(now)
	for name, want := range map[string]float64{
		"enabled": 1, "running": 0, "problems": 1, "certificates_expiring": 1, "certificate_remaining_secs": 3600,
	} {
		if got, found := metrics["ingress/"+name]; !found || got != want {
			t.Errorf("ingress/%s = %v, want %v", name, got, want)
		}
	}
}

func TestSuppliedIngressCertificateIsReportedTwoWeeksAhead(t *testing.T) {
	now := time.Now()
	day := func(n int) time.Time { return now.AddDate(0, 0, n) }
	s := Status{Ingress: &ingress.Status{Certificates: []certs.HostStatus{
		{Host: "soon", Source: "file", ValidFrom: day(-77), Expires: day(13)},
		{Host: "later", Source: "file", ValidFrom: day(-75), Expires: day(15)},
		{Host: "short-lived", Source: "file", ValidFrom: day(-1), Expires: day(5)},
		{Host: "renewed by muster", Source: "acme", ValidFrom: day(-32), Expires: day(13)},
	}}}
	if got := s.expiringHosts(now); !slices.Equal(got, []string{"soon"}) {
		t.Errorf("got %q", got)
	}
}

func TestShortLivedIngressCertificateIsReportedOnlyIfRenewalIsLate(t *testing.T) {
	now := time.Now()
	hour := func(n time.Duration) time.Time { return now.Add(n * time.Hour) }
	s := Status{Ingress: &ingress.Status{Certificates: []certs.HostStatus{
		{Host: "new", Source: "acme", ValidFrom: now, Expires: hour(24)},
		{Host: "due", Source: "acme", ValidFrom: hour(-17), Expires: hour(7)},
		{Host: "supplied", Source: "file", ValidFrom: hour(-12), Expires: hour(12)},
		{Host: "late", Source: "acme", ValidFrom: hour(-19), Expires: hour(5)},
		{Host: "expired", Source: "acme", ValidFrom: hour(-25), Expires: hour(-1)},
	}}}
	if got := s.expiringHosts(now); !slices.Equal(got, []string{"late", "expired"}) {
		t.Errorf("got %q", got)
	}
}

func TestCertificateProblemsAreListedByHost(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	s := Status{Ingress: &ingress.Status{Certificates: []certs.HostStatus{
		{Host: "soon", Source: "secret", Expires: now.AddDate(0, 0, 13)},
		{Host: "later", Source: "secret", Expires: now.AddDate(0, 0, 15)},
		{Host: "without", Problem: errors.New("no certificate")},
	}}}
	want := map[string]string{
		"soon": "the certificate for soon is valid until 2030-01-14T00:00:00Z", "without": "no certificate",
	}
	if got := s.CertificateProblems(now); !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestParseService(t *testing.T) {
	for text, want := range map[string]string{
		"/shop/db": "db.shop.muster", "shop/db:80": "db.shop.muster", "DB.shop.muster.": "db.shop.muster",
		"db.shop": "db.shop.muster", "/a.muster": "a.muster.muster", "192.0.2.1:80": "192.0.2.1",
		"a.b.l4lb.thisdcos.directory": "a.b.l4lb.thisdcos.directory",
		"":                            "", "/": "", ":80": "", "db:": "", "db:0": "", "db:65536": "", "db:http": "",
	} {
		name, port, err := ParseService(text)
		if name != want || (err != nil) != (want == "") || (port == 80) != (want != "" && strings.HasSuffix(text, ":80")) {
			t.Errorf("ParseService(%q) = %q, %d, %v; want %q", text, name, port, err, want)
		}
	}
}

func TestProberAcceptsOnlyTargetsInTheMap(t *testing.T) {
	for _, text := range []string{
		"", "peer=B&service=db.shop.muster", "peer=C", "service=192.0.2.1", "service=db.shop.muster&port=x",
	} {
		query, _ := url.ParseQuery(text)
		if _, err := NewProber(newMap("A"), netip.AddrPort{}, query); err == nil {
			t.Errorf("NewProber accepted %q", text)
		}
	}
}

func TestProberSendsRealPackets(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	listener, err := net.Listen("tcp", "127.0.1.2:8080")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	m := newMap("A")
	m.Nodes["B"].Blocks = prefixes("127.0.1.0/24")
	db := m.Services["db.shop.muster"]
	db.VIP, db.Backends[0].Address = netip.MustParseAddr("127.0.2.1"), netip.MustParseAddr("127.0.1.2")
	run := func(query url.Values) Probe {
		p, err := NewProber(m, netip.AddrPort{}, query)
		if err != nil {
			t.Fatal(err)
		}
		return p.Run(t.Context())
	}
	if p := run(url.Values{"peer": {"B"}}); p.Ping.Error != "" {
		t.Errorf("ping: %s", p.Ping.Error)
	}
	p := run(url.Values{"service": {db.Name}, "port": {"80"}})
	if len(p.Backends) != 1 || p.Backends[0].Error != "" || p.VIP.Error != "connection refused" || p.Lookup.Error == "" {
		t.Errorf("backends = %+v, VIP = %+v, lookup = %+v; want only the backend to respond", p.Backends, p.VIP, p.Lookup)
	}
}

func TestMapProblemShowsDialErrorOnOneLine(t *testing.T) {
	var s Status
	s.Map.Error = "all dials failed\n  * [/ip4/203.0.113.10/tcp/5055] i/o timeout"
	const text = "the network map is not being updated: all dials failed * [/ip4/203.0.113.10/tcp/5055] i/o timeout"
	if got, want := s.mapProblems(), (Problem{checkMap, Warning, text, fixMap}); len(got) != 1 || got[0] != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
