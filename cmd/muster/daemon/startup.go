package daemon

import (
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"muster/cmd/muster/startupgc"
)

// A daemon that starts on an overloaded machine should add little to the load. Two things would use much of its CPU
// time: garbage collection while the heap is still growing, and the Go runtime's monitor thread, which keeps polling
// while the other threads wait for a CPU. The daemon slows both down until it starts a container, becomes idle or has
// used maxStartupCPU. The benchmark rows fleet/restart-* measure the result.

const maxStartupCPU = 500 * time.Millisecond

// tuneForStartup tunes the runtime for the start of the daemon, and reports whether the machine is overloaded. In that
// case, the caller must call setIdleMode later.
func tuneForStartup() (overloaded bool) {
	// Otherwise long-lived objects would be scattered over a large heap, which could then not be released.
	startupgc.Restore()
	schedstat, _ := os.ReadFile("/proc/self/schedstat") // not every kernel provides this file
	if !isStarved(string(schedstat)) {
		setTimerSlack(time.Millisecond, time.Millisecond)
		return false
	}
	setTimerSlack(time.Millisecond, 10*time.Millisecond)
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	return true
}

// isStarved reports whether a thread has spent several times longer waiting for a CPU than running. Its input is the
// content of the thread's schedstat file. Linux: Documentation/scheduler/sched-stats.rst.
func isStarved(schedstat string) bool {
	var ran, waited time.Duration
	_, err := fmt.Sscanf(schedstat, "%d %d", &ran, &waited)
	return err == nil && waited > 4*ran
}
