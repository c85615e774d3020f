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

// A daemon has nothing to do most of the time: then timers and the heartbeats of its peers
// are all its work, and each of them wakes some threads for a few microseconds. So at rest
// it runs Go code on one thread, and timers wait for each other, until a container is to be
// started or a second is not quiet.

const (
	atRest   = 10                    // quiet seconds, one after the other, before a daemon is at rest
	calm     = 50 * time.Millisecond // of CPU time, at most, in a quiet second
	lightest = 128 << 20             // bytes, at most: who has more knows a large cluster, and must be quick when its leader dies
	regrown  = 2 << 20               // bytes, at least, by which its memory grows before it is cleaned up anew
)

// repose is what is known of whether this process is at rest.
type repose struct {
	used  time.Duration // of CPU time, at the last look
	quiet int           // seconds
	rests bool

	own, mapped mark
}

// footprint is what this process has in memory, in bytes: of its own, and of files such as its program.
type footprint struct{ own, mapped int }

// mark is how many bytes a process at rest had after it let go of what it could; 0: that is to be seen yet.
type mark int

// outgrown says whether it is time to let go again. A process that has only just come to rest sets no mark.
func (m *mark) outgrown(size int, justCome bool) bool {
	switch was := int(*m); {
	case was == 0 && !justCome:
		*m = mark(size)
	case was == 0, size > was+max(regrown, was/8):
		*m = 0
		return true
	}
	return false
}

// look is called once a second with the CPU time that this process has used. It says whether it
// is time to clean up its own memory, and to forget its program.
func (r *repose) look(used time.Duration, memory func() footprint) (clean, forget bool) {
	quiet := used-r.used <= calm
	r.used = used
	if !quiet {
		r.quiet, r.rests = 0, false
		return false, false
	}
	if r.quiet++; r.quiet%atRest != 0 {
		return false, false
	}
	has, rested := memory(), r.rests
	r.rests = has.own <= lightest
	return r.own.outgrown(has.own, r.quiet == atRest), r.rests && r.mapped.outgrown(has.mapped, !rested)
}

// rousing ends the rest before a container starts.
type rousing struct {
	isolate.Driver
	work chan<- struct{}
}

func (d rousing) Start(ctx context.Context, spec isolate.Spec) (isolate.Status, error) {
	select {
	case d.work <- struct{}{}:
	default: // that has been said
	}
	return d.Driver.Start(ctx, spec)
}

// rest keeps this process light whenever it is at rest, until ctx ends.
func rest(ctx context.Context, work <-chan struct{}) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	r := repose{used: cpuTime()}
	for {
		select {
		case <-ctx.Done():
			return
		case <-work:
			if r.rests {
				slowDown(false)
			}
			r.quiet, r.rests = 0, false
			continue
		case <-tick.C:
		}
		before := r.rests
		clean, forget := r.look(cpuTime(), memory)
		if clean {
			debug.FreeOSMemory()
		}
		if forget {
			forgetProgram()
		}
		r.used = cpuTime()
		if r.rests != before {
			slowDown(r.rests)
		}
	}
}

// slowDown begins the rest, or ends it.
func slowDown(rests bool) {
	if rests {
		drowse(20*time.Millisecond, 50*time.Millisecond)
	} else {
		drowse(time.Millisecond, time.Millisecond)
	}
	if os.Getenv("GOGC") == "" { // whoever set it knows better
		if rests { // what little garbage there is, is collected once a minute
			debug.SetGCPercent(50)
		} else {
			debug.SetGCPercent(100)
		}
	}
	switch {
	case os.Getenv("GOMAXPROCS") != "": // likewise
	case rests:
		runtime.GOMAXPROCS(1)
	default:
		runtime.SetDefaultGOMAXPROCS()
	}
}

// drowse lets the threads that there are wake up so much late. One of them, which the runtime
// has to watch the others, looks around every 20 µs whenever there was a little to do: a
// quarter of what a leader without work costs. Where it may not, it costs that.
func drowse(all, watcher time.Duration) {
	entries, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return
	}
	const most = 1 << 22 // of thread IDs, which begin anew then
	var threads []int    // in the order in which they began
	for _, e := range entries {
		if id, err := strconv.Atoi(e.Name()); err == nil {
			threads = append(threads, (id-os.Getpid()+most)%most)
		}
	}
	slices.Sort(threads)
	for i, t := range threads {
		late := all
		if i == 1 { // the first that the runtime starts, see runtime.main
			late = watcher
		}
		file := fmt.Sprintf("/proc/%d/timerslack_ns", (t+os.Getpid())%most)
		_ = os.WriteFile(file, strconv.AppendInt(nil, late.Nanoseconds(), 10), 0)
	}
}

// cpuTime is what this process has used.
func cpuTime() time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // of this process there always is one
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// memory is what this process has now.
func memory() footprint {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return footprint{}
	}
	var pages, shared int
	_, _ = fmt.Sscanf(string(text), "%d %d %d", new(int), &pages, &shared) // the kernel writes seven numbers
	return footprint{own: (pages - shared) * os.Getpagesize(), mapped: shared * os.Getpagesize()}
}
