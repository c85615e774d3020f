package problemapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"muster/node/feature"
	"muster/node/problems"
)

// fakeCluster has as many services and jobs as nodes. The last service is down.
type fakeCluster struct {
	*Monitor
	mux                  *feature.Mux
	reports, evaluations atomic.Int64
	broken, leaderless   atomic.Bool
	slow                 atomic.Bool // an evaluation takes until its timeout
}

func newCluster(t testing.TB, size int, nodeState string) *fakeCluster {
	var all problems.Snapshot
	for i := range size {
		name := fmt.Sprintf("n%05d", i)
		all.Nodes = append(all.Nodes, problems.Node{Peer: name, Agent: name, Name: name, State: nodeState})
		all.Services = append(all.Services, problems.Service{ID: "/" + name})
		all.Jobs = append(all.Jobs, problems.Job{ID: name})
	}
	all.Services[size-1] = problems.Service{ID: "/shop/web", Condition: "down"}
	c := &fakeCluster{}
	c.Monitor = New(Config{
		Client: c, HasLeader: func() bool { return !c.leaderless.Load() },
		Members: func() problems.Cluster { return all.Cluster },
		Filter:  func(r *http.Request) problems.Filter { return problems.Filter{Group: r.FormValue("as")} },
		Report:  func(bool) problems.Report { c.reports.Add(1); return problems.Report{Time: time.Now()} },
		Sources: map[string]Source{"services": func(ctx context.Context, s *problems.Snapshot) error {
			if c.slow.Load() {
				<-ctx.Done()
			}
			if c.evaluations.Add(1); c.broken.Load() {
				return errors.New("busy")
			}
			s.Cluster, s.Workloads = all.Cluster, all.Workloads
			return nil
		}},
	})
	c.mux = feature.NewMux(c.Routes()...)
	c.startTerm(func(run func(context.Context)) { go run(t.Context()) })
	return c
}

func (c *fakeCluster) Send(ctx context.Context, r feature.Request, body []byte) ([]byte, error) {
	w := httptest.NewRecorder()
	c.mux.ServeHTTP(w, httptest.NewRequestWithContext(ctx, r.Method, r.Path, bytes.NewReader(body)))
	if w.Code != http.StatusOK {
		return nil, feature.Errorf(w.Code, "%s", w.Body)
	}
	return w.Body.Bytes(), nil
}

func (c *fakeCluster) expect(t testing.TB, query, want string) {
	t.Helper()
	var list problems.List
	body, err := c.Send(t.Context(), feature.Request{Method: "GET", Path: problems.Path + "?" + query}, nil)
	err = errors.Join(err, json.Unmarshal(body, &list))
	var kinds []string
	for _, p := range list.Problems {
		kinds = append(kinds, string(p.Kind))
	}
	if got := strings.Join(kinds, " "); err != nil || got != want {
		t.Fatalf("?%s: got %q, %v; want %q", query, got, err, want)
	}
}

func TestListSurvivesFailuresAndIsFiltered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, "silent")
		c.expect(t, "limit=1", "node_down service_down")
		c.expect(t, "as=/shop", "service_down")
		c.expect(t, "as=/other", "")
		c.broken.Store(true)
		c.expect(t, "limit=1&refresh=true", "node_down service_down check_failed")
		c.leaderless.Store(true)
		c.expect(t, "limit=1", "no_leader node_down")
		c.expect(t, "as=/shop", "no_leader")
	})
}

func TestWorkIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes = 10 * pollSize
		c := newCluster(t, nodes, "up")
		expectWork := func(when string, evaluations, reports int64) {
			if e, r := c.evaluations.Swap(0), c.reports.Swap(0); e != evaluations || r != reports {
				t.Errorf("%s: %d evaluations and %d reports, want %d and %d", when, e, r, evaluations, reports)
			}
		}
		<-time.After(5 * time.Minute)
		expectWork("idle", 10, 0)
		for range 10 {
			<-time.After(pollInterval)
			for range 20 {
				c.expect(t, "as=/shop&refresh=true", "service_down")
			}
		}
		expectWork("with readers", 11, nodes)
		if n := len(c.current.Load().latest.Load().Reports); n != nodes {
			t.Errorf("%d of %d nodes were polled", n, nodes)
		}
		c.expect(t, "refresh=true", "service_down")
		expectWork("refresh", 2, nodes)
	})
}

