package bpf

import (
	"fmt"
	"time"
	"unsafe"
)

// causeUnit is the unit of the times in struct turn.
const causeUnit = 1024 * time.Nanosecond

// TakeWaitCauses implements telemetry.WaitCauseReader. A wait that ends during the call can be lost.
func (s *Source) TakeWaitCauses(id string) (map[string]time.Duration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.all[id]
	if n == nil || n.place == 0 {
		return nil, nil
	}
	causes := map[string]time.Duration{}
	var u usage
	var zeros [unsafe.Sizeof(u.Causes)]byte
	for cpu := range s.counters.cpus {
		at := s.counters.offset(cpu, n.place)
		if _, err := s.counters.mem.ReadAt(rawBytes(&u), at); err != nil {
			return nil, fmt.Errorf("read the causes of waits: %w", err)
		}
		if _, err := s.counters.mem.WriteAt(zeros[:], at+int64(unsafe.Offsetof(u.Causes))); err != nil {
			return nil, fmt.Errorf("clear the causes of waits: %w", err)
		}
		for _, c := range u.Causes {
			if c.Holder != 0 {
				causes[s.occupants[int(c.Holder)-1]] += time.Duration(c.Time) * causeUnit
			}
		}
	}
	return causes, nil
}

// TakeWaitCauses implements telemetry.WaitCauseReader.
func (o *OnDemand) TakeWaitCauses(id string) (map[string]time.Duration, error) {
	if s, loaded := o.current().(*Source); loaded {
		return s.TakeWaitCauses(id)
	}
	return nil, nil
}
