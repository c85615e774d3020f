package nameserver

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"muster/node/netmap"
	"muster/node/network/dns/record"
)

// exampleMap returns a network map as seen by the node "self". The node "near" is at the same site. The node "far" is
// at another site that uses the same private address range. The remaining nodes have unusual host names.
func exampleMap() *netmap.Map {
	m := &netmap.Map{Self: "self", Nodes: map[netmap.NodeID]*netmap.Node{}, Services: map[string]*netmap.Service{}}
	m.Ranges.Tasks = []netip.Prefix{netip.MustParsePrefix("10.213.0.0/16")}
	for i, n := range [][4]string{
		{"self", "till1", "192.168.1.10", "shop"}, {"near", "till2", "192.168.1.11", "shop"},
		{"far", "Till3", "192.168.1.10", "other"}, {"cloud", "www.example.org", "203.0.113.5", "cloud"},
		{"split", "split.example.org", "10.0.0.5", "hq"}, {"unlisted", "unlisted.example.org", "10.0.0.6", "hq"},
		{"lan", "nas.lan", "10.0.0.7", "hq"}, {"pi1", "pi", "10.0.0.8", "hq"}, {"pi2", "pi", "10.0.0.9", "hq"},
		{"unnamed", "localhost", "10.0.0.10", "hq"}, {"tld", "dev", "10.0.0.11", "hq"},
	} {
		m.Nodes[netmap.NodeID(n[0])] = &netmap.Node{
			Hostname: n[1], Machine: ip(n[2]), Site: n[3], Agent: fmt.Sprint("x-S", i),
			Blocks: []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("10.213.%d.0/24", i))},
		}
	}
	backend := func(index int, node netmap.NodeID, state netmap.State, address string, own bool) netmap.Backend {
		return netmap.Backend{
			Task: fmt.Sprint(node, index), Node: node, Index: &index, State: state, Address: ip(address), Own: own,
		}
	}
	mapped := backend(0, "far", netmap.Ready, "10.213.2.9", true)
	mapped.Ports = []netmap.Port{{Name: "http", Protocol: "tcp", Virtual: 80, Target: 80, Host: 31000}}
	for i, s := range []*netmap.Service{
		{Name: "db.shop.muster", ID: "/shop/db", Backends: []netmap.Backend{
			backend(0, "far", netmap.Ready, "10.213.2.7", true),
			backend(0, "near", netmap.Draining, "10.213.1.7", true),
			backend(1, "near", netmap.Ready, "10.213.1.1", false),
			backend(2, "far", netmap.Unready, "10.213.2.1", false),
			backend(3, "old", netmap.Ready, "10.0.0.99", false),
			backend(4, "far", netmap.Ready, "172.20.0.4", false),
		}},
		{Name: "web.shop.muster", ID: "/shop/web", Backends: []netmap.Backend{mapped}},
		{Name: "idle.muster", ID: "/idle"},
		{Name: "web.marathon.l4lb.thisdcos.directory"},
		{Name: "a.idle.shop.muster", ID: "/shop/idle/a"},
		{Name: "example.org.muster", ID: "/org/example"},
	} {
		s.VIP, m.Services[s.Name] = ip(fmt.Sprint("10.214.0.", i+1)), s
	}
	return m
}

// upstream returns the response of a simulated public name server.
func upstream(q *dns.Msg) *dns.Msg {
	at, known := map[string]string{
		"example.org.": "203.0.113.1", "www.example.org.": "203.0.113.80", "split.example.org.": "10.0.0.5",
		"dev.": "203.0.113.2", "printer.lan.": "192.168.1.200", "shop.lan.": "192.168.1.201",
	}[strings.ToLower(q.Question[0].Name)]
	if !known {
		return failure(q, dns.RcodeNameError)
	}
	e := hostEntry(at)
	e.Pointer = "upstream."
	return e.Answer(q, "org.")
}

// client is a fake dns.ResponseWriter that provides only the local and remote addresses.
type client struct {
	dns.ResponseWriter
	from, to string
}

func (c client) RemoteAddr() net.Addr { return &net.UDPAddr{IP: net.ParseIP(c.from)} }
func (c client) LocalAddr() net.Addr  { return &net.UDPAddr{IP: net.ParseIP(c.to)} }

var (
	localTask = client{from: "127.0.0.1", to: "192.168.1.10"}
	lanClient = client{from: "192.168.1.50", to: "192.168.1.10"}
)

