package bpf

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"os"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"muster/telemetry"
	"muster/telemetry/cgroup"
)

// filesBudget limits the CPU time that one Read spends on cgroup files. At one Read per second, it keeps the total
// cost of measuring at about 1 % of a CPU. Each Read starts with the containers whose files were read longest ago.
const filesBudget = 8 * time.Millisecond

// These errors describe why the eBPF programs cannot measure a container.
var (
	errFull    = errors.New("too many containers for the eBPF maps")
	errOutside = errors.New("not in the cgroup2 hierarchy")
)

// Source measures containers with eBPF programs. It is safe for concurrent use.
type Source struct {
	log  *slog.Logger
	tree hierarchy

	mu              sync.Mutex // serializes changes and reads; kernel calls made while holding it return quickly
	p               *programs
	counters        *counters
	all             map[string]*container
	places          []*container   // containers with eBPF counters, by slot index; index 0 is unused
	occupants       map[int]string // the ID of the current or last container in each slot
	levels          levels
	version         uint32         // version of the container list that the eBPF programs last received
	warnedFallback  bool           // the warning about falling back to cgroup files has been logged
	warnedAddedCPUs bool           // the warning about added CPUs has been logged
	fallback        *cgroup.Source // measures the CPU wait times of containers that have no eBPF counters
}

type container struct {
	id        string
	key       uint64 // inode of the cgroup2 directory
	place     int    // index of the container's counters, or 0 if it is measured only from cgroup files
	level     int
	revocable bool
	group     *cgroup.Group
	priorCPU  time.Duration // CPU time used before the container was added

	partOf *container // the container that this one is split from, or nil
	parts  *parts     // nil unless containers have been split from this one

	files      telemetry.Sample // latest values from the cgroup files
	readAt     time.Time        // when the cgroup files were last read
	gone       bool
	unreadable bool // the last attempt to read the cgroup files failed, so their values are unknown
}

// Open loads the eBPF programs. It requires a kernel with BTF, and either root or CAP_BPF, CAP_PERFMON and
// CAP_NET_ADMIN. If it fails, the caller can fall back to telemetry/cgroup. log may be nil.
func Open(log *slog.Logger) (*Source, error) { return open(log, options{}) }

// options lets tests simulate kernel limits and failures.
type options struct {
	places      int    // maximum number of containers plus one [the size of the map]
	copies      int    // maximum number of daemons that attach the programs [maxCopies]
	failProgram string // name of a program that fails to load
}

func open(log *slog.Logger, o options) (*Source, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	tree, err := findHierarchy()
	if err != nil {
		return nil, err
	}
	p, err := load(tree.mount, o, log)
	if err != nil {
		return nil, err
	}
	s := &Source{log: log, tree: tree, p: p, all: map[string]*container{}, occupants: map[int]string{}, levels: levels{},
		fallback: cgroup.New()}
	if s.counters, err = p.counters(); err == nil {
		s.places = make([]*container, cmp.Or(o.places, s.counters.places))
		err = s.tree.detectNamespaceDepth(p.level)
	}
	if err != nil {
		return nil, errors.Join(err, p.close())
	}
	return s, nil
}

// Name returns "ebpf".
func (*Source) Name() string { return "ebpf" }

// Close unloads the programs from the kernel.
func (s *Source) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.p.close()
}

// Add starts measuring c. The CPU time that the container's cgroup has already used is included in the results, so the
// total stays correct after a daemon restart.
//
// The eBPF programs count a nested container as part of its outermost container. Otherwise, processes that wait for
// each other would appear to be preempted by other containers. The nested container's own usage is read from its cgroup
// files.
func (s *Source) Add(c telemetry.Container) error {
	group, err := cgroup.Open(c)
	if err != nil {
		return fmt.Errorf("measure %s: %w", c.ID, err)
	}
	n := &container{id: c.ID, group: group}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(c.ID)
	if c.Nested {
		return s.addWithoutCounters(n, c)
	}
	outer := s.all[c.SplitFrom]
	err = s.insert(n, outer)
	if errors.Is(err, errFull) || errors.Is(err, ErrCgroupDepth) || errors.Is(err, errOutside) {
		if !s.warnedFallback {
			s.log.Warn("eBPF cannot measure some containers, falling back to cgroup files", "container_id", n.id, "err", err)
		}
		s.warnedFallback = true
		return s.addWithoutCounters(n, c)
	}
	if err != nil {
		return fmt.Errorf("measure %s: %w", n.id, err)
	}
	if outer != nil {
		outer.addPart(n)
	}
	s.all[n.id] = n
	return nil
}

// addWithoutCounters registers a container that is measured only from its cgroup files.
func (s *Source) addWithoutCounters(n *container, c telemetry.Container) error {
	if err := s.fallback.Add(c); err != nil {
		return fmt.Errorf("measure %s: %w", n.id, err)
	}
	s.readFiles(n)
	s.all[n.id] = n
	return nil
}

