package dns

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"muster/node/netmap"
	"muster/node/network/dns/record"
)

// fakeVoters simulates the voters. It looks up entries in a real RecordCache and passes them through JSON encoding.
type fakeVoters struct {
	self     Client
	book     atomic.Pointer[RecordCache] // nil if this node is a voter
	down     atomic.Bool
	requests atomic.Int32
}

func (v *fakeVoters) BuildsRecords() bool { return v.book.Load() == nil }
func (v *fakeVoters) Self() Client        { return v.self }

func (v *fakeVoters) Lookup(ctx context.Context, name string, c Client) (received record.Entry, err error) {
	v.requests.Add(1)
	if v.down.Load() {
		<-ctx.Done()
		return record.Entry{}, ctx.Err()
	}
	e, err := v.book.Load().Lookup(ctx, name, c)
	if err != nil {
		return record.Entry{}, err
	}
	text, err := json.Marshal(e)
	return received, errors.Join(err, json.Unmarshal(text, &received))
}

func runResolver(t *testing.T, source Source, voters Voters) *Resolver {
	r := NewResolver(NewRecordCache(source), voters)
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := r.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(wg.Wait)
	return r
}

func runVoter(t *testing.T, c Cluster) *Resolver {
	return runResolver(t, &fakeSource{cluster: c}, &fakeVoters{self: Client{"x-S1", c.NameServer}})
}

// worker is the non-voting node under test. It is the second machine of the example cluster, whose first machine is a
// voter.
type worker struct {
	*Resolver
	t                *testing.T
	voters           *fakeVoters
	own, voterSource *fakeSource
}

func runWorker(t *testing.T) worker {
	c := example(t)
	c.Machines[0].Local, c.Machines[1].Local, c.NameServer = false, true, netip.MustParseAddr("127.0.0.2")
	w := worker{t: t, own: &fakeSource{cluster: c}, voterSource: &fakeSource{cluster: example(t)}}
	w.voters = &fakeVoters{self: Client{"x-S2", c.NameServer}}
	w.voters.book.Store(runBook(t, w.voterSource))
	w.Resolver = runResolver(t, w.own, w.voters)
	return w
}

func (w worker) expect(name, want string, wait time.Duration) {
	w.t.Helper()
	began := time.Now()
	e, err := w.Lookup(w.t.Context(), name)
	got := "error"
	if err == nil {
		got = summary(e.Answer(question(name+".", dns.TypeA), record.Zone))
	}
	if got != want || time.Since(began) != wait {
		w.t.Errorf("lookup of %s returned %s (error %v) after %v, want %s after %v",
			name, got, err, time.Since(began), want, wait)
	}
}

func TestWorkerResolvesEveryNameWithoutBuildingRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWorker(t)
		own := Build(w.own.cluster)
		names := slices.Concat(slices.Collect(maps.Keys(own.hosts)), slices.Collect(maps.Keys(own.services)),
			slices.Collect(maps.Keys(own.ancestors)), []string{"missing." + record.Zone})
		for _, name := range names {
			q := question(name, dns.TypeANY)
			e, err := w.Lookup(t.Context(), name)
			got, want := e.Answer(q, record.Zone), recordSets{own}.entry(name, own.local).Answer(q, record.Zone)
			if err != nil || summary(got) != summary(want) || fmt.Sprint(got.Extra) != fmt.Sprint(want.Extra) {
				t.Errorf("%s: got %v, %v; want %v", name, got, err, want)
			}
		}
		w.expect("near.marathon.mesos", "10.0.0.1", 0) // this task is on the voter's bridge network
		w.expect("far.marathon.mesos", "172.30.0.3", 0)
		w.expect("ns1.mesos", "127.0.0.2", 0)
		if calls, requests := w.own.calls.Load(), int(w.voters.requests.Load()); calls != 0 || requests > len(names) {
			t.Errorf("the worker read the cluster view %d times and sent %d requests for %d names, want no reads "+
				"and at most one request per name", calls, requests, len(names))
		}
	})
}

func TestWorkerKeepsEntriesWithoutVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWorker(t)
		w.expect("web.marathon.mesos", "10.0.0.1", 0)
		w.voters.down.Store(true)
		time.Sleep(freshFor)
		w.expect("web.marathon.mesos", "10.0.0.1", record.WarmWait)
		time.Sleep(24 * time.Hour)
		w.expect("web.marathon.mesos", "10.0.0.1", 0)
		w.expect("sick.marathon.mesos", "error", record.RefreshTimeout)
		w.voters.down.Store(false)
		w.expect("sick.marathon.mesos", "10.0.0.2", 0)
	})
}

func TestWorkerIgnoresOlderRecordsOfIsolatedVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &fakeSource{cluster: clusterOf(t)}
		isolated := runBook(t, source)
		if _, err := isolated.Records(t.Context()); err != nil {
			t.Fatal(err)
		}
		source.noLeader.Store(true)
		time.Sleep(time.Minute)
		w := runWorker(t)
		w.expect("web.marathon.mesos", "10.0.0.1", 0)
		w.voters.book.Store(isolated)
		time.Sleep(time.Minute)
		w.expect("web.marathon.mesos", "10.0.0.1", 0)
	})
}

