package node

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/consensus"
	"muster/node/master"
	"muster/offers/registry"
	"muster/telemetry/metrics"
)

// hanging is a registry whose writes complete only when the test completes them.
type hanging struct {
	master.Registry
	done []func(error)
}

func (h *hanging) Propose(_ *registry.Op, done func(error)) { h.done = append(h.done, done) }

func TestRegistrarReportsStalledWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quorum := &hanging{}
		r := &registrar{Registry: quorum, slow: new(metrics.Counter)}
		for range 2 {
			r.Propose(&registry.Op{}, func(error) {})
			time.Sleep(time.Minute)
		}
		if got := r.stalled(); got != 2*time.Minute {
			t.Errorf("stalled() = %v while a write is pending, want 2m", got)
		}
		for _, done := range quorum.done {
			done(consensus.ErrUncertain)
		}
		if time.Sleep(time.Minute); r.stalled() != 0 {
			t.Errorf("stalled() = %v with no pending write, want 0", r.stalled())
		}
	})
}
