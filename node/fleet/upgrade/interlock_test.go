package upgrade

import (
	"sync/atomic"
	"testing"
	"time"

	"muster/node/fleet/interlock"
	"muster/node/fleet/waves"
)

func TestVotersWaitForAChangeOfSettings(t *testing.T) {
	simulate(t, "a v1 v2 v3", func(f *fakeFleet) {
		var finished atomic.Bool
		var settings interlock.Interlock
		f.endTerm()
		c := f.coordinator
		c.Interlock, settings = interlock.NewPair(c.IsRestartingVoter, func() bool { return !finished.Load() })
		_, f.endTerm = f.terms.Begin(f.t.Context(), 1, c)
		f.start()
		f.expect(waves.Running, "a")
		finished.Store(true)
		if time.Sleep(2*stepTime - pollInterval); !settings.BlocksVoters() {
			f.t.Error("a change of settings may restart a second voter")
		}
		if f.expect(waves.Complete, "a, v1, v2, v3"); settings.BlocksVoters() {
			f.t.Error("the finished upgrade blocks changes of settings")
		}
	})
}