func TestNamesAreNotDeniedUntilAgentsHaveReregistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWorker(t)
		w.expect("web.marathon.mesos", "10.0.0.1", 0)
		w.voterSource.cluster = clusterOf(t, `recovered_agent { id { value: "x-S1" } hostname: "a" }`)
		time.Sleep(time.Minute)
		w.expect("web.marathon.mesos", "10.0.0.1", 0)
		w.voterSource.cluster = clusterOf(t)
		time.Sleep(time.Minute)
		w.expect("web.marathon.mesos", "NXDOMAIN", 0)
	})
}

func TestNewNameResolvesBeforeRecordsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWorker(t)
		w.expect("new.marathon.mesos", "NXDOMAIN", 0)
		w.voterSource.cluster = clusterOf(t, framework("f", "marathon", ""), task("new", "new", 2, "RUNNING", ""))
		time.Sleep(missFreshFor)
		w.expect("new.marathon.mesos", "10.0.0.2", 0)
	})
}

func TestMissingNamesDoNotEvictExistingOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWorker(t)
		w.expect("web.marathon.mesos", "10.0.0.1", 0)
		time.Sleep(time.Minute)
		for i := range record.MaxCachedNames + 1 {
			w.expect(fmt.Sprint(i, ".mesos"), "NXDOMAIN", 0)
			time.Sleep(time.Microsecond) // gives the names a definite order of use
		}
		w.voters.down.Store(true)
		w.expect("web.marathon.mesos", "10.0.0.1", record.ColdWait)
		w.expect("0.mesos", "error", record.RefreshTimeout) // evicted
	})
}

// twoShops returns the example cluster, modified so that its two machines are at different sites and have the same
// private address. It also returns the matching network map.
func twoShops(t *testing.T) (Cluster, *netmap.Map) {
	c, machine := example(t), netip.MustParseAddr("192.168.1.10")
	c.Machines[0].Address, c.Machines[1].Address = machine, machine
	c.Machines[0].API, c.Machines[1].API = apiAt(machine.String()), apiAt(machine.String())
	c.AwaitedTasks = viewOf(t, framework("f", "marathon", ""),
		task("own", "own", 1, "RUNNING", attached("muster", "10.213.1.7", "")),
		task("both.1", "both", 1, "RUNNING", discovered("both")),
		task("both.2", "both", 2, "RUNNING", discovered("both")),
	).Tasks()
	return c, &netmap.Map{Self: "n2", Nodes: map[netmap.NodeID]*netmap.Node{
		"n1": {Site: "one", Machine: machine, Blocks: []netip.Prefix{netip.MustParsePrefix("10.213.1.0/24")}},
		"n2": {Site: "two", Machine: machine, Blocks: []netip.Prefix{netip.MustParsePrefix("10.213.2.0/24")}},
	}}
}

func TestWorkerLocalizesTheEntriesOfAVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWorker(t)
		var m *netmap.Map
		w.voterSource.cluster, m = twoShops(t)
		lookup := func(name string) (outside, inside record.Entry) {
			e, err := w.Lookup(t.Context(), name)
			if err != nil {
				t.Fatal(err)
			}
			return e, e.Localize(name, m, netip.MustParseAddrPort("192.168.1.11:5050"))
		}
		for name, want := range map[string]string{ // for clients outside the network, and inside it
			"web.marathon":       "[192.168.1.10] [10.213.1.1]",
			"mapped.marathon":    "[192.168.1.10] [10.213.1.1]",
			"own.marathon":       "[192.168.1.10] [10.213.1.7]",
			"own.marathon.slave": "[192.168.1.10] [10.213.1.1]",
			"near.marathon":      "[192.168.1.10] [10.213.1.1]", // task started before its node joined the network
			"far.marathon":       "[172.30.0.3] [172.30.0.3]",   // local task, also started before its node joined
			"both.marathon":      "[192.168.1.10] [10.213.1.1 192.168.1.10]",
			"0.db-shop.marathon": "[192.168.1.10] [10.213.1.1]",
			"api-shop.marathon":  "[192.168.7.7] [192.168.7.7]",
			"leader":             "[192.168.1.10] [192.168.1.11]",
			"spark":              "[10.0.0.9] [10.0.0.9]",
		} {
			outside, inside := lookup(name + ".mesos.")
			if got := fmt.Sprint(outside.Addresses, inside.Addresses); got != want {
				t.Errorf("%s.mesos resolves to %s, want %s", name, got, want)
			}
		}
		outside, inside := lookup("_web._tcp.marathon.mesos.")
		target := inside.Services[0].Host
		if got := fmt.Sprint(outside.Targets[target], inside.Targets[target]); got != "[192.168.1.10] [10.213.1.1]" {
			t.Errorf("the SRV target resolves to %s, want [192.168.1.10] [10.213.1.1]", got)
		}
	})
}

func TestSnapshotCoversOnlySmallClusters(t *testing.T) {
	for tasks, wantAll := range map[int]bool{3: true, maxTasksInSnapshot + 1: false} {
		r := runVoter(t, largeService(t, tasks))
		if r.Snapshot() != nil {
			t.Error("Snapshot() returned entries before the first query, want nil")
		}
		if _, err := r.Lookup(t.Context(), "leader.mesos"); err != nil {
			t.Fatal(err)
		}
		all := r.Snapshot()
		if got := len(all["_http._web-shop._tcp.marathon.mesos."].Services) == tasks; got != wantAll {
			t.Errorf("with %d tasks, Snapshot() has the SRV records: %v, want %v", tasks, got, wantAll)
		}
	}
}
