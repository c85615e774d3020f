package replay

import (
	"time"

	"muster/telemetry/estimate"
)

// epoch is the time of step 0 of every trace.
var epoch = time.Unix(0, 0)

// machine holds the state of one simulated machine during a replay.
type machine struct {
	w       *world
	runs    []run // task runs that have not started yet
	live    []run
	node    *estimate.Node
	samples []estimate.Sample
}

func newMachine(w *world, m int, cfg estimate.Config) *machine {
	cfg.Step = w.trace.Step
	return &machine{w: w, runs: w.machines[m], node: estimate.NewNode(cfg)}
}

// step passes the usage samples of step t to the node, and closes that step.
func (m *machine) step(t int) {
	live := m.live[:0]
	for _, r := range m.live {
		if r.to > t {
			live = append(live, r)
		}
	}
	m.live = live
	for len(m.runs) > 0 && m.runs[0].from <= t {
		m.live = append(m.live, m.runs[0])
		m.runs = m.runs[1:]
	}
	m.samples = m.samples[:0]
	for i := range m.live {
		r := &m.live[i]
		s := estimate.Sample{Task: r.id, Limit: r.task.Limit}
		for k := range estimate.NumKinds {
			s.Used[k] = r.used(k, t)
		}
		m.samples = append(m.samples, s)
	}
	at := epoch.Add(time.Duration(t) * m.w.trace.Step)
	m.node.Observe(at, m.samples)
	m.node.Close(at.Add(m.w.trace.Step))
}

// peak returns the highest combined usage that the currently running tasks actually reach within the prediction horizon
// after step t.
func (m *machine) peak(k estimate.Kind, t, horizon int) float64 {
	most := 0.0
	for s := t + 1; s <= t+horizon; s++ {
		sum := 0.0
		for i := range m.live {
			r := &m.live[i]
			if s >= r.to {
				continue
			}
			if v := r.used(k, s); v >= 0 {
				sum += v
			}
		}
		most = max(most, sum)
	}
	return most
}

// horizonSteps converts the configured horizon to trace steps, rounding up.
func horizonSteps(cfg estimate.Config, step time.Duration) int {
	horizon := cfg.Horizon
	if horizon <= 0 {
		horizon = DefaultHorizon
	}
	return max(1, int((horizon+step-1)/step))
}
