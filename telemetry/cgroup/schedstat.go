package cgroup

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
)

// threads sums two statistics that the kernel keeps only per thread: the run-queue delay and the number of times the
// thread was scheduled. When a thread exits, its activity since the last reading is lost.
type threads struct {
	group *Group

	mu       sync.Mutex // serializes updates
	seen     map[string]schedstat
	waited   time.Duration
	switches uint64

	// The following fields are the state of estimatePreempted.
	counted, throttled time.Duration // total wait time and throttled time processed so far
	pendingThrottled   time.Duration // recent throttled time that has not yet appeared as wait time
	preempted          time.Duration
}

type schedstat struct {
	waited   time.Duration
	switches uint64
}

// update adds the threads' wait times and context switches since the previous call to the totals, and returns the
// totals. After an error the totals are unchanged, and the next call includes the missed interval.
func (t *threads) update() (waited time.Duration, switches uint64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var f fileReader
	now := map[string]schedstat{}
	for _, tid := range t.group.tids(&f) {
		if st, ok := f.schedstat(tid); ok {
			now[tid] = st
		}
	}
	if f.err != nil {
		return 0, 0, fmt.Errorf("read thread wait times: %w", f.err)
	}
	for tid, st := range now {
		before := t.seen[tid]
		if st.waited < before.waited || st.switches < before.switches {
			before = schedstat{} // the thread ID was reused
		}
		t.waited += st.waited - before.waited
		t.switches += st.switches - before.switches
	}
	t.seen = now
	return t.waited, t.switches, nil
}

// estimatePreempted estimates how much of the total wait time was caused by other containers. It subtracts the time for
// which the container was throttled by its own quota. The result never decreases. It includes time spent waiting for
// the container's own threads, because the files do not report that time separately.
//
// Throttled time appears as wait time only when the thread runs again, so unmatched throttled time is carried over to
// the next reading. If it has not appeared by then, the thread is assumed to have exited.
func (t *threads) estimatePreempted(waited, throttled time.Duration) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	wait, lately := max(0, waited-t.counted), max(0, throttled-t.throttled)
	t.counted, t.throttled = t.counted+wait, t.throttled+lately
	t.pendingThrottled += lately
	t.preempted += max(0, wait-t.pendingThrottled)
	t.pendingThrottled = min(max(0, t.pendingThrottled-wait), lately)
	return t.preempted
}

// tids lists the container's thread IDs, including those in nested cgroups.
func (g *Group) tids(f *fileReader) []string {
	for _, at := range [][2]string{{g.unified, "cgroup.threads"}, {g.cpu, "tasks"}, {g.memory, "tasks"}} {
		if tids := f.readIDsRecursive(at[0], at[1]); len(tids) > 0 {
			return tids
		}
	}
	return nil
}

// schedstat parses /proc/TID/schedstat, whose fields are CPU time (ns), run-queue wait time (ns) and the number of
// times the thread was scheduled.
func (f *fileReader) schedstat(tid string) (schedstat, bool) {
	word := strings.Fields(f.read("/proc/"+tid, "schedstat"))
	if len(word) != 3 {
		return schedstat{}, false
	}
	waited, err1 := strconv.ParseUint(word[1], 10, 63)
	switches, err2 := strconv.ParseUint(word[2], 10, 64)
	return schedstat{time.Duration(waited), switches}, err1 == nil && err2 == nil
}