// identify determines the inode and the depth of a container's cgroup. The eBPF programs recognize the container by
// these two values.
func (s *Source) identify(n *container) error {
	dir := n.group.Unified()
	if dir == "" {
		return errOutside
	}
	st, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return telemetry.ErrCgroupGone
	}
	if err != nil {
		return err
	}
	n.key = st.Sys().(*syscall.Stat_t).Ino
	if n.level, err = s.tree.level(dir); err != nil {
		return fmt.Errorf("%w: %w", errOutside, err)
	}
	return nil
}

// insert allocates eBPF counters for the container n, and records the CPU time that the container has already used.
// outer is the container that n is split from, or nil.
func (s *Source) insert(n, outer *container) error {
	if err := s.identify(n); err != nil {
		return err
	}
	if err := s.allocatePlace(n); err != nil {
		return err
	}
	s.levels[n.level]++
	err := s.publish()
	if err == nil && outer != nil && outer.place != 0 {
		// The programs have cached outer as the container of n's threads.
		err = s.counters.setField(outer.place, versionField, s.version)
	}
	if err == nil {
		err = s.measurePriorCPU(n)
	}
	if err != nil {
		s.releasePlace(n)
		return err
	}
	s.readFiles(n)
	return nil
}

// allocatePlace assigns the first free counter slot to the container n and zeroes its counters.
func (s *Source) allocatePlace(n *container) error {
	place := 1
	for place < len(s.places) && s.places[place] != nil {
		place++
	}
	if place == len(s.places) {
		return errFull
	}
	if err := s.counters.reset(place, usage{Version: s.version + 1, Id: n.key, Level: uint32(n.level)}); err != nil {
		return err
	}
	err := s.p.places.Update(n.key, uint32(place), ebpf.UpdateNoExist)
	if errors.Is(err, ebpf.ErrKeyExist) {
		return errors.New("the cgroup already belongs to another container")
	}
	if err != nil {
		return fmt.Errorf("add the container's cgroup to the eBPF map: %w", err)
	}
	n.place, s.places[place], s.occupants[place] = place, n, n.id
	return nil
}

// measurePriorCPU computes the CPU time that the container n used before eBPF counting started. It subtracts the eBPF
// counters from the kernel's cgroup accounting. If the cgroup's CPU time cannot be read, counting starts from zero.
//
// The two values cannot be read atomically, and the container may use CPU time between the two reads. measurePriorCPU
// therefore tries several times, and uses the attempt during which the container used the least CPU.
func (s *Source) measurePriorCPU(n *container) error {
	least := time.Duration(math.MaxInt64)
	for range 5 {
		before, err := n.group.CPU()
		if err != nil {
			return nil
		}
		if err := s.counters.flush(); err != nil {
			return err
		}
		counted, err := s.sumWithParts(n)
		if err != nil {
			return err
		}
		after, err := n.group.CPU()
		if err != nil {
			return nil
		}
		used := after - before
		if used < least {
			least, n.priorCPU = used, max(0, before+used/2-time.Duration(counted.Cpu))
		}
		if used == 0 {
			return nil
		}
	}
	return nil
}

// publish writes the cgroup depths of the containers to the eBPF programs, and increments the version. A new version
// makes the programs look up the threads that have no container again. The version is written last, so a program that
// sees the new version also sees the new depths.
func (s *Source) publish() error {
	list, err := s.levels.deepestFirst()
	if err != nil {
		return err
	}
	for _, version := range []uint32{s.version, s.version + 1} {
		if err := s.p.globals.Put(uint32(0), globals{list, version}); err != nil {
			return fmt.Errorf("write the container cgroup levels to the eBPF map: %w", err)
		}
	}
	s.version++
	return nil
}

// Remove stops measuring a container.
func (s *Source) Remove(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(id)
}

func (s *Source) remove(id string) {
	n := s.all[id]
	if n == nil {
		return
	}
	delete(s.all, id)
	s.fallback.Remove(id)
	if n.partOf != nil {
		s.removePart(n)
	}
	if n.place != 0 {
		s.releasePlace(n)
	}
}

// releasePlace removes the container n from the eBPF maps and frees its counter slot.
func (s *Source) releasePlace(n *container) {
	s.levels.remove(n.level)
	if err := errors.Join(s.p.places.Delete(n.key), s.counters.reset(n.place, usage{}), s.publish()); err != nil {
		s.log.Warn("failed to remove container from the eBPF maps", "container_id", n.id, "err", err)
	}
	s.places[n.place] = nil
	n.place = 0
}

// Read samples every container whose cgroup exists. The eBPF counters are current. Values from cgroup files may be
// stale if there are too many containers to read within filesBudget.
func (s *Source) Read() (map[string]telemetry.Sample, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refreshFiles()
	if cpus, err := presentCPUs(); !s.warnedAddedCPUs && err == nil && cpus > s.counters.cpus {
		s.warnedAddedCPUs = true
		s.log.Warn("CPUs were added; usage on them is not measured until the daemon restarts")
	}
	if err := s.counters.flush(); err != nil {
		return nil, err
	}
	at := time.Now()
	samples := make(map[string]telemetry.Sample, len(s.all))
	for id, n := range s.all {
		switch {
		case n.gone || n.unreadable:
		case n.place == 0:
			samples[id] = n.files
		default:
			counted, err := s.sumWithParts(n)
			if err != nil {
				return nil, err
			}
			samples[id] = s.sample(n, &counted, at)
		}
	}
	return samples, nil
}

