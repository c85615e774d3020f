package telemetry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// steadySource is a Source whose containers use half a CPU and 1 kB/s, forever.
type steadySource struct {
	mu    sync.Mutex
	added map[string]time.Time
	err   error
	reads int
}

func (s *steadySource) Name() string { return "steady" }
func (s *steadySource) Close() error { return nil }

func (s *steadySource) Add(c Container) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(c.Cgroups) == 0 {
		return ErrCgroupGone
	}
	s.added[c.ID] = time.Now()
	return nil
}

func (s *steadySource) Remove(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.added, id)
}

func (s *steadySource) Read() (map[string]Sample, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	all := map[string]Sample{}
	for id, at := range s.added {
		all[id] = sampleAfter(time.Since(at))
	}
	return all, s.err
}

func (s *steadySource) ReadOne(id string) (Sample, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.added[id]
	return sampleAfter(time.Since(at)), ok
}

func sampleAfter(d time.Duration) Sample {
	s := Sample{At: time.Now(), CPU: d / 2, RunQueue: d / 10, TxBytes: uint64(1000 * d.Seconds()), MemWorkingSet: 42}
	s.Delays[DelayBucket(100*time.Microsecond)] = uint64(98 * d.Seconds())
	s.Delays[DelayBucket(5*time.Millisecond)] = uint64(2 * d.Seconds())
	return s
}

func startMonitor(t *testing.T, src Source, log *slog.Logger) *Monitor {
	m := NewMonitor(Config{}, src, log)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- m.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return m
}

var someCgroup = map[string]string{"": "/somewhere"}

func TestUsageHasRatesOverTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMonitor(t, &steadySource{added: map[string]time.Time{}}, nil)
		if err := m.Add(Container{ID: "a", Cgroups: someCgroup}); err != nil {
			t.Fatal(err)
		}
		u, ok := m.Usage("a")
		if !ok || u.Rate.Window != 0 {
			t.Errorf("first Usage() = %+v, %v; want a sample without rates", u, ok)
		}
		synctest.Sleep(30 * time.Second)
		u, ok = m.Usage("a")
		if !ok || u.Source != "steady" || u.Final || u.MemWorkingSet != 42 || u.CPU != 15*time.Second {
			t.Errorf("Usage() = %+v, %v; want 15s of CPU time and a working set of 42 from source steady", u, ok)
		}
		r := u.Rate
		if r.Window != 10*time.Second || r.CPUs != .5 || r.RunQueue != .1 || r.TxBytes != 1000 {
			t.Errorf("got rates %+v, want 0.5 CPUs, run queue 0.1 and 1000 B/s sent over 10s", r)
		}
		if r.WaitP50 != 128*time.Microsecond || r.WaitP99 != 8192*time.Microsecond {
			t.Errorf("unexpected wait percentiles %v and %v", r.WaitP50, r.WaitP99)
		}
	})
}

func TestShortLivedContainerHasFinalUsage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMonitor(t, &steadySource{added: map[string]time.Time{}}, nil)
		if err := m.Add(Container{ID: "short", Cgroups: someCgroup}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(200 * time.Millisecond)
		m.Remove("short")
		m.Remove("short")
		u, ok := m.Usage("short")
		if !ok || !u.Final || u.CPU != 100*time.Millisecond || u.Rate.CPUs != .5 {
			t.Errorf("Usage() = %+v, %v; want a final sample with 100ms of CPU time at 0.5 CPUs", u, ok)
		}
		if all := m.All(); len(all) != 0 {
			t.Errorf("containers are still measured: %v", all)
		}
	})
}

func TestFinalUsageIsEvictedOldestFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMonitor(Config{MaxRemoved: 2}, &steadySource{added: map[string]time.Time{}}, nil)
		for i := range 3 {
			id := fmt.Sprint(i)
			if err := m.Add(Container{ID: id, Cgroups: someCgroup}); err != nil {
				t.Fatal(err)
			}
			m.Remove(id)
		}
		for id, want := range map[string]bool{"0": false, "1": true, "2": true, "never": false} {
			if _, ok := m.Usage(id); ok != want {
				t.Errorf("usage of container %s is retained = %v, want %v", id, ok, want)
			}
		}
	})
}

func TestAddAgainStartsANewWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMonitor(t, &steadySource{added: map[string]time.Time{}}, nil)
		c := Container{ID: "a", Cgroups: someCgroup}
		for range 2 {
			if err := m.Add(c); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5*time.Second + time.Millisecond)
		}
		if u, _ := m.Usage("a"); u.Rate.Window != 5*time.Second-time.Millisecond || u.Rate.CPUs != .5 {
			t.Errorf("got rates %+v, want 0.5 CPUs over a window of 4.999s", u.Rate)
		}
		if len(m.All()) != 1 {
			t.Error("want exactly one container")
		}
	})
}

func TestAddRejectsVanishedContainer(t *testing.T) {
	m := NewMonitor(Config{}, &steadySource{added: map[string]time.Time{}}, nil)
	if err := m.Add(Container{ID: "gone"}); !errors.Is(err, ErrCgroupGone) {
		t.Errorf("got %v", err)
	}
	if _, ok := m.Usage("gone"); ok {
		t.Error("a removed container still has usage")
	}
}

func TestFailingSourceIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text bytes.Buffer
		src := &steadySource{added: map[string]time.Time{}, err: errors.New("no counters")}
		m := startMonitor(t, src, slog.New(slog.NewTextHandler(&text, nil)))
		synctest.Sleep(10 * time.Second)
		if src.reads > 0 {
			t.Errorf("the source was read %d times without any container", src.reads)
		}
		if err := m.Add(Container{ID: "a", Cgroups: someCgroup}); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(10 * time.Second)
		if n := strings.Count(text.String(), "no counters"); n != 1 || src.reads < 9 {
			t.Errorf("the error was logged %d times in %d reads, want once", n, src.reads)
		}
	})
}

func TestDelayBuckets(t *testing.T) {
	for wait, want := range map[time.Duration]int{
		-1: 0, 0: 0, 999: 0, time.Microsecond: 1, 2 * time.Microsecond: 2, 3 * time.Microsecond: 2,
		4 * time.Microsecond: 3, time.Millisecond: 10, time.Second: 20, time.Hour: 23,
	} {
		if got := DelayBucket(wait); got != want {
			t.Errorf("DelayBucket(%v) = %d, want %d", wait, got, want)
		}
	}
}

func TestResetCountersGiveNoRates(t *testing.T) {
	at := time.Now()
	first := Sample{At: at, CPU: time.Hour, TxBytes: 1 << 40, Delays: [24]uint64{3: 7}}
	r := ratesOf(first, Sample{At: at.Add(time.Second)})
	if r != (Rates{Window: time.Second}) {
		t.Errorf("got rates %+v after the counters were reset, want zero rates", r)
	}
}
