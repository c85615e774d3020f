package qos

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// idleUse is a fraction of the machine's CPUs. If the revocable tasks use less than this, they count as idle and are
// not blamed for the CPU waits of other tasks.
const idleUse = .02

// maxWindowGap is the longest allowed gap between two measurements. After a longer gap, earlier measurements no longer
// count toward a QoS violation.
const maxWindowGap = time.Second

// longWait caps the acceptable wait per 100 ms, which is normally Config.Factor times the task's baseline wait. With
// the default factor, the cap applies to baselines of 20 ms or more. A wait of 1.5 times the baseline is always
// acceptable, even if it exceeds the cap.
const longWait = 60 * time.Millisecond

// sustainedWindows is for how many windows a task must wait too long before revocable tasks are blamed, if it has waited
// only behind other tasks. Revocable tasks can cause that indirectly, but short bursts happen without them too.
const sustainedWindows = 20

// violationDetector detects when revocable tasks make non-revocable tasks wait too long for CPUs.
type violationDetector struct {
	cfg   Config
	tasks map[string]*taskWaits
	last  time.Duration
}

// taskWaits holds the recent CPU waits of one non-revocable task. All waits are per 100 ms.
type taskWaits struct {
	baseline time.Duration // usual wait while revocable tasks are idle
	windows  []bool        // whether the task waited too long in each recent window, oldest first
	waited   time.Duration // the most recent CPU wait that was too long
	idleWait time.Duration // smoothed CPU wait since the last excessive wait, while revocable tasks were idle
	excess   int           // see countExcess
	seen     time.Duration
}

// violation describes a non-revocable task that waited longer than allowed.
type violation struct {
	task, name      string
	waited, allowed time.Duration
	baseline        time.Duration
}

func (c *violation) String() string {
	return fmt.Sprintf("task %s waited %s per 100 ms for CPUs that other tasks were using (limit %s, baseline %s)",
		cmp.Or(c.name, c.task), ms(c.waited), ms(c.allowed), ms(c.baseline))
}

// observe processes one measurement window. It returns the worst QoS violation, if any, and whether any task waited too
// long in this window.
func (s *violationDetector) observe(l *Sample) (worst *violation, bad bool) {
	if l.At-s.last > maxWindowGap {
		for _, f := range s.tasks {
			f.windows = f.windows[:0]
		}
	}
	s.last = l.At
	idle := l.revocableUse() < idleUse*l.Capacity
	for _, task := range l.NonRevocable {
		if task.Batch { // it waits by design; see leftoverQuota
			continue
		}
		f := s.tasks[task.ID]
		if f == nil {
			f = &taskWaits{}
			s.tasks[task.ID] = f
		}
		f.seen = l.At
		waited := l.per100(max(task.Waited, 0))
		f.updateBaseline(waited, idle)
		allowed := f.allowed(s.cfg)
		over := waited > allowed && !idle
		sustained := f.countExcess(over)
		over = over && (sustained || waited-l.per100(task.Unrelated) > s.cfg.Floor)
		if f.windows = append(f.windows, over); len(f.windows) > s.cfg.Of {
			f.windows = slices.Delete(f.windows, 0, len(f.windows)-s.cfg.Of)
		}
		if over {
			bad, f.waited, f.idleWait = true, waited, 0
		}
		if f.violated(s.cfg) && (worst == nil || f.waited-allowed > worst.waited-worst.allowed) {
			worst = &violation{task: task.ID, name: task.Name, waited: f.waited, allowed: allowed, baseline: f.baseline}
		}
	}
	for id, f := range s.tasks {
		if f.seen != l.At {
			delete(s.tasks, id)
		}
	}
	return worst, bad
}

// updateBaseline moves a task's baseline wait toward the observed wait. The baseline rises faster than it falls, so
// that revocable tasks are not blamed for long for waits that they did not cause.
//
// The baseline rises only while revocable tasks are idle. It can fall at any time, because revocable tasks never
// shorten a wait.
func (f *taskWaits) updateBaseline(waited time.Duration, idle bool) {
	switch {
	case idle && waited > f.baseline:
		f.baseline += (waited - f.baseline) / 10
	case waited < f.baseline:
		f.baseline -= (f.baseline - waited) / 50
	}
	if idle {
		f.idleWait += (waited - f.idleWait) / 10
	}
}

// countExcess records whether a task has waited too long in a window, for any reason. It reports whether that has
// lasted for sustainedWindows. Each good window cancels three bad ones.
func (f *taskWaits) countExcess(over bool) (sustained bool) {
	if over {
		f.excess = min(f.excess+1, 2*sustainedWindows)
	} else {
		f.excess = max(f.excess-3, 0)
	}
	return f.excess >= sustainedWindows
}

func (f *taskWaits) allowed(c Config) time.Duration {
	return max(min(time.Duration(c.Factor*float64(f.baseline)), longWait), f.baseline*3/2, c.Floor)
}

// waitsWhileIdle reports whether a task's CPU wait stayed high while all revocable tasks were idle or frozen. If so,
// the revocable tasks are not the cause. A wait counts as high if it is more than half of the last excessive wait.
func (s *violationDetector) waitsWhileIdle(task string) bool {
	f := s.tasks[task]
	return f != nil && f.idleWait > f.waited/2
}

func (f *taskWaits) violated(c Config) bool {
	n := 0
	for _, bad := range f.windows {
		if bad {
			n++
		}
	}
	return n >= c.Bad
}

// resetWindows discards the recent measurement windows, because they were taken before the controller's latest action.
func (s *violationDetector) resetWindows() {
	for _, f := range s.tasks {
		f.windows = f.windows[:0]
	}
}

func ms(d time.Duration) string { return fmt.Sprintf("%.1f ms", float64(d)/float64(time.Millisecond)) }
