package telemetry

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// manualSource is a Source with one container, "a", whose CPU time the test sets.
type manualSource struct {
	steadySource
	cpu, polls atomic.Int64
}

func (s *manualSource) ReadOne(string) (Sample, bool) {
	return Sample{At: time.Now(), CPU: time.Duration(s.cpu.Load())}, true
}

func (s *manualSource) Read() (map[string]Sample, error) {
	s.polls.Add(1)
	sample, _ := s.ReadOne("a")
	return map[string]Sample{"a": sample}, nil
}

func (s *manualSource) pollsDuring(d time.Duration) int64 {
	before := s.polls.Load()
	synctest.Sleep(d)
	return s.polls.Load() - before
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestIdleContainersArePolledRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &manualSource{added: map[string]time.Time{}}
		m := startMonitor(t, src, nil)
		idle := m.Idle()
		if err := m.Add(Container{ID: "a", Cgroups: someCgroup}); err != nil {
			t.Fatal(err)
		}
		if !isClosed(idle) || m.Idle() != nil {
			t.Error("the monitor stayed idle after a container was added")
		}
		if n := src.pollsDuring(time.Second); n != 1 {
			t.Errorf("a new container was polled %d times in its first second, want 1", n)
		}
		if n := src.pollsDuring(64 * time.Second); n != 6 {
			t.Errorf("an idle container was polled %d times in 64 s, want 6", n)
		}
		if u, _ := m.Usage("a"); !u.At.Equal(time.Now()) {
			t.Errorf("Usage() returned a sample that is %v old, want a fresh one", time.Since(u.At))
		}

		idle = m.Idle()
		src.cpu.Add(int64(time.Second))
		src.pollsDuring(10 * time.Second)
		if !isClosed(idle) {
			t.Error("the monitor stayed idle after the container used CPU time")
		}
		if n := src.pollsDuring(5 * time.Second); n != 5 {
			t.Errorf("a busy container was polled %d times in 5 s, want 5", n)
		}
	})
}

func TestContainerThatIsBusyAtItsStartIsPolledForAWholeWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &manualSource{added: map[string]time.Time{}}
		m := startMonitor(t, src, nil)
		if err := m.Add(Container{ID: "a", Cgroups: someCgroup}); err != nil {
			t.Fatal(err)
		}
		src.cpu.Add(int64(50 * time.Millisecond))
		if n := src.pollsDuring(15 * time.Second); n != 11 {
			t.Errorf("the container was polled %d times in 15 s, want 11", n)
		}
	})
}
