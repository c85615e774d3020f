package dns

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"google.golang.org/protobuf/proto"

	"muster/node/network/dns/record"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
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

func TestIndexReadsOnlyChangedRuns(t *testing.T) {
	events := []string{framework("f", "marathon", "")}
	for i := range 1000 {
		events = append(events, task(fmt.Sprint(i), fmt.Sprint("web", i/100), 1, "RUNNING", ""))
	}
	c := clusterOf(t, events...)
	before := newIndex(c, nil)
	c.View = c.View.Clone()
	c.View.Apply(view.TaskEvent(proto.CloneOf(c.View.Task("f", "0")), nil, false))
	after, read := newIndex(c, before), 0
	for first, run := range after.runs {
		if before.runs[first] != run {
			read++
		}
	}
	if read != 1 || after.base != before.base {
		t.Errorf("read %d of %d runs, and rebuilt the machines' records: %v; want one run and no machines",
			read, len(after.runs), after.base != before.base)
	}
}

func TestUpdatedIndexAgreesWithBuild(t *testing.T) {
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		randomTask := func() *mesos.Task {
			id, name := fmt.Sprint(r.IntN(200)), fmt.Sprint("web", r.IntN(20))
			labels := fmt.Sprintf(`labels { labels { key: "MUSTER_INSTANCE" value: "%d" }
				labels { key: %q value: "%d" } }`,
				r.IntN(3), []string{"other", generation.Label}[r.IntN(2)], 1+r.IntN(3))
			more := []string{"", discovered(fmt.Sprint("db", r.IntN(5), ".shop"))}[r.IntN(2)] + labels
			state := []string{"RUNNING", "RUNNING", "KILLING", "FAILED"}[r.IntN(4)]
			return viewOf(t, task(id, name, 1+r.IntN(2), state, more)).Task("f", id)
		}
		c := clusterOf(t, framework("f", "marathon", ""))
		machines, names := c.Machines, map[string]bool{}
		var zone *index
		for step := range 60 {
			c.View = c.View.Clone()
			switch r.IntN(8) {
			case 0:
				alive := r.IntN(len(machines) + 1)
				c.Machines = machines[:alive]
				c.Down = machines[alive : alive+r.IntN(len(machines)-alive+1)]
			case 1:
				c.AwaitedTasks = []*mesos.Task{randomTask()}[:r.IntN(2)]
			default:
				for range 1 + r.IntN(8) {
					c.View.Apply(view.TaskEvent(randomTask(), nil, r.IntN(5) == 0))
				}
			}

			zone = newIndex(c, zone)
			whole := Build(c)
			for name := range whole.hosts {
				names[name] = true
			}
			for name := range names {
				got, want := zone.entry(name, Client{}), recordSets{whole}.entry(name, Client{})
				if got.Exists != want.Exists || !slices.Equal(got.Addresses, want.Addresses) {
					t.Fatalf("seed %d, step %d: %s resolves to %+v, want %+v", seed, step, name, got, want)
				}
			}
		}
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
	b.ReportAllocs()
	for b.Loop() {
		c.View = c.View.Clone()
		c.View.Apply(view.TaskEvent(proto.CloneOf(c.View.Task("f", "0")), nil, false))
		zone = newIndex(c, zone)
		if e := zone.entry("web0-shop0.marathon."+record.Zone, Client{}); len(e.Addresses) != 100 {
			b.Fatalf("got %d addresses", len(e.Addresses))
		}
	}
}
