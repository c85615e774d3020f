package nameserver

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/subset"
)

// partialHandler returns a handler that starts with the smallest part of a map.
func partialHandler(t *testing.T, whole *netmap.Map) *handler {
	entries, err := replica.Diff(&netmap.Map{}, whole)
	x, h := subset.NewIndex(whole, new(replica.Table).WithChanges(entries), nil), exampleHandler(t.TempDir(), nil, exampleRecords(1))
	part := &netmap.Map{Scope: &netmap.Scope{}}
	h.sources.currentMap = func() *netmap.Map { return part }
	h.sources.fetch = func(_ context.Context, keys ...netmap.Key) (err error) {
		s, _ := x.Select(whole.Self, append(keys, part.Scope.Keys...))
		part, err = replica.Apply(&netmap.Map{Self: whole.Self}, s.Entries())
		return err
	}
	if err := errors.Join(err, h.sources.fetch(t.Context())); err != nil {
		t.Fatal(err)
	}
	return h
}

// largerMap adds a local task, aliases, and a large service for other sites to exampleMap.
func largerMap() *netmap.Map {
	m := exampleMap()
	m.Services["db.shop.muster"].Aliases, m.Services["idle.muster"].Aliases = []string{"sql"}, []string{"lazy"}
	m.Services["pos.till.muster"] = &netmap.Service{
		Name: "pos.till.muster", ID: "/till/pos", VIP: ip("10.214.1.1"), Backends: []netmap.Backend{{Task: "pos", Node: "self"}},
	}
	large := &netmap.Service{Name: "large.muster", ID: "/large", VIP: ip("10.214.1.2")}
	for i := range 100 {
		id, at := netmap.NodeID(fmt.Sprint("n", 100+i)), ip(fmt.Sprintf("10.213.%d.5", 100+i))
		m.Nodes[id] = &netmap.Node{Site: "hq", Blocks: []netip.Prefix{netmap.BlockOf(at)}}
		large.Backends = append(large.Backends, netmap.Backend{
			Task: string(id), Node: id, Index: &i, Own: true, Address: at, State: netmap.Ready, Locality: netmap.SiteLocal,
		})
	}
	m.Services[large.Name] = large
	return m
}

