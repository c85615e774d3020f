package dns

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/network/dns/record"
)

type fakeSource struct {
	cluster          Cluster
	noLeader, stalls atomic.Bool
	calls            atomic.Int32
}

func (s *fakeSource) HasLeader() bool { return !s.noLeader.Load() }

func (s *fakeSource) Cluster(ctx context.Context) (Cluster, error) {
	s.calls.Add(1)
	if s.noLeader.Load() || s.stalls.Load() {
		<-ctx.Done()
		return Cluster{}, ctx.Err()
	}
	return s.cluster, nil
}

func runBook(t *testing.T, source Source) *RecordCache {
	t.Helper()
	b := NewRecordCache(source)
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := b.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(wg.Wait)
	return b
}

func TestCacheDoesNotRetainCompletedTasks(t *testing.T) {
	source := &fakeSource{cluster: clusterOf(t, `master { max_completed_tasks_per_framework: 10 }`,
		framework("f", "marathon", ""), task("running", "web", 1, "RUNNING", ""), task("done", "web", 1, "FINISHED", ""),
		`task_removed { framework_id { value: "f" } task_id { value: "done" } completed: true }`)}
	zone, err := runBook(t, source).newerThan(t.Context(), freshFor)
	if err != nil {
		t.Fatal(err)
	}
	if kept := zone.cluster.View; len(kept.CompletedTasks()) != 0 || len(kept.Tasks()) != 1 {
		t.Errorf("the cache has the tasks %v and the completed tasks %v", kept.Tasks(), kept.CompletedTasks())
	}
	if n := len(source.cluster.View.CompletedTasks()); n != 1 {
		t.Errorf("the shared view has %d completed tasks, want 1", n)
	}
}

func TestBookKeepsItsLastRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &fakeSource{cluster: example(t)}
		b := runBook(t, source)
		query := func(situation string, wait time.Duration) snapshot {
			t.Helper()
			began := time.Now()
			r, err := b.newerThan(t.Context(), freshFor)
			if err != nil || time.Since(began) != wait {
				t.Fatalf("%s: the query returned error %v after %v, want records after %v",
					situation, err, time.Since(began), wait)
			}
			return r
		}
		first := query("first query", 0)
		time.Sleep(time.Hour)
		if source.calls.Load() != 1 {
			t.Error("the DNS records were refreshed without a query, want refreshes only on demand")
		}
		last := query("after an idle hour", 0)
		if last == first {
			t.Error("expected fresh DNS records while the leader is reachable, but got the stale ones")
		}

		source.stalls.Store(true)
		time.Sleep(freshFor)
		query("the leader stalls", record.WarmWait)
		query("the refresh is still pending", 0)

		source.noLeader.Store(true)
		time.Sleep(24 * time.Hour)
		if query("a day without a leader", 0) != last {
			t.Error("expected the last known DNS records while there is no leader, but got different ones")
		}

		source.noLeader.Store(false)
		source.stalls.Store(false)
		if query("the leader is back", 0) == last {
			t.Error("expected the DNS records to be refreshed after the leader returned, but got the old ones")
		}
	})
}

func TestWaitingClientDoesNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &fakeSource{}
		source.noLeader.Store(true)
		b := runBook(t, source)
		var wg sync.WaitGroup
		for _, timeout := range []time.Duration{time.Hour, time.Second} {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				began := time.Now()
				if _, err := b.Records(ctx); err == nil || time.Since(began) != min(timeout, record.RefreshTimeout) {
					t.Errorf("with timeout %v, Records() returned %v after %v; want an error after %v",
						timeout, err, time.Since(began), min(timeout, record.RefreshTimeout))
				}
			})
			synctest.Wait()
		}
		wg.Wait()
	})
}