// exampleHandler returns the handler of a node that serves DNS on its LAN address.
func exampleHandler(dir string, m *netmap.Map, records Records) *handler {
	h := newHandler(dir, discard)
	h.sources = sources{
		Primary: ip("192.168.1.10"), currentMap: func() *netmap.Map { return m },
		mesos: &mesosZone{live: records, saved: newSavedRecords(dir, records.Snapshot, discard)},
	}
	h.forwarder.servers = func() []netip.Addr { return []netip.Addr{ip("192.168.1.1")} }
	h.forwarder.exchange = func(_ string, q *dns.Msg, _ netip.Addr) (*dns.Msg, error) { return upstream(q), nil }
	return h
}

// expectAnswers sends queries such as "A db.shop.muster", or "A+EDNS db.shop.muster".
func expectAnswers(t *testing.T, h *handler, from client, want map[string]string) {
	t.Helper()
	for query, answer := range want {
		kind, name, _ := strings.Cut(query, " ")
		kind, edns := strings.CutSuffix(kind, "+EDNS")
		q := question(name+".", dns.StringToType[kind])
		if edns {
			q.SetEdns0(maxQuerySize, false)
		}
		m := h.reply(from, q)
		if _, err := m.Pack(); err != nil || summary(m) != answer {
			t.Errorf("%s from %s: got %q, %v; want %q", query, from.from, summary(m), err, answer)
		}
	}
}

func TestNamesFromTheMap(t *testing.T) {
	h := exampleHandler(t.TempDir(), exampleMap(), exampleRecords(1))
	expectAnswers(t, h, localTask, map[string]string{
		"A DB.shop.Muster":                         "10.214.0.1",
		"AAAA db.shop.muster":                      "",
		"A idle.muster":                            "10.214.0.3",
		"A web.marathon.l4lb.thisdcos.directory":   "10.214.0.4",
		"A other.marathon.l4lb.thisdcos.directory": "NXDOMAIN",
		"A+EDNS marathon.l4lb.thisdcos.directory":  "",
		"A 0.db.shop.muster":                       "10.213.2.7", // omits the draining task with the same index
		"A 1.db.shop.muster":                       "192.168.1.11",
		"A 2.db.shop.muster":                       "10.213.2.1",
		"A 3.db.shop.muster":                       "10.0.0.99",  // on a node outside the network
		"A 4.db.shop.muster":                       "172.20.0.4", // in a CNI network
		"A 5.db.shop.muster":                       "NXDOMAIN",
		"A 00.db.shop.muster":                      "NXDOMAIN",
		"A 0.web.shop.muster":                      "10.213.2.9",
		"A+EDNS shop.muster":                       "",
		"NS shop.muster":                           "",
		"A shop.muster":                            "NXDOMAIN", // NXDOMAIN makes musl try the next search domain
		"NS muster":                                "ns1.mesos.",
		"AXFR muster":                              "REFUSED",
		"PTR 1.2.213.10.in-addr.arpa":              "till3.",
		"PTR 7.2.213.10.in-addr.arpa":              "NXDOMAIN",
	})
	m := h.reply(localTask, question("missing.muster.", dns.TypeA))
	if soa := m.Ns[0].(*dns.SOA); !m.Authoritative || soa.Hdr.Name != "muster." || soa.Hdr.Ttl != 1 || soa.Minttl != 1 {
		t.Errorf("got %v, want an authoritative denial that is cached for one second", m)
	}
	for _, c := range []client{{from: "10.213.0.7", to: "10.213.0.1"}, {from: "172.30.0.2", to: "172.30.0.1"},
		{from: "192.168.1.10", to: "192.168.1.10"}} {
		expectAnswers(t, h, c, map[string]string{
			"A db.shop.muster": "10.214.0.1", "A driver.spark.mesos": "10.213.2.1",
		})
	}
	expectAnswers(t, h, lanClient, map[string]string{
		"A db.shop.muster": "NXDOMAIN", "A till3": "NXDOMAIN", "A driver.spark.mesos": "192.168.1.10",
	})
}

func TestHostNamesDoNotShadowPublicNames(t *testing.T) {
	expectAnswers(t, exampleHandler(t.TempDir(), exampleMap(), exampleRecords(1)), localTask, map[string]string{
		"A till1":                   "192.168.1.10",
		"A till2":                   "192.168.1.11",
		"A till3":                   "10.213.2.1",
		"A till3.muster":            "10.213.2.1",
		"AAAA till3":                "",
		"A nas.lan":                 "10.213.6.1",
		"A www.example.org":         "203.0.113.80",
		"A split.example.org":       "10.213.4.1", // the upstream's private address is unreachable from this site
		"A unlisted.example.org":    "10.213.5.1",
		"AAAA unlisted.example.org": "",
		"A pi":                      "NXDOMAIN", // ambiguous
		"A localhost":               "NXDOMAIN",
		"PTR dev":                   "upstream.",
		"A example.org":             "203.0.113.1",
	})
}