// ReadCounters returns the CPU time and preemption time of the given containers. It reads cgroup files only for containers
// that have no eBPF counters.
func (s *Source) ReadCounters(ids []string) (map[string]telemetry.Counters, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.counters.flush(); err != nil {
		return nil, err
	}
	at := time.Now()
	pulses := make(map[string]telemetry.Counters, len(ids))
	var rest []string
	for _, id := range ids {
		n := s.all[id]
		switch {
		case n == nil:
		case n.place == 0:
			rest = append(rest, id)
		default:
			counted, err := s.sumWithParts(n)
			if err != nil {
				return nil, err
			}
			pulses[id] = telemetry.Counters{
				At: at, CPU: n.priorCPU + time.Duration(counted.Cpu),
				Preempted: time.Duration(counted.Preempted), Unrelated: time.Duration(counted.Unrelated),
			}
		}
	}
	others, err := s.fallback.ReadCounters(rest)
	maps.Copy(pulses, others)
	return pulses, err
}

// MarkRevocable implements telemetry.RevocableMarker.
func (s *Source) MarkRevocable(ids []string) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if n := s.all[id]; n != nil && n.place != 0 && !n.revocable && err == nil {
			err = s.counters.setField(n.place, revocableField, 1)
			n.revocable = err == nil
		}
	}
	return err
}

// ReadOne samples one container. If its cgroup no longer exists, the sample contains the last values read from the
// cgroup files.
func (s *Source) ReadOne(id string) (telemetry.Sample, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.all[id]
	if n == nil {
		return telemetry.Sample{}, false
	}
	if n.place == 0 {
		s.readFiles(n)
		return n.files, n.hasFileSample()
	}
	if err := s.counters.flush(); err != nil {
		return telemetry.Sample{}, false
	}
	counted, err := s.sumWithParts(n)
	if err != nil {
		return telemetry.Sample{}, false
	}
	at := time.Now()
	s.readFiles(n)
	return s.sample(n, &counted, at), n.hasFileSample()
}

// hasFileSample reports whether the container's cgroup files have ever been read successfully.
func (n *container) hasFileSample() bool { return !n.files.At.IsZero() }

// refreshFiles reads the containers' cgroup files, least recently read first, until filesBudget is used up.
func (s *Source) refreshFiles() {
	queue := slices.SortedFunc(maps.Values(s.all), func(a, b *container) int { return a.readAt.Compare(b.readAt) })
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := threadCPUTime()
	for _, n := range queue {
		if n.gone {
			continue
		}
		s.readFiles(n)
		if threadCPUTime()-began > filesBudget {
			return
		}
	}
}

// threadCPUTime does not advance while the thread waits for a CPU, so a busy machine gets fresh readings too.
func threadCPUTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // fails only for an invalid clock or address
	return time.Duration(t.Nano())
}

func (s *Source) readFiles(n *container) {
	fresh := telemetry.Sample{At: time.Now()}
	err := n.group.Read(&fresh)
	n.gone = errors.Is(err, telemetry.ErrCgroupGone)
	n.unreadable = err != nil && !n.gone
	if err == nil {
		n.files = fresh
	}
	n.readAt = time.Now()
}

// sample merges the eBPF counters with the values from the cgroup files.
func (s *Source) sample(n *container, u *usage, at time.Time) telemetry.Sample {
	out := n.files
	out.At = at
	out.CPU = n.priorCPU + time.Duration(u.Cpu)
	out.CPUUser, out.CPUSys = splitCPUTime(out.CPU, n.files.CPUUser, n.files.CPUSys)
	out.RunQueue, out.Preempted = time.Duration(u.RunDelay), time.Duration(u.Preempted)
	out.Unrelated = time.Duration(u.Unrelated)
	out.Delays = u.Delays
	out.Switches = u.Switches
	out.MinorFlt, out.MajorFlt = u.MinFlt, u.MajFlt
	out.ReadBytes, out.WriteBytes = u.ReadBytes, u.WriteBytes
	out.RxBytes, out.TxBytes = u.RxBytes, u.TxBytes
	out.RxPackets, out.TxPackets = u.RxPackets, u.TxPackets
	out.OOMKills = max(uint64(u.OomKills), n.files.OOMKills)
	return out
}

// splitCPUTime divides the total CPU time into user and system time, in the ratio that the kernel last reported.
func splitCPUTime(cpu, user, sys time.Duration) (time.Duration, time.Duration) {
	if user+sys <= 0 {
		return 0, 0
	}
	u := time.Duration(float64(cpu) * (float64(user) / float64(user+sys)))
	return u, cpu - u
}
