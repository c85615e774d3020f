package network

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFailoverGraceFollowsOnlyNewTermsOfLargeClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g failoverGrace
		for _, step := range []struct {
			term uint64
			size int
			want bool
		}{{2, 2000, false}, {3, 2000, true}, {3, 2000, true}, {3, 2000, false}, {4, 10, false}} {
			if g.observe(step.term, step.size); g.active() != step.want {
				t.Errorf("%+v: active = %t", step, g.active())
			}
			time.Sleep(time.Minute)
		}
	})
}