func TestNodeWithoutABlockAnswersAsWithoutTheNetwork(t *testing.T) {
	m := exampleMap()
	delete(m.Nodes, m.Self)
	expectAnswers(t, exampleHandler(t.TempDir(), m, exampleRecords(1)), localTask, map[string]string{
		"A db.shop.muster": "NXDOMAIN", "A till3": "NXDOMAIN", "A driver.spark.mesos": "192.168.1.10",
	})
}

func TestServicesResolveFromTheMapWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := exampleRecords(1)
		records.leaderless.Store(true)
		h, began := exampleHandler(t.TempDir(), exampleMap(), records), time.Now()
		target := "web-shop-" + record.Hash("far0") + "-s2.marathon.mesos"
		expectAnswers(t, h, localTask, map[string]string{
			"A db-shop.marathon.mesos":                "10.0.0.99, 10.213.2.7, 172.20.0.4, 192.168.1.11",
			"A 2.db.shop.marathon.mesos":              "10.213.2.1",
			"A web.shop.marathon.mesos":               "10.213.2.1", // the machine, because the task has a host port
			"A web-shop.marathon.slave.mesos":         "10.213.2.1",
			"SRV _web-shop._tcp.marathon.mesos":       "0 1 31000 " + target + ".",
			"SRV _http._web-shop._tcp.marathon.mesos": "0 1 31000 " + target + ".",
			"A " + target:                             "10.213.2.1",
			"A idle.marathon.mesos":                   "NXDOMAIN",
		})
		expectAnswers(t, h, lanClient, map[string]string{"A 0.db-shop.marathon.mesos": "192.168.1.10"})
		if waited := time.Since(began); waited != 0 {
			t.Errorf("the queries waited for %v, want immediate responses", waited)
		}
		expectAnswers(t, h, localTask, map[string]string{"A unknown.mesos": "SERVFAIL"})

		records.leaderless.Store(false)
		records.stalls.Store(true)
		began = time.Now()
		expectAnswers(t, h, localTask, map[string]string{"A 0.db-shop.marathon.mesos": "10.213.2.7"})
		if waited := time.Since(began); waited != record.WarmWait {
			t.Errorf("with an unresponsive leader the query waited for %v, want %v", waited, record.WarmWait)
		}
	})
}

// A leader that has just started has no records of the agents that have not re-registered yet.
func TestServicesResolveFromTheMapUntilAgentsReregister(t *testing.T) {
	expectAnswers(t, exampleHandler(t.TempDir(), exampleMap(), &fakeRecords{}), localTask, map[string]string{
		"A web-shop.marathon.mesos":  "10.213.2.1",
		"A 0.db-shop.marathon.mesos": "10.213.2.7",
		"A idle.marathon.mesos":      "NXDOMAIN",
		"A unknown.mesos":            "NXDOMAIN",
	})
}

func TestSavedRecordsSurviveARestart(t *testing.T) {
	for whole, unqueried := range map[bool]string{true: "10.0.0.1", false: "SERVFAIL"} {
		synctest.Test(t, func(t *testing.T) {
			dir, records := t.TempDir(), exampleRecords(1)
			records.whole = whole
			if err := os.WriteFile(filepath.Join(dir, savedFile), []byte(`{"leader.mesos.":{"en`), 0o600); err != nil {
				t.Fatal(err)
			}
			h := exampleHandler(dir, exampleMap(), records)
			stop := background(t, func(ctx context.Context) error {
				h.sources.mesos.saved.run(ctx)
				return nil
			})
			expectAnswers(t, h, localTask, map[string]string{"A driver.spark.mesos": "10.213.2.1"})
			stop()

			time.Sleep(365 * 24 * time.Hour)
			records.leaderless.Store(true)
			h = exampleHandler(dir, exampleMap(), records)
			expectAnswers(t, h, localTask, map[string]string{
				"A driver.spark.mesos": "10.213.2.1", "A leader.mesos": unqueried,
			})

			records.leaderless.Store(false)
			records.recovering.Store(true)
			expectAnswers(t, h, localTask, map[string]string{
				"A driver.spark.mesos": "10.213.2.1", "A 0.db-shop.marathon.mesos": "10.213.2.7", "A x.mesos": "NXDOMAIN",
			})

			// Once the leader reports that the name does not exist, the saved entry must be deleted.
			delete(records.entries, "driver.spark.mesos.")
			records.recovering.Store(false)
			expectAnswers(t, h, localTask, map[string]string{"A driver.spark.mesos": "NXDOMAIN"})
			if err := h.sources.mesos.saved.save(); err != nil {
				t.Fatal(err)
			}
			records.leaderless.Store(true)
			expectAnswers(t, h, localTask, map[string]string{"A driver.spark.mesos": "SERVFAIL"})
		})
	}
}

