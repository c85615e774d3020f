package rules

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

// signal is a value with a channel that is closed when it changes.
type signal[T any] struct {
	mu      sync.Mutex
	value   T
	changed chan struct{}
}

func (s *signal[T]) get() (T, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.value, s.changed
}

func (s *signal[T]) set(v T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed != nil {
		close(s.changed)
	}
	s.value, s.changed = v, nil
}

func (s *signal[T]) load() T {
	v, _ := s.get()
	return v
}

// fakeNode is a fake implementation of all of an Updater's dependencies.
type fakeNode struct {
	maps        signal[*netmap.Map]
	unreachable signal[map[netmap.NodeID]bool]
	needs       signal[cluster.AddressRequirements]
	containers  signal[map[string]string]
	failure     signal[error]
	applied     signal[[]cluster.Spec]
	status      cluster.Status
	log         bytes.Buffer // safe to read only after the Updater has stopped
	stop        func()
}

func (f *fakeNode) Map() (*netmap.Map, <-chan struct{}) { return f.maps.get() }
func (f *fakeNode) Requirements() (cluster.AddressRequirements, <-chan struct{}) {
	return f.needs.get()
}
func (f *fakeNode) Status() cluster.Status { return f.status }

func (f *fakeNode) Apply(s cluster.Spec) error {
	f.applied.set(append(f.applied.load(), s))
	return f.failure.load()
}

func startUpdater(t *testing.T, m *netmap.Map) *fakeNode {
	f := &fakeNode{}
	f.maps.set(m)
	u := New(Config{
		Kernel: f, Maps: f, Unreachable: f.unreachable.get, Containers: f.containers.load,
		Tasks: func() []LocalTask { return nil },
		Log:   slog.New(slog.NewTextHandler(&f.log, nil)),
	})
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { u.Run(ctx) })
	f.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(f.stop)
	synctest.Wait()
	return f
}

// after advances virtual time. It returns the total number of Apply calls and the most recently applied Spec.
func (f *fakeNode) after(d time.Duration) (int, cluster.Spec) {
	synctest.Sleep(d)
	applied := f.applied.load()
	return len(applied), applied[len(applied)-1]
}

func TestUpdaterAppliesChangesImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startUpdater(t, newMap())
		expect := func(want string) {
			t.Helper()
			if _, spec := f.after(0); describe(spec.VIPs[0]) != want {
				t.Errorf("got %q, want %q", describe(spec.VIPs[0]), want)
			}
		}
		f.maps.set(newMap(service("/db", "10.214.0.1",
			backend("10.213.2.2", netmap.Ready), backend("10.213.3.2", netmap.Ready),
			backend("10.213.4.2", netmap.Ready))))
		expect("other [10.213.2.2]")
		f.unreachable.set(map[netmap.NodeID]bool{"2": true})
		expect("other [10.213.3.2 10.213.4.2]")
		f.needs.set(cluster.AddressRequirements{Local: prefixes("10.213.3.0/24")})
		expect("other [10.213.4.2]")
		if calls, _ := f.after(time.Hour); calls != 4 {
			t.Errorf("an idle node made %d calls in total, want 4", calls)
		}
	})
}

func TestUpdaterRetriesAndLogsAFailureOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startUpdater(t, newMap())
		f.failure.set(errors.New("no nftables"))
		f.maps.set(newMap())
		failed, _ := f.after(10 * time.Minute)
		f.failure.set(nil)
		if calls, _ := f.after(time.Hour); failed < 5 || calls != failed+1 {
			t.Errorf("got %d calls while failing and %d in total", failed, calls)
		}
		f.stop()
		if log := f.log.String(); strings.Count(log, "no nftables") != 1 || !strings.Contains(log, "configured the") {
			t.Errorf("log:\n%s", log)
		}
	})
}

func TestUpdaterWaitsForTheContainerOfARestrictedTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := service("/db", "10.214.0.1", backend("10.213.1.1", netmap.Ready))
		db.AllowFrom = []string{"/web"}
		f := startUpdater(t, newMap(db))
		f.containers.set(map[string]string{"task-10.213.1.1": "recovered"})
		if calls, spec := f.after(time.Hour); calls != 2 || spec.Restrictions[0].Container != "recovered" {
			t.Errorf("after %d calls: %+v", calls, spec.Restrictions)
		}
	})
}
