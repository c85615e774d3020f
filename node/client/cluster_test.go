package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate/lib/backoff"
	"muster/node/recordio"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// network is an in-memory cluster. A request to a host that is not running gets no response.
type network struct {
	mu       sync.Mutex
	running  []string
	listed   []string
	removed  string // a host that is still running
	latency  time.Duration
	requests []string // host and path
}

func newNetwork(hosts ...string) *network { return &network{running: hosts, listed: hosts} }

func (n *network) change(do func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do()
}

func (n *network) count(prefix string) (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range n.requests {
		if strings.HasPrefix(r, prefix) {
			count++
		}
	}
	return count
}

func (n *network) isRunning(host string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.running, host)
}

func (n *network) RoundTrip(r *http.Request) (*http.Response, error) {
	host := r.URL.Hostname()
	n.mu.Lock()
	n.requests = append(n.requests, host+r.URL.Path)
	latency, listed, removed := n.latency, n.listed, n.removed
	n.mu.Unlock()
	if !n.isRunning(host) {
		latency = 24 * time.Hour
	}
	if !backoff.Sleep(r.Context(), latency) {
		return nil, context.Cause(r.Context())
	}

	w := httptest.NewRecorder()
	switch {
	case r.URL.Path == endpointsPath && host == removed:
		w.WriteHeader(http.StatusGone)
	case r.URL.Path == endpointsPath:
		var api []string
		for _, host := range listed {
			api = append(api, host+":5050")
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"api": api}) // a recorder does not fail
	case r.URL.Path == schedulerPath && r.Header.Get(StreamHeader) == "":
		return n.stream(r.Context(), host), nil
	}
	return w.Result(), nil
}

// stream sends SUBSCRIBED, and then an empty list of offers every second while the host runs.
func (n *network) stream(ctx context.Context, host string) *http.Response {
	body, events := io.Pipe()
	context.AfterFunc(ctx, func() { events.CloseWithError(ctx.Err()) })
	e := &scheduler.Event{
		Type:       scheduler.Event_SUBSCRIBED.Enum(),
		Subscribed: &scheduler.Event_Subscribed{FrameworkId: &mesos.FrameworkID{Value: new("f")}},
	}
	go func() {
		for n.isRunning(host) {
			record, _ := proto.Marshal(e) // the event is valid
			if recordio.NewWriter(events).Write(record) != nil || !backoff.Sleep(ctx, time.Second) {
				return
			}
			e = &scheduler.Event{Type: scheduler.Event_OFFERS.Enum()}
		}
	}()
	header := http.Header{"Content-Type": {string(Protobuf)}, StreamHeader: {"s"}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: body}
}

func urlOf(host string) string { return "https://" + host + ":5050" }

func (n *network) node(t *testing.T, host string) *Client {
	node, err := New(Config{Address: urlOf(host), Transport: n})
	if err != nil {
		t.Fatal(err)
	}
	return node
}

// cluster returns a Cluster that starts with the saved hosts, of which the first has worked last.
func (n *network) cluster(t *testing.T, named string, saved ...string) *Cluster {
	cfg := ClusterConfig{Nodes: []*Client{n.node(t, named)}, Learn: true}
	for _, host := range saved {
		cfg.Saved.Learned = append(cfg.Saved.Learned, urlOf(host))
		cfg.Saved.Current = urlOf(saved[0])
	}
	c, err := NewCluster(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// runningFramework is a call of Run in the background.
type runningFramework struct {
	subscribed chan string // the node of each subscription
	done       chan error
}

// run starts a framework at the host "a". The test's end stops it.
func (n *network) run(t *testing.T, f Framework) runningFramework {
	r := runningFramework{make(chan string, 100), make(chan error, 1)}
	f.Info = &mesos.FrameworkInfo{Name: new("f"), User: new("root"), FailoverTimeout: new(600.0)}
	handle := f.Handle
	f.Handle = func(ctx context.Context, s *Session, e *scheduler.Event) error {
		if e.GetType() == scheduler.Event_SUBSCRIBED {
			r.subscribed <- s.Node()
		} else if handle != nil {
			return handle(ctx, s, e)
		}
		return nil
	}
	node := n.node(t, "a")
	go func() { r.done <- Run(t.Context(), f, node) }()
	<-r.subscribed
	return r
}

func TestConnectStartsWithTheNodeThatWorkedLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork("a", "b", "c")
		node, err := n.cluster(t, "a", "c", "b").Connect(t.Context())
		if err != nil || node.Address() != urlOf("c") || len(n.requests) != 1 {
			t.Errorf("got %v after the requests %v, want one request to c", err, n.requests)
		}
	})
}

func TestConnectDoesNotWaitForMachinesThatAreOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newNetwork("e", "f").cluster(t, "a", "b", "c", "d", "e"), time.Now()
		if _, err := c.Connect(t.Context()); err != nil || time.Since(began) > 2*time.Second {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
		if got, want := fmt.Sprint(c.State()), "{https://e:5050 [https://e:5050 https://f:5050]}"; got != want {
			t.Errorf("state = %s, want %s", got, want)
		}
	})
}

func TestConnectNamesEveryAddressThatItTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := newNetwork().cluster(t, "a", "b").Connect(t.Context())
		text := fmt.Sprint(err)
		if !Temporary(err) || !strings.Contains(text, urlOf("a")) || !strings.Contains(text, urlOf("b")) {
			t.Errorf("got %v", err)
		}
	})
}

func TestDemotedNodeIsUsedOnlyIfNamed(t *testing.T) {
	for named, want := range map[string]string{"a": "voter", "demoted": "demoted"} {
		synctest.Test(t, func(t *testing.T) {
			n := &network{running: []string{"demoted", "voter"}, listed: []string{"voter"}}
			node, err := n.cluster(t, named, "demoted", "voter").Connect(t.Context())
			if err != nil || node.Address() != urlOf(want) {
				t.Errorf("with %s named: got %v, %v, want %s", named, node, err, want)
			}
		})
	}
}

func TestRemovedNodeIsLeftAlthoughItIsNamedAndResponds(t *testing.T) {
	n := newNetwork("a", "b")
	n.removed = "a"
	connected, refreshed := n.cluster(t, "a", "a", "b"), n.cluster(t, "a", "a", "b")
	_, err := connected.Connect(t.Context())
	err = errors.Join(err, refreshed.Refresh(t.Context()))
	if err != nil || connected.State().Current != urlOf("b") || refreshed.State().Current != urlOf("b") {
		t.Errorf("got %v, and the states %v and %v", err, connected.State(), refreshed.State())
	}
}

func TestEmptyListDoesNotReplaceTheKnownAddresses(t *testing.T) {
	c := (&network{running: []string{"a", "b"}}).cluster(t, "a", "b")
	if _, err := c.Connect(t.Context()); err != nil || len(c.State().Learned) != 1 {
		t.Errorf("got %v and the state %v", err, c.State())
	}
}

func TestIdleClusterFollowsReplacedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork("a")
		c := n.cluster(t, "a")
		go c.Follow(t.Context())
		for _, hosts := range []string{"a b", "b c", "c d"} {
			n.change(func() { n.running, n.listed = strings.Fields(hosts), strings.Fields(hosts) })
			time.Sleep(30 * time.Second)
		}
		if got := fmt.Sprint(c.State().Learned); got != "[https://c:5050 https://d:5050]" {
			t.Errorf("learned %s", got)
		}
	})
}

func TestRunLearnsNodesWhileSubscribed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork("a", "b")
		f := n.run(t, Framework{Learn: true})
		n.change(func() { n.running, n.listed = []string{"a", "c"}, []string{"a", "c"} })
		time.Sleep(15 * time.Second)
		n.change(func() { n.running = []string{"c"} })
		select {
		case <-f.subscribed:
		case err := <-f.done:
			t.Error(err)
		}
	})
}

func TestRunLeavesSwitchedOffNodeWithinSeconds(t *testing.T) {
	// A handler that waits for the response to a call must not delay the switch.
	calling := func(ctx context.Context, s *Session, _ *scheduler.Event) error {
		time.Sleep(900 * time.Millisecond)
		return s.Revive(ctx)
	}
	for _, f := range []Framework{{Learn: true}, {Learn: true, Handle: calling}} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork("a", "b")
			running := n.run(t, f)
			time.Sleep(5300 * time.Millisecond)
			n.change(func() { n.running = []string{"b"} })
			began := time.Now()
			if node := <-running.subscribed; node != urlOf("b") || time.Since(began) > 4*time.Second {
				t.Errorf("subscribed at %s after %v", node, time.Since(began))
			}
		})
	}
}

func TestRunStaysWithItsNodeWhenTheLinkIsSlowOrDown(t *testing.T) {
	// The pings that were sent during the problem are late or lost, and all nodes respond afterwards.
	for latency, duration := range map[time.Duration]time.Duration{
		3 * time.Second: time.Minute, 20 * time.Second: time.Minute, time.Hour: time.Second, 2 * time.Hour: 8 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork("a", "b")
			f := n.run(t, Framework{Learn: true})
			n.change(func() { n.latency = latency })
			time.Sleep(duration)
			n.change(func() { n.latency = 0 })
			time.Sleep(time.Minute)
			if len(f.subscribed) > 0 {
				t.Errorf("subscribed again because of a latency of %v for %v", latency, duration)
			}
		})
	}
}

func TestRunSendsNoProbesWithoutAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork("a", "b")
		n.run(t, Framework{})
		time.Sleep(time.Minute)
		if got := n.count(""); got != 1 {
			t.Errorf("sent %d requests, want only the subscription", got)
		}
	})
}

func TestRunKeepsTryingForTheFailoverTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork("a", "b")
		f := n.run(t, Framework{Learn: true})
		n.change(func() { n.running = nil })
		began := time.Now()
		err := <-f.done
		if took := time.Since(began); !errors.Is(err, ErrDisconnected) || took < 10*time.Minute || took > 11*time.Minute {
			t.Errorf("got %v after %v, want an error after 600 s", err, took)
		}
	})
}