func FuzzMapAnswersCanBeEncoded(f *testing.F) {
	for _, name := range []string{
		"muster", "0.db.shop.muster", "_._.marathon.mesos", "_a._b._c._d.marathon.mesos", "--.marathon.mesos",
		"1.0.213.10.in-addr.arpa", "::1.in-addr.arpa", `a\.b.muster`, "till3",
	} {
		f.Add(name, dns.TypeANY)
	}
	x := newMapIndex(exampleMap())
	f.Fuzz(func(t *testing.T, name string, kind uint16) {
		q := question(record.Canonical(name), kind)
		packed, err := q.Pack()
		if err != nil || q.Unpack(packed) != nil {
			return
		}
		name = strings.ToLower(q.Question[0].Name)
		e, _ := x.mesosEntry(name)
		m := e.Localize(name, x.Map, netip.AddrPort{}).Answer(q, record.Zone)
		if zone := x.zoneOf(name); zone != "" {
			m = x.entry(q, name, zone).Answer(q, zone)
		}
		if _, err := m.Pack(); err != nil {
			t.Errorf("failed to encode the response for %q: %v", name, err)
		}
	})
}

func TestAliasesResolveInTheGroupOfTheirService(t *testing.T) {
	m := exampleMap()
	m.Services["db.shop.muster"].Aliases = []string{"main_db", "db.local", "web"}
	expectAnswers(t, exampleHandler(t.TempDir(), m, exampleRecords(1)), localTask, map[string]string{
		"A Main_DB.shop.muster":    "10.214.0.1",
		"AAAA main_db.shop.muster": "",
		"A db.local.shop.muster":   "10.214.0.1",
		"A web.shop.muster":        "10.214.0.2", // the service of that name
		"A main_db.muster":         "NXDOMAIN",
	})
}

func TestContainerHostnamesResolve(t *testing.T) {
	x := newMapIndex(exampleMap())
	for name, want := range map[string]string{
		"4f9c21aa-10-213-2-7.muster.": "[10.213.2.7]", "4f9c21aa-192-168-1-1.muster.": "[]",
		"4f9c21aa-10-213-2-700.muster.": "[]", "ip-10-213-2-7.muster.": "[]",
	} {
		if got := fmt.Sprint(x.addresses(name)); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestLocalityRestrictsMesosNamesWithAndWithoutLeader(t *testing.T) {
	m, records := exampleMap(), exampleRecords(1)
	for _, s := range m.Services {
		for n := range s.Backends {
			s.Backends[n].Locality = netmap.SiteLocal
		}
	}
	records.entries["web-shop.marathon.mesos."] = hostEntry("10.1.0.0")
	for _, leaderless := range []bool{false, true} {
		records.leaderless.Store(leaderless)
		expectAnswers(t, exampleHandler(t.TempDir(), m, records), localTask, map[string]string{
			"A db-shop.marathon.mesos":          "192.168.1.11",
			"A web-shop.marathon.mesos":         "NXDOMAIN",
			"SRV _web-shop._tcp.marathon.mesos": "NXDOMAIN",
			"A 0.web.shop.muster":               "10.213.2.9",
		})
	}
}

func TestNodeThatSharesNetworkResolvesServices(t *testing.T) {
	m := exampleMap()
	m.Nodes = map[netmap.NodeID]*netmap.Node{"near": m.Nodes["near"]}
	m.Nodes["near"].Machine = localhost
	s := &Server{cfg: Config{SharesNetwork: true}, handler: exampleHandler(t.TempDir(), m, exampleRecords(1))}
	s.handler.sources.currentMap = nil
	s.SetRecords(exampleRecords(1), func() *netmap.Map { return m })
	expectAnswers(t, s.handler, localTask, map[string]string{
		"A db.shop." + s.ClusterDomain(): "10.214.0.1", "A 1.db.shop.muster": "10.213.1.1", "A example.org": "203.0.113.1",
	})
}
