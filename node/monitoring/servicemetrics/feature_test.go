package servicemetrics

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/network/ingress/traffic"
	"muster/offers/acl"
)

type testUsers struct{}

func (testUsers) HasUsers() bool { return true }

func (testUsers) Grant(name string) (acl.Grant, bool) {
	g, found := map[string]acl.Grant{"admin": {Role: acl.Admin}, "shop": {Role: acl.Viewer, Group: "/shop"}}[name]
	return g, found
}

// cluster is a leader with a fake scheduler, and the reporter of an ingress node. It needs a synctest bubble.
type cluster struct {
	t        *testing.T
	feature  *Feature
	terms    *feature.Terms
	endTerm  func()
	reporter *traffic.Reporter
	netmap   *netmap.Map

	mu            sync.Mutex
	apps          map[string]*definition.App
	versions      map[string]map[string]int
	verdict       []services.TaskTraffic
	calls         int // of the scheduler and the leader
	term          uint64
	changed       chan struct{}
	unreachable   bool
	loseResponses int
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{
		t: t, terms: featuretest.Terms(featuretest.NewLog()), endTerm: func() {}, changed: make(chan struct{}),
		apps: map[string]*definition.App{}, versions: map[string]map[string]int{}, netmap: &netmap.Map{},
	}
	for id, host := range map[string]string{"/shop/web": "shop.test", "/shopping/bank": "bank.test"} {
		c.apps[id] = &definition.App{ID: id, Expose: []definition.Expose{{Host: host}}}
		c.versions[id] = map[string]int{host + "-1": 1, host + "-2": 2}
	}
	c.feature = New(Config{
		Do: func(_ context.Context, f func(Scheduler, time.Time)) error {
			c.change(func() {
				c.calls++
				f(c, time.Now())
			})
			return nil
		},
		RequireIngressNode: func(from feature.Sender) error {
			if from.Peer != "ingress" {
				return feature.ErrForwardingDenied
			}
			return nil
		},
		Sources: []Source{c.otherMetrics},
		Map:     func() *netmap.Map { return c.netmap },
		ACLs:    (*acl.Rules)(nil).WithUsers(testUsers{}),
	})
	c.elect()

	c.reporter = traffic.NewReporter(traffic.Leader{Client: c, Term: func() (uint64, <-chan struct{}) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.term, c.changed
	}}, slog.New(slog.DiscardHandler))
	go c.reporter.Run(t.Context())
	return c
}

func (c *cluster) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *cluster) elect() {
	c.endTerm()
	_, c.endTerm = c.terms.Begin(c.t.Context(), c.term+1, c.feature)
	c.change(func() {
		c.term++
		close(c.changed)
		c.changed = make(chan struct{})
	})
	synctest.Wait()
}

func (c *cluster) App(id string) *definition.App         { return c.apps[id] }
func (c *cluster) TaskVersions(id string) map[string]int { return maps.Clone(c.versions[id]) }

func (c *cluster) RecordTraffic(_ time.Time, counts []services.TaskTraffic) {
	c.verdict = append(c.verdict, counts...)
}

func (c *cluster) otherMetrics(_ context.Context, visible func(string) bool) (out []prometheus.Metric, _ error) {
	for id := range c.apps {
		if visible(id) {
			desc := prometheus.NewDesc("other", "Other.", []string{"service"}, nil)
			out = append(out, prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, 1, id))
		}
	}
	return out, nil
}

// Send implements feature.Client for the ingress node.
func (c *cluster) Send(_ context.Context, _ feature.Request, body []byte) ([]byte, error) {
	c.mu.Lock()
	c.calls++
	unreachable, lost := c.unreachable, c.loseResponses > 0
	c.loseResponses--
	c.mu.Unlock()
	if unreachable {
		return nil, feature.ErrNoLeader
	}
	w := c.post("ingress", body)
	if lost {
		return nil, errors.New("the connection was reset")
	}
	if w.Code != http.StatusOK {
		return nil, feature.Errorf(w.Code, "%s", w.Body)
	}
	return w.Body.Bytes(), nil
}

func (c *cluster) post(peer string, body []byte) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, traffic.ReportPath, bytes.NewReader(body))
	return c.serve(feature.WithSender(r, feature.Sender{Peer: peer}))
}

func (c *cluster) get(user, path string) *httptest.ResponseRecorder {
	return c.serve(feature.WithPrincipal(httptest.NewRequest(http.MethodGet, path, nil), user))
}

func (c *cluster) serve(r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	feature.NewMux(c.feature.Routes()...).ServeHTTP(w, r)
	return w
}

func row(service, route, task string, classes ...traffic.Class) traffic.Row {
	r := traffic.Row{Source: traffic.Source{Service: service, Route: route, Task: task}}
	for _, class := range classes {
		r.Observe(class, 20*time.Millisecond)
	}
	return r
}

