package cgroup

import (
	"errors"
	"maps"
	"sync"
	"time"

	"muster/telemetry"
)

// Source measures containers from their cgroup files, without eBPF. It reports neither network traffic nor a histogram
// of run-queue waits. Its counters cover the time since the cgroup was created.
type Source struct {
	mu     sync.Mutex // guards groups; never held while reading files
	groups map[string]*threads
}

// New returns a Source that works without privileges.
func New() *Source { return &Source{groups: map[string]*threads{}} }

// Name returns "cgroup".
func (*Source) Name() string { return "cgroup" }

// Add starts measuring c.
func (s *Source) Add(c telemetry.Container) error {
	g, err := Open(c)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groups[c.ID] = &threads{group: g}
	return nil
}

// Remove stops measuring a container.
func (s *Source) Remove(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.groups, id)
}

// Read samples every container that still exists.
func (s *Source) Read() (map[string]telemetry.Sample, error) {
	s.mu.Lock()
	groups := make(map[string]*threads, len(s.groups))
	maps.Copy(groups, s.groups)
	s.mu.Unlock()

	samples := make(map[string]telemetry.Sample, len(groups))
	for id, g := range groups {
		sample, err := g.sample()
		if errors.Is(err, telemetry.ErrCgroupGone) {
			continue
		}
		if err != nil {
			return nil, err // out of descriptors or memory, so the other containers would fail too
		}
		samples[id] = sample
	}
	return samples, nil
}

// ReadOne samples one container, if it still exists.
func (s *Source) ReadOne(id string) (telemetry.Sample, bool) {
	s.mu.Lock()
	g := s.groups[id]
	s.mu.Unlock()
	if g == nil {
		return telemetry.Sample{}, false
	}
	sample, err := g.sample()
	return sample, err == nil
}

// Close does nothing, because a Source holds no resources.
func (*Source) Close() error { return nil }

func (t *threads) sample() (telemetry.Sample, error) {
	s := telemetry.Sample{At: time.Now()}
	if err := t.group.Read(&s); err != nil {
		return s, err
	}
	var err error
	s.RunQueue, s.Switches, err = t.update()
	s.Preempted = t.estimatePreempted(s.RunQueue, s.Throttled)
	return s, err
}

// ReadCounters reads the CPU time and thread waits of the given containers. It is cheap enough to call many times per second.
func (s *Source) ReadCounters(ids []string) (map[string]telemetry.Counters, error) {
	pulses := make(map[string]telemetry.Counters, len(ids))
	for _, id := range ids {
		s.mu.Lock()
		t := s.groups[id]
		s.mu.Unlock()
		if t == nil {
			continue
		}
		var f fileReader
		sample := telemetry.Sample{At: time.Now()}
		t.group.readCPUAndThrottling(&f, &sample)
		waited, _, err := t.update()
		if err = errors.Join(err, t.group.checkComplete(&f)); errors.Is(err, telemetry.ErrCgroupGone) {
			continue
		}
		if err != nil {
			return nil, err
		}
		pulses[id] = telemetry.Counters{At: sample.At, CPU: sample.CPU, Preempted: t.estimatePreempted(waited, sample.Throttled)}
	}
	return pulses, nil
}
