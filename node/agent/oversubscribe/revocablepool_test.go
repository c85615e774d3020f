package oversubscribe

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/node/agent/state"
	"muster/telemetry/estimate"
)

func TestUnallocatedLimitStaysBelowTheEvictionThreshold(t *testing.T) {
	m := Sample{Total: Amounts{4, 900}, Machine: Amounts{4, 1000}, MachineMemUsed: 300, RevocableUsed: Amounts{Mem: 100}}
	for estimator, want := range map[string]Amounts{"learned": {4, 450}, "fixed": {0, 450}, "noop": {0, 450}} {
		if got := m.unallocatedLimit(Config{Estimator: estimator}, Amounts{Mem: 50}); got != want {
			t.Errorf("%s: got %v, want %v", estimator, got, want)
		}
	}
}

func TestUnallocatedCPUsInUseAreNotLent(t *testing.T) {
	for used, want := range map[float64]float64{0.3: 2, 1: 1, 1.97: 0} {
		m := Sample{Total: Amounts{CPUs: 2}, Machine: Amounts{CPUs: 2}, Allocated: Amounts{CPUs: 0.4}, recentCPUs: used}
		if got := m.unallocatedLimit(Config{}, Amounts{}).CPUs; got != want {
			t.Errorf("with %v CPUs in use: got %v, want %v", used, got, want)
		}
	}
}

// fixedPrior gives all tasks the same prior.
type fixedPrior struct {
	published // only to be storable
	prior     estimate.Prior
}

func (*fixedPrior) Observe(time.Time, *state.Agent) bool { return false }
func (f *fixedPrior) Prior(string) estimate.Prior        { return f.prior }

func TestReplacementStartsWarm(t *testing.T) {
	for _, c := range []struct {
		name      string
		prior     estimate.Prior
		low, high float64
	}{
		{"no history", estimate.Prior{}, 4, 4},
		{"less than the warm-up", estimate.Prior{Observed: 20 * time.Minute}, 4, 4},
		{"idle", estimate.Prior{Observed: estimate.PeakRetention}, 0, 0.2},
		{"weekly peak", estimate.Prior{Observed: estimate.PeakRetention, Peak: estimate.Amounts{3}}, 1.5, 3},
		{"busy", estimate.Prior{Observed: estimate.PeakRetention, Mean: estimate.Amounts{3}, Peak: estimate.Amounts{3}}, 3, 3.2},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, g := newRig(t).ready(), newIdleMachine(time.Hour)
			defer r.end()
			o, stop := r.oversubscribeWith(g, g.machine, Config{Estimator: "learned", Workloads: &fixedPrior{prior: c.prior}})
			defer stop()
			r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
			time.Sleep(10 * time.Second)
			now := o.Report().Now
			if got := now.Predicted.CPUs; got < c.low || got > c.high || now.WarmAt.IsZero() == (got == 4) {
				t.Errorf("%s: predicted %v CPUs, want %v to %v; warm at %v", c.name, got, c.low, c.high, now.WarmAt)
			}
		})
	}
}
