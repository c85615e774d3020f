package network

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFailoverGraceStartsWithNewTermAndIsNotRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g failoverGrace
		for _, step := range []struct {
			term uint64
			size int
			want bool
		}{{2, 2000, false}, {3, 2000, true}, {3, 2000, true}, {3, 2000, false}, {4, 2000, false}} {
			if g.observe(step.term, step.size, false); g.active() != step.want {
				t.Errorf("%+v: active = %t", step, g.active())
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestFailoverGraceEndsWhenLeaderIsReached(t *testing.T) {
	g := failoverGrace{term: 1}
	for _, step := range []struct {
		term            uint64
		size            int
		following, want bool
	}{{2, 10, false, false}, {3, 2000, true, true}, {3, 2000, true, false}, {3, 2000, false, false}, {4, 2000, false, true}} {
		if g.observe(step.term, step.size, step.following); g.active() != step.want {
			t.Errorf("%+v: active = %t", step, g.active())
		}
	}
}

func TestNodeWaitsForAFrozenLeadersReplacementBeforeGoingOffline(t *testing.T) {
	for size, replacedAfter := range map[int]time.Duration{3: time.Second, 2000: 4 * time.Second, 16000: 6 * time.Second} {
		if wait := offlineAfter(size); wait < 2*replacedAfter || wait > 5*replacedAfter {
			t.Errorf("%d nodes: offline after %v, but the leader is replaced after %v", size, wait, replacedAfter)
		}
	}
}
