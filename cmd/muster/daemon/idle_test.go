package daemon

import (
	"testing"
	"time"
)

func TestIdleDaemonReleasesMemory(t *testing.T) {
	const mb = 1 << 20
	var r idleState
	var used time.Duration
	for _, step := range []struct {
		what    string
		seconds int
		each    time.Duration // CPU time used per sample
		size    int
		cleaned int // expected number of cleanups
		rests   bool
	}{
		{"its start", 5, time.Second, 20 * mb, 0, false},
		{"not idle for long enough", 9, 0, 20 * mb, 0, false},
		{"at rest", 1, 0, 20 * mb, 1, true},
		{"nothing more to clean up", 100, 10 * time.Millisecond, 12 * mb, 0, true},
		{"memory has grown", 10, 0, 22 * mb, 1, true},
		{"still at rest", 10, 0, 22 * mb, 0, true},
		{"a little work", 1, 60 * time.Millisecond, 23 * mb, 0, false},
		{"hardly any garbage", 20, 0, 23 * mb, 0, true},
		{"much work", 5, 200 * time.Millisecond, 23 * mb, 0, false},
		{"its garbage, once", 100, 0, 23 * mb, 1, true},
		{"work", 1, 60 * time.Millisecond, 22 * mb, 0, false},
		{"large cluster", 10, 0, 700 * mb, 1, false},
		{"large cluster at rest", 10, 0, 700 * mb, 0, false},
		{"large cluster at work", 5, time.Second, 710 * mb, 0, false},
		{"too little garbage for a large collection", 20, 0, 710 * mb, 0, false},
	} {
		cleaned := 0
		for range step.seconds {
			used += step.each
			if r.sample(used, func() int { return step.size }) {
				cleaned++
			}
		}
		if cleaned != step.cleaned || r.idle != step.rests {
			t.Errorf("%s: cleanup ran %d times, want %d; idle = %v, want %v",
				step.what, cleaned, step.cleaned, r.idle, step.rests)
		}
	}
}

func TestProcessUsageIsReadableAfterIdleMode(t *testing.T) {
	setIdleMode(true)
	setIdleMode(false)
	if privateMemory() == 0 || cpuTime() == 0 {
		t.Errorf("this process reports %d bytes of memory and %v of CPU time, want both above zero",
			privateMemory(), cpuTime())
	}
}
