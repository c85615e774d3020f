package replay

import (
	"context"
	"fmt"
	"time"

	"muster/telemetry/estimate"
)

// Config configures a replay. The zero value selects the defaults.
type Config struct {
	Placement  Placement
	Runs       int // number of replays, each with a different random placement [1]
	Estimate   estimate.Config
	Tuning     float64 // initial fraction of each trace that is used for tuning and learning [1/3]
	ClosedLoop bool    // also run revocable tasks in the capacity that is predicted to be free
}

func (c Config) withDefaults() Config {
	if c.Runs <= 0 {
		c.Runs = 1
	}
	if c.Tuning <= 0 || c.Tuning >= 1 {
		c.Tuning = 1. / 3
	}
	if c.Estimate.Target <= 0 {
		c.Estimate.Target = 0.01
	}
	return c
}

// judged holds the results of an open-loop replay of one trace, in which predictions do not affect the simulation. Its
// tallies are indexed by candidate estimator and resource. The last candidate is the oracle, which knows the actual
// peaks.
type judged struct {
	trace   *Trace
	tallies [][estimate.NumKinds]tally
	shape   Shape
}

// Shape describes the size and placement of a replayed trace.
type Shape struct {
	Tasks    int `json:"tasks"`
	Machines int `json:"machines"`
	Unplaced int `json:"unplaced"` // number of tasks that fit on no machine, over all placements
	Steps    int `json:"steps"`
	// Recorded is true if machines, placement and lifetimes come from the trace.
	Recorded bool `json:"recorded"`
}

// openLoop evaluates every candidate estimator on a trace. At every step, it compares each machine's predicted peak
// usage with the actual peak. The predictions do not affect the simulation.
func openLoop(ctx context.Context, t *Trace, cfg Config, list []candidate) (*judged, error) {
	j := &judged{trace: t, tallies: make([][estimate.NumKinds]tally, len(list)+1)}
	p := cfg.Placement
	for run := range cfg.Runs {
		p.Seed = cfg.Placement.Seed + uint64(run)
		w := place(t, p)
		if judged := w.steps - horizonSteps(cfg.Estimate, t.Step) - int(cfg.Tuning*float64(w.steps)); judged < 1 {
			return nil, fmt.Errorf("trace %s is only %v long, which leaves nothing to evaluate between the tuning period and the last horizon: "+
				"use a longer trace, or a horizon shorter than %v", t.Name, time.Duration(w.steps)*t.Step, time.Duration(horizonSteps(cfg.Estimate, t.Step))*t.Step)
		}
		if w.idle() {
			return nil, fmt.Errorf("trace %s: none of its tasks fits on a machine of %g CPUs", t.Name, p.withDefaults().Cores)
		}
		j.shape = Shape{Tasks: len(t.Tasks), Machines: len(w.machines), Unplaced: j.shape.Unplaced + w.unplaced, Steps: w.steps, Recorded: t.HasPlacement() && !p.IgnoreNodes}
		if err := j.replay(ctx, w, cfg, list); err != nil {
			return nil, err
		}
	}
	return j, nil
}

// replay runs all candidate estimators on all machines of w. The machines advance together, one step at a time. The
// learned estimators can therefore share their margin offsets after each step, as the nodes of a cluster do.
func (j *judged) replay(ctx context.Context, w *world, cfg Config, list []candidate) error {
	machines := make([]*machine, len(w.machines))
	estimators := make([][]estimate.Estimator, len(list)) // indexed by candidate, then machine
	for i := range machines {
		machines[i] = newMachine(w, i, cfg.Estimate)
		for c := range list {
			estimators[c] = append(estimators[c], list[c].make())
		}
	}
	for c := range j.tallies {
		for k := range j.tallies[c] {
			j.tallies[c][k].more(len(machines))
		}
	}
	horizon := horizonSteps(cfg.Estimate, w.trace.Step)
	tuning := int(cfg.Tuning * float64(w.steps))
	for t := range w.steps - horizon {
		for i, m := range machines {
			m.step(t)
			var peak, limit estimate.Amounts
			for _, k := range w.trace.Kinds {
				peak[k], limit[k] = m.peak(k, t, horizon), m.node.Limit(k)
			}
			count := func(c int, predicted estimate.Amounts) {
				for _, k := range w.trace.Kinds {
					if limit[k] > 0 {
						j.tallies[c][k].count(i, limit[k], predicted[k], peak[k], t < tuning)
					}
				}
			}
			for c := range list {
				count(c, estimators[c][i].Predict(m.node))
			}
			count(len(list), estimate.Amounts{min(peak[0], limit[0]), min(peak[1], limit[1])})
		}
		for _, alike := range estimators {
			meet(alike)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// meet exchanges the learned margin offsets among the machines' estimators. It ignores estimators that do not learn.
func meet(machines []estimate.Estimator) {
	var nodes []*estimate.Learned
	for _, e := range machines {
		if l, ok := e.(*estimate.Learned); ok {
			nodes = append(nodes, l)
		}
	}
	estimate.ExchangeMarginOffsets(nodes)
}

// tuned returns the index of the best candidate in a family. Among the candidates whose violation rate is within the
// target, the best is the one with the highest savings. If no candidate meets the target, the best is the one with the
// lowest violation rate.
func tuned(list []candidate, family string, target float64, of func(c int) (savings, violations float64)) int {
	best, careful, most := -1, -1, -1.0
	for c := range list {
		if list[c].family != family {
			continue
		}
		savings, violations := of(c)
		if careful < 0 {
			careful = c
		}
		if _, least := of(careful); violations < least {
			careful = c
		}
		if violations <= target && savings > most {
			best, most = c, savings
		}
	}
	if best < 0 {
		return careful
	}
	return best
}