func TestHTTPAPIMatchesMesosDNS(t *testing.T) {
	mux := feature.NewMux(runVoter(t, example(t)).MesosDNSRoutes("1")...)
	get := func(path string) string {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		return strings.TrimSpace(w.Body.String())
	}
	const srv = "_http._api-shop._tcp.marathon.mesos."
	target := "api-shop-" + record.Hash("api.1") + "-s2.marathon.mesos."
	found := `[{"service":"` + srv + `","host":"` + target + `","ip":"192.168.7.7","port":"80"}]`
	for path, want := range map[string]string{
		"/v1/hosts/web.marathon.mesos":     `[{"host":"web.marathon.mesos.","ip":"10.0.0.1"}]`,
		"/v1/hosts/web.*.marathon.mesos":   `[{"host":"web.marathon.mesos.","ip":"10.0.0.1"}]`,
		"/v1/hosts/nobody.mesos.":          `[{"host":"","ip":""}]`,
		"/v1/services/" + srv:              found,
		"/v1/services/_nobody._tcp.mesos.": `[{"service":"","host":"","ip":"","port":""}]`,
	} {
		if got := get(path); got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
	var enumerated struct{ Frameworks []Framework }
	err := json.Unmarshal([]byte(get("/v1/enumerate")), &enumerated)
	if err != nil || len(enumerated.Frameworks) != 3 || len(enumerated.Frameworks[0].Tasks) != 13 {
		t.Errorf("/v1/enumerate returned %s (error %v), want 3 frameworks, the first with 13 tasks",
			get("/v1/enumerate"), err)
	}
	var zone struct {
		Domain  string
		Records struct{ As, SRVs map[string][]string }
	}
	err = json.Unmarshal([]byte(get("/v1/axfr")), &zone)
	if err != nil || zone.Domain != "mesos" || strings.Join(zone.Records.As["leader.mesos."], " ") != "10.0.0.1" ||
		strings.Join(zone.Records.SRVs[srv], " ") != target+":80" {
		t.Errorf("/v1/axfr returned %+v (error %v), want the zone \"mesos\" with the leader's A record and the "+
			"task's SRV record", zone, err)
	}
}

func TestFrameworkHostnamesAreResolvedOnce(t *testing.T) {
	var lookups atomic.Int32
	external, node := netip.MustParseAddr("10.0.0.9"), netip.MustParseAddr("10.0.0.1")
	l := LookupCache{Host: func(context.Context, string) ([]netip.Addr, error) {
		lookups.Add(1)
		return []netip.Addr{external}, nil
	}}
	v := viewOf(t, framework("f", "a", `hostname: "driver"`), framework("g", "b", `hostname: "Node"`),
		framework("h", "c", `hostname: "10.0.0.9"`), framework("i", "d", ""))
	for range 2 {
		got := l.Hostnames(t.Context(), v, map[string]netip.Addr{"node": node})
		if len(got) != 3 || got["driver"][0] != external || got["Node"][0] != node || got["10.0.0.9"][0] != external {
			t.Errorf("Hostnames() = %v, want \"driver\" and \"10.0.0.9\" at %v, and \"Node\" at %v",
				got, external, node)
		}
	}
	if lookups.Load() != 1 {
		t.Errorf("made %d hostname lookups, want 1", lookups.Load())
	}
}

func TestEntriesAreValidUntilTheNextRefreshIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &fakeSource{cluster: example(t)}
		b := runBook(t, source)
		expect := func(situation string, after, want time.Duration) {
			t.Helper()
			time.Sleep(after)
			if e, err := b.Lookup(t.Context(), "web.marathon.mesos", Client{}); err != nil || e.ValidFor != want {
				t.Errorf("%s: Lookup() returned an entry valid for %v (error %v), want it valid for %v",
					situation, e.ValidFor, err, want)
			}
		}
		expect("new records", 0, freshFor)
		expect("older records", freshFor/4, freshFor*3/4)
		source.noLeader.Store(true)
		expect("no leader", time.Hour, freshFor)
		source.noLeader.Store(false)
		source.cluster.Machines = append(make([]Machine, 20_000), source.cluster.Machines...)
		expect("large cluster", 0, record.TTL*time.Second)
		source.stalls.Store(true)
		expect("slow refresh of old records", time.Hour, record.WarmWait)
	})
}

func TestRefreshIntervalGrowsWithTheClusterUpToALimit(t *testing.T) {
	for machines, want := range map[int]time.Duration{1000: 400 * time.Millisecond, 10000: 1250 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			source := &fakeSource{cluster: example(t)}
			source.cluster.Machines = slices.Repeat(source.cluster.Machines[:1], machines)
			b := runBook(t, source)
			const step = 50 * time.Millisecond
			began := time.Now()
			for ; source.calls.Load() < 2; time.Sleep(step) {
				if _, err := b.newerThan(t.Context(), 0); err != nil {
					t.Fatal(err)
				}
			}
			if got := time.Since(began) - step; got != want {
				t.Errorf("with %d machines, refreshes are %v apart, want %v", machines, got, want)
			}
		})
	}
}