func TestPartialMapAnswersAsTheWholeMap(t *testing.T) {
	m := largerMap()
	whole := exampleHandler(t.TempDir(), m, exampleRecords(1))
	names := strings.Fields(`muster shop.muster idle.shop.muster org.muster missing.muster db.till.muster lazy.muster
		sql.shop.muster 77.large.muster 1.8.213.10.in-addr.arpa 1.4.213.10.in-addr.arpa 7.4.213.10.in-addr.arpa example.org
		printer.lan missing.lan driver.spark.mesos web-shop.marathon.mesos large.marathon.mesos`)
	for name := range m.Services {
		names = append(names, name, "0."+name, "2."+name)
	}
	for _, n := range exampleMap().Nodes {
		names = append(names, n.Hostname, n.Hostname+".muster")
	}
	for _, name := range names {
		q := question(name+".", dns.TypeA).SetEdns0(maxQuerySize, false)
		if strings.HasSuffix(name, ".arpa") {
			q.Question[0].Qtype = dns.TypePTR
		}
		if got, want := summary(partialHandler(t, m).reply(localTask, q)), summary(whole.reply(localTask, q)); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

// A voter that has never been queried for a task has no records when the leader is lost, but it has the whole map.
func TestPartialMapResolvesInstancesWithoutALeader(t *testing.T) {
	m := largerMap()
	m.Nodes["n177"].Machine = ip("10.0.0.177")
	h, records := partialHandler(t, m), &fakeRecords{}
	records.leaderless.Store(true)
	h.sources.mesos.live = records
	expectAnswers(t, h, localTask, map[string]string{
		"A 0.web-shop.marathon.mesos": "10.213.2.1", "A 77.large.marathon.mesos": "10.213.177.5",
	})
}

func TestOfflinePartialMapDeniesOnlyWhatItKnowsToBeAbsent(t *testing.T) {
	m := largerMap()
	db := m.Services["db.shop.muster"]
	db.Backends = db.Backends[1:3] // only those at this site
	h := partialHandler(t, m)
	used := map[string]string{"A idle.muster": "10.214.0.3", "A printer.muster": "NXDOMAIN"}
	expectAnswers(t, h, localTask, used)
	h.sources.fetch = func(context.Context, ...netmap.Key) error { return errors.New("offline") }
	expectAnswers(t, h, localTask, used)
	expectAnswers(t, h, localTask, map[string]string{
		"A db.shop.muster": "10.214.0.1", "A sql.shop.muster": "10.214.0.1", "A 1.db.shop.muster": "192.168.1.11",
		"A till2": "192.168.1.11", "A till2.muster": "192.168.1.11", "A printer.lan": "192.168.1.200",
		"A db.till.muster": "NXDOMAIN", "A missing.example.com": "NXDOMAIN",

		"A web.shop.muster": "SERVFAIL", "A missing.muster": "SERVFAIL", "A nas.lan": "SERVFAIL",
		"PTR 1.4.213.10.in-addr.arpa": "SERVFAIL", "A web.marathon.l4lb.thisdcos.directory": "SERVFAIL",
		"A driver.spark.mesos": "SERVFAIL", // its machine address belongs to another machine at this site
	})
}

// A Kubernetes pod tries these names before the real one, and musl stops at SERVFAIL.
func TestPartialMapDeniesFullNamesInSearchDomainsWithoutAFetch(t *testing.T) {
	m := largerMap()
	m.Nodes["n100"].Hostname = "n100.ec2.internal"
	h := partialHandler(t, m)
	h.sources.fetch = func(context.Context, ...netmap.Key) error { return errors.New("offline") }
	for name := range strings.FieldsSeq(`api.example.com.muster printer.lan.muster db.shop.muster.muster example.de.muster
		0.pool.example.net.muster api.example.com.till.muster api.pay.example.com.ec2.internal`) {
		expectAnswers(t, h, localTask, map[string]string{"A " + name: "NXDOMAIN"})
	}
	h.sources.currentMap().Scope.TLDs = nil // as from an earlier leader
	expectAnswers(t, h, localTask, map[string]string{"A api.example.com.muster": "SERVFAIL"})
}

func TestPartialMapResolvesNamesThatResembleTopLevelDomains(t *testing.T) {
	m := largerMap()
	for i, id := range []string{"/dev/web", "/de/berlin/web", "/till/io/web", "/mq"} {
		name := netmap.ServiceName(id)
		m.Services[name] = &netmap.Service{Name: name, ID: id, VIP: ip(fmt.Sprint("10.214.2.", i+1))}
	}
	mq := m.Services["mq.muster"]
	mq.Aliases, mq.Backends = []string{"mq.example.com"}, m.Services["large.muster"].Backends[:1]
	for name, want := range map[string]string{
		"web.dev": "10.214.2.1", "web.berlin.de": "10.214.2.2", "web.io.till": "10.214.2.3",
		"mq": "10.214.2.4", "mq.example.com": "10.214.2.4", "0.mq": "10.213.100.5",
	} {
		expectAnswers(t, partialHandler(t, m), localTask, map[string]string{"A " + name + ".muster": want})
	}
}

func TestOutsiderCausesNoRequest(t *testing.T) {
	for from, want := range map[client]bool{localTask: true, lanClient: false} {
		h, fetched := partialHandler(t, largerMap()), false
		h.sources.fetch = func(context.Context, ...netmap.Key) error { fetched = true; return nil }
		if h.reply(from, question("0.web-shop.marathon.mesos.", dns.TypeA)); fetched != want {
			t.Errorf("%+v caused a request: %v, want %v", from, fetched, want)
		}
	}
}