func TestSeriesAreBoundedAndPreferProblems(t *testing.T) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(newCluster(t, 6000, "silent"))
	families, err := registry.Gather()
	series := 0
	for _, f := range families {
		series += len(f.GetMetric())
		named := strings.Contains(f.GetName(), "_service_") || strings.Contains(f.GetName(), "_problem_")
		if named && !strings.Contains(f.String(), "/shop/web") {
			t.Errorf("%s omits the service that is down", f.GetName())
		}
	}
	if want := 9007 + 100 + 1; err != nil || series != want { // the objects and totals, the nodes that are down, the service
		t.Errorf("got %d series, %v; want %d", series, err, want)
	}
}

func TestRepeatedAndInvalidNamesYieldOneSeries(t *testing.T) {
	var r result
	r.Nodes = []problems.Node{{Name: "a"}, {Name: "a"}, {Name: "a\xff"}}
	out := make(chan prometheus.Metric, 20)
	if r.collect(out); len(out) != 7+1 {
		t.Errorf("got %d series, want the totals and one node", len(out))
	}
}

func FuzzParseQuery(f *testing.F) {
	f.Add("-1", "true")
	f.Add("1001", "")
	f.Fuzz(func(t *testing.T, limit, refresh string) {
		q, err := parseQuery(url.Values{"limit": {limit}, "refresh": {refresh}}, problems.Filter{Group: "/g"})
		if err == nil && (q.Refresh || q.Filter.Limit < 0 || q.Filter.Limit > maxLimit || q.Filter.Group != "/g") {
			t.Errorf("accepted %+v", q)
		}
	})
}

func BenchmarkEvaluate5000(b *testing.B) {
	c := newCluster(b, 5000, "up")
	c.expect(b, "refresh=true", "service_down")
	t := &term{sources: c.cfg.Sources, poller: c.current.Load().poller}
	for b.Loop() {
		t.evaluate(b.Context())
	}
}

// The preview of a removal needs the reports to know which nodes other sites can dial.
func TestMembersIncludeTheLastReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, "up")
		if _, err := c.read(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		if reports := c.Members().Reports; len(reports) != 3 {
			t.Errorf("got the reports %v, want those of three nodes", reports)
		}
	})
}

func TestNodeWarningsQueryOnlyTheirNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2*problems.MaxWarnedAgents, "up")
		query := url.Values{}
		for i := range problems.MaxWarnedAgents {
			query.Add(problems.AgentParameter, fmt.Sprintf("n%05d", i))
		}
		c.expect(t, problems.AgentParameter+"=n00001", "")
		if n := c.reports.Swap(0); n != 1 {
			t.Errorf("%d nodes were queried for one agent", n)
		}
		c.expect(t, query.Encode(), "")
		if n := c.reports.Load(); n != warningPolls {
			t.Errorf("%d nodes were queried for many agents, want %d", n, warningPolls)
		}

		query.Add(problems.AgentParameter, "one too many")
		if _, err := parseQuery(query, problems.Filter{}); feature.Status(err) != http.StatusBadRequest {
			t.Errorf("got %v for too many agents, want status 400", err)
		}
	})
}

func TestSlowEvaluationsOfALargeClusterAreRareAndDelayNoReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2000, "")
		c.expect(t, "", "service_down")
		c.slow.Store(true)
		c.evaluations.Store(0)
		for range 12 {
			time.Sleep(5 * time.Second)
			began := time.Now()
			c.expect(t, "", "service_down")
			if waited := time.Since(began); waited > largeReadWait {
				t.Fatalf("a reader waited for %v of virtual time", waited)
			}
		}
		if got := c.evaluations.Load(); got > 2 {
			t.Errorf("got %d evaluations in a minute, want at most 2", got)
		}
	})
}
