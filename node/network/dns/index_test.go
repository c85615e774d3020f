package dns

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"google.golang.org/protobuf/proto"

	"muster/node/network/dns/record"
	"muster/offers/view"
)

// FuzzIndexAgreesWithBuild checks that the lazy index and Build return the same records for every name. Some tasks are
// unhealthy. Filtering by health is correct only if all tasks with one name share a bucket, so the test also detects
// wrong bucketing.
func FuzzIndexAgreesWithBuild(f *testing.F) {
	long := strings.Repeat("x", 70)
	for _, names := range [][3]string{
		{"web", "web", "marathon"}, {"a.b", "a.b", "b.a"}, {"a-b", "a.b", "a"}, {"_a_b", "-A.-b-", "slave"},
		{long, long[:30], long}, {"a." + long, "λ.a.λ", "λ"}, {"", "marathon", ""}, {"tcp", "0.mesos", "x.slave"},
	} {
		f.Add(names[0], names[1], names[2])
	}
	f.Fuzz(func(t *testing.T, a, b, domain string) {
		a, b, domain = strings.ToValidUTF8(a, "?"), strings.ToValidUTF8(b, "?"), strings.ToValidUTF8(domain, "?")
		const ports = `resources { name: "ports" type: RANGES ranges { range { begin: 7 end: 7 } } } `
		c := clusterOf(t, framework("f", domain, ""), framework("g", a, ""),
			task("1", a, 1, "RUNNING", discovered(a)+indexed("0")+ports+checked+status("healthy: false")),
			task("2", b, 2, "RUNNING", indexed("0")+ports),
			task("3", a, 2, "RUNNING", discovered(b)+indexed("1")+attached("muster", "172.30.0.3", "")))
		whole, zone := Build(c), newIndex(c, nil)
		for _, name := range slices.Concat(slices.Collect(maps.Keys(whole.hosts)),
			slices.Collect(maps.Keys(whole.services)), slices.Collect(maps.Keys(whole.ancestors))) {
			for _, client := range []Client{{Agent: "x-S1"}, {Agent: "x-S2"}} {
				q := question(name, dns.TypeANY)
				got := zone.entry(name, client).Answer(q, record.Zone)
				want := recordSets{whole}.entry(name, client).Answer(q, record.Zone)
				if name != record.Zone && (summary(got) != summary(want) || len(got.Extra) != len(want.Extra)) {
					t.Errorf("query for %s from agent %s: the index returned %v, want %v as returned by Build",
						name, client.Agent, got, want)
				}
			}
		}
	})
}

func TestIndexRebuildsOnlyChangedBuckets(t *testing.T) {
	c := example(t)
	var zone *index
	rebuilt := func() (names []string) {
		previous := zone
		zone = newIndex(c, previous)
		for _, name := range []string{"far", "near", "web"} {
			zone.entry(name+".marathon."+record.Zone, Client{})
			if previous == nil || previous.buckets[name].records.Load() != zone.buckets[name].records.Load() {
				names = append(names, name)
			}
		}
		return names
	}
	if rebuilt(); zone.buckets["db"].records.Load() != nil {
		t.Error("expected the records of \"db\" to be built only on a query, but they were built without one")
	}
	c.View = c.View.Clone()
	c.View.Apply(view.TaskEvent(proto.CloneOf(c.View.Task("f", "web.1")), nil, false))
	if got := rebuilt(); !slices.Equal(got, []string{"web"}) {
		t.Errorf("after a task changed, the index rebuilt buckets %v, want [web]", got)
	}
	c.Machines = slices.Clone(c.Machines)
	c.Machines[1].Address = netip.MustParseAddr("10.9.9.9")
	if got := rebuilt(); !slices.Equal(got, []string{"far", "web"}) {
		t.Errorf("after a machine's address changed, the index rebuilt buckets %v, want [far web]", got)
	}
}

// BenchmarkRefresh measures the time to refresh the records after one task has changed and then to resolve that task's
// service. The cluster has 10,000 machines and 1,000 services with 100 instances each.
func BenchmarkRefresh(b *testing.B) {
	events := []string{framework("f", "marathon", "")}
	for i := range 100_000 {
		name := fmt.Sprint("web", i/100, ".shop", i/1000)
		more := discovered(name) + indexed(fmt.Sprint(i%100))
		events = append(events, task(fmt.Sprint(i), name, i%10_000, "RUNNING", more))
	}
	c := Cluster{View: viewOf(b, events...)}
	for i := range 10_000 {
		at := netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
		c.Machines = append(c.Machines, Machine{Agent: fmt.Sprint("x-S", i), Address: at, NeverVotes: i > 2})
	}
	zone := newIndex(c, nil)
	for b.Loop() {
		c.View.Apply(view.TaskEvent(proto.CloneOf(c.View.Task("f", "0")), nil, false))
		zone = newIndex(c, zone)
		if e := zone.entry("web0-shop0.marathon."+record.Zone, Client{}); len(e.Addresses) != 100 {
			b.Fatalf("got %d addresses", len(e.Addresses))
		}
	}
}
