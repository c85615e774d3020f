package mesos

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

const (
	callers    = 64  // number of goroutines that flood the API, each calling in a tight loop
	quietCalls = 100 // number of calls that the well-behaved framework makes, one at a time
)

// A framework that floods the API with calls is throttled. A second framework that makes few calls is not affected,
// regardless of which nodes the frameworks are connected to.
func TestNoisyFrameworkIsThrottledAndAQuietOneIsServed_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	t.Setenv("MUSTER_FRAMEWORK_QPS", "50")
	t.Setenv("MUSTER_FRAMEWORK_CAPACITY", "200")
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 2}) // the frameworks choose their own principals
	leader := c.AwaitLeader()
	for _, d := range []*e2e.Node{leader, c.OtherNode(leader)} {
		named := func(name string) func(*mesos.FrameworkInfo) {
			return func(info *mesos.FrameworkInfo) { info.Name, info.Principal = new(name), new(name) }
		}
		noisy, quiet := e2e.Subscribe(t, d, client.Protobuf, named("noisy")), e2e.Subscribe(t, d, client.JSON, named("quiet"))
		flood := make(chan struct{})
		var taken, refused atomic.Int64
		var flooding sync.WaitGroup
		for range callers {
			flooding.Go(func() {
				h := &http.Client{Timeout: e2e.Timeout, Transport: &http.Transport{}}
				defer h.CloseIdleConnections()
				for {
					select {
					case <-flood:
						return
					default:
					}
					switch code, again, text := sendRevive(h, d, noisy); {
					case code == http.StatusAccepted:
						taken.Add(1)
					case code == http.StatusTooManyRequests && again > 0:
						refused.Add(1)
					default:
						t.Errorf("the flooding framework got unexpected status %d (Retry-After %d s): %s",
							code, again, text)
						return
					}
				}
			})
		}
		e2e.Await(t, "a call to be rejected", func() bool { return refused.Load() > 0 })
		before := taken.Load() + refused.Load()
		h := &http.Client{Timeout: e2e.Timeout, Transport: &http.Transport{}}
		for range quietCalls {
			if code, _, text := sendRevive(h, d, quiet); code != http.StatusAccepted {
				t.Fatalf("the quiet framework got %d %s, want 202", code, text)
			}
		}
		during := taken.Load() + refused.Load() - before
		close(flood)
		flooding.Wait()
		h.CloseIdleConnections()
		// The well-behaved framework's connection should get about the same throughput as each connection of the
		// flooding framework. It would get much less if its calls were queued behind the flood.
		if share := float64(during) / quietCalls; share > 4*callers {
			t.Errorf("the flooding framework completed %.0f calls per call of the quiet framework, want a fairer share",
				share)
		} else {
			t.Logf("%s: %d calls accepted, %d rejected; %.0f completed per call of the quiet framework", d.Name, taken.Load(), refused.Load(), share)
		}
		for name, want := range map[string]bool{
			"master/frameworks/noisy." + noisy.ID() + "/calls_throttled": true,
			"master/frameworks/quiet." + quiet.ID() + "/calls_throttled": false,
		} {
			if n, err := leader.Metric(t.Context(), name); err != nil || n > 0 != want {
				t.Errorf("%s is %g (%v)", name, n, err)
			}
		}
		if n, err := leader.Metric(t.Context(), "frameworks/quiet/messages_processed"); err != nil || n < quietCalls {
			t.Errorf("only %g messages of the quiet framework were processed (%v)", n, err)
		}
		if n, err := d.Metric(t.Context(), "gateway/calls_throttled"); err != nil || n < float64(refused.Load()) {
			t.Errorf("node %s counted %g throttled calls, want at least %d (error: %v)", d.Name, n, refused.Load(), err)
		}
	}
}

// sendRevive sends a REVIVE call and returns the status code, the Retry-After value in seconds and the body.
func sendRevive(h *http.Client, d *e2e.Node, f *e2e.Framework) (code, again int, text string) {
	body := fmt.Sprintf(`{"type":"REVIVE","framework_id":{"value":"%s"}}`, f.ID())
	r, err := http.NewRequest(http.MethodPost, d.URL()+"/api/v1/scheduler", strings.NewReader(body))
	if err != nil {
		return 0, 0, err.Error()
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(e2e.StreamHeader, f.Session.ID())
	resp, err := h.Do(r)
	if err != nil {
		return 0, 0, err.Error()
	}
	defer resp.Body.Close()
	printed, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, 0, err.Error()
	}
	again, _ = strconv.Atoi(resp.Header.Get("Retry-After")) // 0 if absent
	return resp.StatusCode, again, string(printed)
}
