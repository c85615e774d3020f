package proxy

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"muster/node/netmap"
	"muster/node/network/ingress/traffic"
)

// fakeDaemon adds up the counts that it reads from the proxies.
type fakeDaemon struct {
	mu     sync.Mutex
	counts map[string]uint64 // by "route task class"
}

func (d *fakeDaemon) start(t *testing.T, dir string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var reading sync.WaitGroup
	reading.Go(func() { ReadMetrics(ctx, dir, d.add) })
	t.Cleanup(reading.Wait)
	return func() {
		cancel()
		reading.Wait()
	}
}

func (d *fakeDaemon) add(batches []traffic.Batch) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.counts == nil {
		d.counts = map[string]uint64{}
	}
	for _, b := range batches {
		for _, row := range b.Rows {
			for class, n := range row.Classes {
				if n > 0 {
					d.counts[row.Route+" "+row.Task+" "+traffic.ClassNames[class]] += n
				}
			}
		}
	}
}

func (d *fakeDaemon) await(t *testing.T, want map[string]uint64) {
	t.Helper()
	await(t, fmt.Sprint("the counts ", want), func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return maps.Equal(d.counts, want)
	})
}

func measuredService(route netmap.Route, backends ...netmap.Backend) *netmap.Service {
	s := service(route, backends...)
	s.ID = "/shop/web"
	for i := range s.Backends {
		s.Backends[i].Task = fmt.Sprint("task", i)
	}
	return s
}

func TestRequestsAreCountedByRouteTaskAndClass(t *testing.T) {
	t.Parallel()
	waiting := make(chan struct{})
	backend := serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/a/fail":
			w.WriteHeader(http.StatusInternalServerError)
		case "/a/hang":
			close(waiting)
			<-r.Context().Done()
		}
	})
	r := newRig(t,
		measuredService(netmap.Route{Host: "*.test", Path: "/a"}, backend),
		measuredService(netmap.Route{Host: "down.example"}))
	var d fakeDaemon
	d.start(t, r.dir)

	for i := range 20 { // neither hosts nor paths become keys
		r.get(fmt.Sprintf("http://host%d.test/a/%d", i, i))
		r.get(fmt.Sprintf("http://unknown%d.example/", i))
	}
	r.get("http://x.test/a/fail")
	r.get("http://down.example/")

	ctx, leave := context.WithCancel(t.Context())
	go func() {
		<-waiting
		leave()
	}()
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://x.test/a/hang", nil)
	responseText(r.client.Do(request))

	d.await(t, map[string]uint64{
		"*.test/a task0 2xx": 20, "*.test/a task0 5xx": 1, "*.test/a task0 canceled": 1, "down.example  5xx": 1,
	})
}

func TestCountsSurviveRestartsOfDaemonAndProxy(t *testing.T) {
	t.Parallel()
	started, finish := make(chan struct{}), make(chan struct{})
	backend := serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			close(started)
			<-finish
		}
	})
	r := newRig(t, measuredService(netmap.Route{Host: "a.test"}, backend))
	var d fakeDaemon
	total := func(n uint64) map[string]uint64 { return map[string]uint64{"a.test task0 2xx": n} }
	get := func() {
		r.get("http://a.test/")
		r.client.CloseIdleConnections()
	}

	get() // before there is a daemon
	stopDaemon := d.start(t, r.dir)
	d.await(t, total(1))
	stopDaemon()
	get()
	d.start(t, r.dir)
	d.await(t, total(2))

	// The daemon reads from both proxies while the first one drains.
	var background sync.WaitGroup
	defer background.Wait()
	release := sync.OnceFunc(func() { close(finish) })
	defer release()
	background.Go(func() { r.get("http://a.test/slow") })
	<-started
	r.startProxy()
	background.Go(r.stop)
	get()
	d.await(t, total(3))
	release()
	d.await(t, total(4))
	r.client.CloseIdleConnections()
	background.Wait()
	get()
	d.await(t, total(5))
}

func TestLatencyEndsAtResponseHeaderAndCountingDoesNotAllocate(t *testing.T) {
	x := &exchange{
		ResponseWriter: httptest.NewRecorder(), request: httptest.NewRequest(http.MethodGet, "/", nil),
		route: &pool{Route: netmap.Route{Host: "a.test", Path: "/a"}, service: "/web"}, backend: &backend{task: "t"},
	}
	_, _ = io.WriteString(x, "the start of a stream")
	x.answered = x.answered.Add(-time.Hour)
	x.began = x.answered.Add(-3 * time.Millisecond)

	c := newRequestCounter()
	if n := testing.AllocsPerRun(999, func() { c.count(x) }); n != 0 {
		t.Errorf("counting a request allocates %v times", n)
	}
	if rows := c.take().Rows; len(rows) != 1 || rows[0].Micros != 1000*3000 {
		t.Errorf("got %+v, want 1000 requests of 3 ms", rows)
	}
}
