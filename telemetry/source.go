package telemetry

import (
	"errors"
	"time"
)

// ErrCgroupGone is returned when a container's cgroup does not exist or has been removed.
var ErrCgroupGone = errors.New("cgroup no longer exists")

// Container identifies a container that a Source should measure.
type Container struct {
	ID      string
	Cgroups map[string]string // cgroup directories by v1 controller name; the key "" is cgroup2
	Nested  bool              // the container runs inside another container and is included in its measurements
	// SplitFrom is the ID of a container whose cgroup encloses this one. A Source includes this container in the
	// samples of that container, and a Monitor subtracts it again, so that nothing is reported twice.
	SplitFrom string
}

// Sample holds a container's resource measurements at one point in time. The counters cover the time since the
// container was added.
type Sample struct {
	At                               time.Time
	CPU                              time.Duration // total CPU time, user and system
	CPUUser                          time.Duration // 0 if the source cannot distinguish user from system time
	CPUSys                           time.Duration
	RunQueue                         time.Duration // time spent runnable and waiting for a CPU
	Preempted                        time.Duration // part of RunQueue during which other containers had the CPU; excludes throttling
	Unrelated                        time.Duration // part of Preempted that is known not to be behind a revocable container
	Delays                           [24]uint64    // histogram of run-queue waits, bucketed by log2 of microseconds
	Switches                         uint64        // number of times a thread was switched off a CPU
	MinorFlt                         uint64
	MajorFlt                         uint64
	ReadBytes, WriteBytes            uint64 // block I/O requested by the container's processes
	RxBytes, TxBytes                 uint64
	RxPackets, TxPackets             uint64
	OOMKills                         uint64
	Throttled                        time.Duration // time throttled by the container's own CPU quota
	Periods, ThrottledPeriods        uint64
	MemTotal, MemRSS, MemCache       uint64 // bytes, from cgroup files
	MemWorkingSet, MemLimit, MemSwap uint64
	MemMapped, MemUnevictable        uint64 // bytes of memory-mapped files; bytes that cannot be reclaimed
	MemRefaulted                     uint64 // bytes of files reread after leaving the cache; 0 on older kernels
	MemTotalPeak                     uint64 // the kernel's record of the highest MemTotal; 0 on cgroup v2 before Linux 5.19
	// Page faults as of the memory values. On cgroup v1, those of huge pages are counted for the whole machine.
	MemFaults, MemHugeFaults uint64
	Processes                uint64
}

// Source reads the resource counters of containers. Implementations are safe for concurrent use.
type Source interface {
	// Name identifies the implementation: "ebpf" or "cgroup".
	Name() string
	// Add starts measuring c, replacing any container with the same ID. It returns ErrCgroupGone if the container's
	// cgroup does not exist.
	Add(c Container) error
	Remove(id string)
	// Read returns one sample per container. Containers whose cgroup no longer exists are omitted without an error.
	Read() (map[string]Sample, error)
	Close() error
}

// SingleReader is an optional interface for a Source that can sample a single container cheaply. Until Remove is
// called, the Source may return a sample even if the container's cgroup is gone.
type SingleReader interface {
	ReadOne(id string) (Sample, bool)
}

// Counters is a lightweight sample of one container, for high-frequency polling. Its fields have the same meaning as
// the corresponding fields of Sample.
type Counters struct {
	At                        time.Time
	CPU, Preempted, Unrelated time.Duration
}

// CounterReader is an optional interface for a Source that can sample selected containers many times per second.
type CounterReader interface {
	ReadCounters(ids []string) (map[string]Counters, error)
}

// RevocableMarker is an optional interface for a Source that measures Sample.Unrelated.
type RevocableMarker interface {
	// MarkRevocable marks containers as revocable until they are removed. It ignores unknown IDs.
	MarkRevocable(ids []string) error
}

// WaitCauseReader is an optional interface for a Source that records behind whom containers wait for a CPU.
type WaitCauseReader interface {
	// TakeWaitCauses returns the largest causes of a container's waits since the last call, by container ID. The ID ""
	// stands for the processes outside containers.
	TakeWaitCauses(id string) (map[string]time.Duration, error)
}

func (s *Sample) counters() Counters { return Counters{s.At, s.CPU, s.Preempted, s.Unrelated} }

func (c Counters) minus(o Counters) Counters {
	return Counters{c.At, c.CPU - o.CPU, c.Preempted - o.Preempted, c.Unrelated - o.Unrelated}
}
