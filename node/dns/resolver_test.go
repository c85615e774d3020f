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
)

// fakeVoters serves entries from a voter's book, through their wire format.
type fakeVoters struct {
	self      Client
	book      atomic.Pointer[Book] // nil if this node is a voter
	down, old atomic.Bool
	requests  atomic.Int32
}

func (v *fakeVoters) BuildsRecords() bool { return v.book.Load() == nil }
func (v *fakeVoters) Self() Client        { return v.self }

func (v *fakeVoters) Lookup(ctx context.Context, name string, c Client) (received Entry, err error) {
	v.requests.Add(1)
	if v.old.Load() {
		return Entry{}, errors.ErrUnsupported
	}
	if v.down.Load() {
		<-ctx.Done()
		return Entry{}, ctx.Err()
	}
	e, err := v.book.Load().Lookup(ctx, name, c)
	if err != nil {
		return Entry{}, err
	}
	text, err := json.Marshal(e)
	return received, errors.Join(err, json.Unmarshal(text, &received))
}

func runResolver(t *testing.T, source Source, voters Voters) *Resolver {
	r := NewResolver(NewBook(source), voters)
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
		got = summary(e.answer(question(name+".", dns.TypeA)))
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
			slices.Collect(maps.Keys(own.ancestors)), []string{"missing." + Zone})
		for _, name := range names {
			q := question(name, dns.TypeANY)
			e, err := w.Lookup(t.Context(), name)
			got, want := e.answer(q), recordSets{own}.entry(name, own.local).answer(q)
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
		w.expect("web.marathon.mesos", "10.0.0.1", warmWait)
		time.Sleep(24 * time.Hour)
		w.expect("web.marathon.mesos", "10.0.0.1", 0)
		w.expect("sick.marathon.mesos", "error", refreshTimeout)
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

func TestNewNameResolvesBeforeRecordsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWorker(t)
		w.expect("new.marathon.mesos", "NXDOMAIN", 0)
		w.voterSource.cluster = clusterOf(t, framework("f", "marathon", ""), task("new", "new", 2, "RUNNING", ""))
		time.Sleep(missFreshFor)
		w.expect("new.marathon.mesos", "10.0.0.2", 0)
	})
}

func TestWorkerBuildsRecordsIfVotersAreOlder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWorker(t)
		w.voters.old.Store(true)
		w.expect("far.marathon.mesos", "172.30.0.3", 0)
	})
}

func TestMissingNamesDoNotEvictExistingOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWorker(t)
		w.expect("web.marathon.mesos", "10.0.0.1", 0)
		time.Sleep(time.Minute)
		for i := range maxCachedNames + 1 {
			w.expect(fmt.Sprint(i, ".mesos"), "NXDOMAIN", 0)
		}
		if len(w.names) > maxCachedNames || w.names["web.marathon.mesos."] == nil {
			t.Errorf("the cache has %d names and the entry %v for web.marathon.mesos, want at most %d names and a "+
				"non-nil entry", len(w.names), w.names["web.marathon.mesos."], maxCachedNames)
		}
	})
}
