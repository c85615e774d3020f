package daemon

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate"
)

// A daemon is idle most of the time. Timers and heartbeats are then its only work, and each of them wakes several
// threads for a few microseconds. An idle daemon therefore runs Go code on one thread and lets the kernel coalesce its
// timers, until it has to start a container or uses more CPU. The benchmark row run/idle-cpu measures the result.

const (
	idleAfter = 10                    // consecutive quiet seconds
	quietCPU  = 50 * time.Millisecond // the daemon counts as idle if it uses at most this much CPU time per second
	// A daemon that uses more than maxIdleMemory bytes never enters idle mode. It belongs to a large cluster, and must
	// be ready to take over as leader quickly.
	maxIdleMemory = 128 << 20
	minRegrowth   = 2 << 20 // bytes by which memory must grow before it is released again
	// minWork is the CPU time of a busy period after which memory is released even if it has hardly grown. Otherwise the
	// garbage of many such periods would add up to the allowed regrowth, which looks like a leak.
	minWork = time.Second
)

// idleState tracks whether this process is idle.
type idleState struct {
	cpuUsed      time.Duration // CPU time at the last sample
	worked       time.Duration // CPU time of the busy seconds since the last release
	quietSeconds int
	idle         bool
	baseline     int // private memory in bytes after the last release; 0 until the next sample
}

// sample is called once a second with the CPU time used so far. It reports whether to return free memory to the
// operating system.
func (s *idleState) sample(cpuUsed time.Duration, privateMemory func() int) (release bool) {
	used := cpuUsed - s.cpuUsed
	s.cpuUsed = cpuUsed
	if used > quietCPU {
		s.worked += used
		s.quietSeconds, s.idle = 0, false
		return false
	}
	if s.quietSeconds++; s.quietSeconds%idleAfter != 0 {
		return false
	}
	size := privateMemory()
	s.idle = size <= maxIdleMemory
	switch {
	case s.baseline == 0 && s.quietSeconds > idleAfter:
		s.baseline = size
	case s.baseline == 0, size > s.baseline+max(minRegrowth, s.baseline/8), s.idle && s.worked >= minWork:
		s.baseline, s.worked = 0, 0
		return true
	}
	return false
}

// wakingDriver is a container driver that takes the daemon out of idle mode before it starts a container.
type wakingDriver struct {
	isolate.Driver
	work chan<- struct{}
}

func (d wakingDriver) Start(ctx context.Context, spec isolate.Spec) (isolate.Status, error) {
	select {
	case d.work <- struct{}{}:
	default: // a signal is already pending
	}
	return d.Driver.Start(ctx, spec)
}

// idleLoop switches idle mode on and off until ctx is cancelled. If starting is true, it also undoes tuneForStartup.
func idleLoop(ctx context.Context, work <-chan struct{}, starting bool) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	s := idleState{cpuUsed: cpuTime()}
	for {
		wasIdle, started := s.idle, false
		select {
		case <-ctx.Done():
			return
		case <-work:
			s.quietSeconds, s.idle, started = 0, false, true
		case <-tick.C:
			if s.sample(cpuTime(), privateMemory) {
				runtime.GC() // the contents of a sync.Pool survive one collection
				debug.FreeOSMemory()
			}
			s.cpuUsed = cpuTime() // exclude the CPU time spent on releasing memory
			started = s.cpuUsed > maxStartupCPU
		}
		if s.idle != wasIdle || starting && started {
			starting = false
			setIdleMode(s.idle)
		}
	}
}

// setIdleMode tunes the runtime for idling, or for work. GOGC and GOMAXPROCS in the environment take precedence.
func setIdleMode(idle bool) {
	if idle {
		setTimerSlack(20*time.Millisecond, 50*time.Millisecond)
	} else {
		setTimerSlack(time.Millisecond, time.Millisecond)
	}
	if os.Getenv("GOGC") == "" {
		// An idle daemon produces little garbage. With GOGC=50, the garbage collector runs about once a minute.
		if idle {
			debug.SetGCPercent(50)
		} else {
			debug.SetGCPercent(100)
		}
	}
	switch {
	case os.Getenv("GOMAXPROCS") != "":
	case idle:
		runtime.GOMAXPROCS(1)
	default:
		runtime.SetDefaultGOMAXPROCS()
	}
}

// setTimerSlack allows the kernel to wake this process's threads late by the given times.
//
// The Go runtime's monitor thread (sysmon) polls every 20 µs after any activity, so it gets more slack. It is assumed
// to be the second thread, because runtime.main starts it first. If a later Go release changes that, another thread
// gets the larger slack while idle, and the daemon only uses more CPU. The same happens if the process may not write to
// /proc. deploy/bench/DESIGN.md compares the CPU usage with and without each slack.
func setTimerSlack(all, sysmon time.Duration) {
	entries, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return
	}
	const maxThreadID = 1 << 22 // thread IDs wrap around at this value
	var offsets []int           // thread IDs relative to the process ID; sorting them orders the threads by age
	for _, e := range entries {
		if id, err := strconv.Atoi(e.Name()); err == nil {
			offsets = append(offsets, (id-os.Getpid()+maxThreadID)%maxThreadID)
		}
	}
	slices.Sort(offsets)
	for i, offset := range offsets {
		slack := all
		if i == 1 {
			slack = sysmon
		}
		file := fmt.Sprintf("/proc/%d/timerslack_ns", (offset+os.Getpid())%maxThreadID)
		_ = os.WriteFile(file, strconv.AppendInt(nil, slack.Nanoseconds(), 10), 0)
	}
}

// cpuTime returns the CPU time that this process has used.
func cpuTime() time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // cannot fail for the calling process
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// privateMemory returns the resident bytes of this process that are not backed by a file, or 0 if that is unknown.
func privateMemory() int {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	var resident, shared int
	_, _ = fmt.Sscanf(string(text), "%d %d %d", new(int), &resident, &shared) // the kernel always writes seven numbers
	return (resident - shared) * os.Getpagesize()
}