func shopRow(task string, classes ...traffic.Class) traffic.Row {
	return row("/shop/web", "shop.test", task, classes...)
}

// receive passes rows to the reporter, and lets a second pass.
func (c *cluster) receive(rows ...traffic.Row) {
	c.reporter.Add([]traffic.Batch{{Start: time.Now(), Rows: rows}})
	wait(time.Second)
}

func wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// expectSummary compares the requests of /shop/web, which are written as "VERSION:REQUESTS".
func (c *cluster) expectSummary(want ...string) (s traffic.Summary) {
	c.t.Helper()
	if err := json.Unmarshal(c.get("shop", traffic.SummaryPath+"?id=/shop/web").Body.Bytes(), &s); err != nil {
		c.t.Fatal(err)
	}
	var got []string
	for _, r := range s.Routes {
		got = append(got, fmt.Sprintf("%d:%d", r.Version, r.Requests))
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("the summary has %q, want %q", got, want)
	}
	return s
}

func (c *cluster) expectVerdict(want ...services.TaskTraffic) {
	c.t.Helper()
	c.change(func() {
		if !slices.Equal(c.verdict, want) {
			c.t.Errorf("the scheduler has received %+v, want %+v", c.verdict, want)
		}
		c.verdict = nil
	})
}

func (c *cluster) expectMetrics(user string, present bool, texts ...string) {
	c.t.Helper()
	w := c.get(user, MetricsPath)
	for _, text := range texts {
		if w.Code != http.StatusOK || strings.Contains(w.Body.String(), text) != present {
			c.t.Errorf("the presence of %s is not %v in: %d\n%s", text, present, w.Code, w.Body)
		}
	}
}

func taskTraffic(task string, requests, serverErrors int) services.TaskTraffic {
	return services.TaskTraffic{
		Service: "/shop/web", Route: "shop.test", Task: task, Requests: requests, ServerErrors: serverErrors,
	}
}

func TestReportsReachSchedulerAndHistoryOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.receive(shopRow("shop.test-1", 2, 4, 5, traffic.Canceled), shopRow("", 5))
		c.expectVerdict(taskTraffic("shop.test-1", 3, 1))

		c.change(func() {
			c.loseResponses = 2
			delete(c.versions["/shop/web"], "shop.test-2") // it has just ended
		})
		c.receive(shopRow("shop.test-2", 2))
		wait(time.Minute)
		c.expectVerdict(taskTraffic("shop.test-2", 1, 0))
		c.expectSummary("2:1", "1:4", "0:1")
	})
}

func TestDelayedRequestsKeepTheirTimeAndSkipTheScheduler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.change(func() { c.unreachable = true })
		for range 3 {
			c.receive(shopRow("shop.test-1", 5))
			wait(time.Minute)
		}
		c.change(func() { c.unreachable = false })
		wait(time.Minute)

		c.expectVerdict()
		for _, p := range c.expectSummary("1:3").History[:3] {
			if p.Requests != 1 {
				t.Errorf("%v has %d requests, want 1", p.Time, p.Requests)
			}
		}
	})
}

func TestIdleIngressRestoresHistoryOfNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.receive(shopRow("shop.test-1", 2, 2))
		wait(10 * time.Minute)
		c.change(func() { c.versions["/shop/web"] = map[string]int{"shop.test-2": 2} })

		for range 2 {
			c.change(func() { c.loseResponses = 2 })
			c.elect()
			wait(time.Minute)
			c.expectSummary("1:2")
		}
		c.expectVerdict(taskTraffic("shop.test-1", 2, 0))
		c.expectMetrics("shop", true, `{class="2xx",route="shop.test",service="/shop/web",version="1"} 0`)
	})
}

func TestNothingRunsWithoutRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.elect()
		wait(time.Hour)
		c.change(func() {
			if c.calls > 0 {
				t.Errorf("the leader and the scheduler were called %d times", c.calls)
			}
		})
	})
}

func TestSeriesComeOnlyFromDefinitionsAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.receive(shopRow("shop.test-1", 2), shopRow("shop.test-2", 2), row("/shopping/bank", "bank.test", "", 2),
			shopRow("invented", 2), shopRow("bank.test-1", 2),
			row("/shop/web", "invented", "shop.test-1", 2), row("/invented", "shop.test", "shop.test-1", 2))
		c.expectSummary("2:1", "1:1", "0:2")
		c.expectVerdict(taskTraffic("shop.test-1", 1, 0), taskTraffic("shop.test-2", 1, 0))
		c.expectMetrics("admin", false, "invented")
		c.expectMetrics("admin", true, `version="1"`, "bank.test")

		c.change(func() {
			delete(c.versions["/shop/web"], "shop.test-1")
			delete(c.apps, "/shopping/bank")
		})
		wait(2 * pruneInterval)
		c.expectMetrics("admin", false, "bank.test")
		wait(time.Hour)
		c.expectSummary()
		c.expectMetrics("admin", false, `version="1"`)
		c.expectMetrics("admin", true, `{class="2xx",route="shop.test",service="/shop/web",version="2"} 1`)

		c.feature.TrackDeletions(services.Change{"/shop/web": nil})
		c.expectMetrics("admin", false, "muster_ingress")
	})
}

func TestLeaderChecksReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		expect := func(peer, body string, want int) {
			t.Helper()
			if w := c.post(peer, []byte(body)); w.Code != want {
				t.Errorf("%s sends %s: got %d %s, want %d", peer, body, w.Code, w.Body, want)
			}
		}
		expect("worker", `{}`, http.StatusForbidden)
		expect("ingress", `{`, http.StatusBadRequest)
		expect("ingress", `{"batches":[{"rows":[{"classes":[1]}]}]}`, http.StatusBadRequest)

		const entry = `{"service":"/shop/web","route":%q,"start":"2030-01-01T00:00:00Z","classes":[1],"latency":[1]}`
		history := fmt.Sprintf(`{"history":[`+entry+`,`+entry+`]}`, "shop.test", "invented")
		expect("ingress", history, http.StatusOK)
		c.expectSummary("0:1")

		for range 100 {
			c.post("ingress", []byte(`{}`))
		}
		expect("ingress", `{}`, http.StatusTooManyRequests)
	})
}

func TestTeamSeesOnlyItsServices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.receive(shopRow("shop.test-1", 2, 5), row("/shopping/bank", "bank.test", "bank.test-1", 2))
		c.expectMetrics("admin", true, `other{service="/shopping/bank"}`, "bank.test")
		c.expectMetrics("shop", false, "bank")
		const labels = `route="shop.test",service="/shop/web",version="1"`
		c.expectMetrics("shop", true, `other{service="/shop/web"} 1`,
			`muster_ingress_requests_total{class="5xx",`+labels+`} 1`,
			`_bucket{`+labels+`,le="0.01"} 0`, `_bucket{`+labels+`,le="30"} 2`, `_sum{`+labels+`} 0.04`)

		for _, id := range []string{"/shopping/bank", "/shop/../shopping/bank"} {
			if w := c.get("shop", traffic.SummaryPath+"?id="+id); w.Code != http.StatusForbidden {
				t.Errorf("the summary of %s: %d %s", id, w.Code, w.Body)
			}
		}
	})
}

func TestTargetsListThePortsOfVisibleInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		if w := c.get("shop", TargetsPath); w.Code != http.StatusServiceUnavailable {
			t.Errorf("without a map: %d %s", w.Code, w.Body)
		}

		c.apps["/shop/web"].Labels = map[string]string{"prometheus.io/path": "/m", "password": "hidden", "muster.x": "x"}
		declared := netmap.Backend{
			Task: "shop.test-2", Node: "n", Index: new(0), State: netmap.Ready, Own: true,
			Address: netip.MustParseAddr("10.213.0.2"),
			Ports:   []netmap.Port{{Name: "http", Protocol: "tcp", Virtual: 80, Target: 80, Host: 31000}, {Protocol: "udp"}},
		}
		undeclared := netmap.Backend{Own: true, Address: netip.MustParseAddr("10.213.0.3")}
		c.netmap = &netmap.Map{
			Nodes: map[netmap.NodeID]*netmap.Node{"n": {Name: "node1", Machine: netip.MustParseAddr("192.0.2.1")}},
			Services: map[string]*netmap.Service{
				"shop": {ID: "/shop/web", Backends: []netmap.Backend{declared, undeclared}},
				"bank": {ID: "/shopping/bank", Backends: []netmap.Backend{declared}},
				"vip":  {Backends: []netmap.Backend{declared}},
			},
		}

		var groups []targetGroup
		body := c.get("shop", TargetsPath).Body.Bytes()
		if json.Unmarshal(body, &groups) != nil || len(groups) != 2 || groups[1].Targets[0] != "10.213.0.3" {
			t.Fatalf("got %s", body)
		}
		const want = "{[10.213.0.2:80] map[host_port:31000 index:0 label_password:REDACTED " +
			"label_prometheus_io_path:/m node:node1 node_address:192.0.2.1 port_name:http port_number:80 " +
			"service:/shop/web state:ready task:shop.test-2 version:2]}"
		if got := strings.ReplaceAll(fmt.Sprint(groups[0]), metaPrefix, ""); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if all := c.get("admin", TargetsPath).Body.String(); !strings.Contains(all, "/shopping/bank") || c.calls != 1 {
			t.Errorf("after %d calls of the scheduler, an admin gets %s", c.calls, all)
		}
	})
}
