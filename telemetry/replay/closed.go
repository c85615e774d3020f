package replay

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"

	"muster/telemetry/estimate"
)

// ClosedLoopResult is the result of a closed-loop replay. In such a replay, simulated revocable tasks fill all capacity
// that an estimator predicts to be free. These tasks are synthetic and do not come from the trace.
type ClosedLoopResult struct {
	Trace     string `json:"trace"`
	Files     []File `json:"files,omitempty"`
	Estimator string `json:"estimator"`
	Parameter string `json:"parameter,omitempty"`
	// Overloads is the fraction of steps, over all machines, in which total demand exceeded the allocation before
	// evictions.
	Overloads Estimate `json:"overloads"`
	// ExcessP50 and ExcessP99 are percentiles of the excess demand in overloaded steps, as a fraction of the
	// allocation.
	ExcessP50 float64 `json:"excess_p50"`
	ExcessP99 float64 `json:"excess_p99"`
	// Evictions is the ratio of evicted revocable tasks to completed revocable tasks.
	Evictions float64 `json:"evictions"`
	// Goodput is the CPU time of completed revocable tasks, as a fraction of the CPU time allocated to non-revocable
	// tasks. Lost is the same measure for evicted tasks.
	Goodput Estimate `json:"goodput"`
	Lost    float64  `json:"lost"`
}

// Title returns the trace's name followed by its file names.
func (l *ClosedLoopResult) Title() string { return title(l.Trace, "", l.Files) }

// revocable is the constant usage of a simulated revocable task: one CPU, and 2 GB if the trace includes memory. These
// tasks run for 30 minutes on average, and more of them are always waiting to start.
var revocable = estimate.Amounts{estimate.CPU: 1, estimate.Mem: 2e9}

const revocableSteps = 6

// work is a revocable task, with the steps at which it starts and ends.
type work struct{ begun, end int }

// shop simulates one machine that runs revocable tasks in addition to the tasks from the trace. The revocable tasks are
// ordered by start time.
type shop struct {
	*machine
	r     *rand.Rand
	tasks []work
	had   estimate.Amounts // non-revocable allocation when revocable tasks were last placed

	overloads, good, lost block // totals of overloaded steps, completed work and evicted work
	evicted, done         int
	excess                []float64
}

func newShop(w *world, m int, cfg estimate.Config, seed uint64) *shop {
	return &shop{machine: newMachine(w, m, cfg), r: rand.New(rand.NewPCG(seed, uint64(m)))}
}

// step advances the machine to step t. It evicts the youngest revocable tasks until usage fits the allocation. It then
// starts new revocable tasks in the capacity that the estimator e predicts to be free. Statistics are recorded only if
// the parameter judged is true.
func (s *shop) step(t int, e estimate.Estimator, judged bool) {
	s.machine.step(t)
	worst := s.correct(t, judged)
	s.finish(t, judged)
	if judged {
		limit := s.node.Limit(estimate.CPU)
		s.overloads.steps++
		if worst > 0 {
			s.overloads.short++
			s.excess = append(s.excess, worst)
		}
		s.good.allocated += limit
		s.lost.allocated += limit
	}
	predicted := e.Predict(s.node)
	for s.fits(predicted) {
		s.tasks = append(s.tasks, work{t, t + 1 + int(s.r.ExpFloat64()*(revocableSteps-1))})
	}
	for k := range s.had {
		s.had[k] = s.node.Limit(estimate.Kind(k))
	}
}

// fits reports whether another revocable task fits into the capacity that is predicted to be free.
func (s *shop) fits(predicted estimate.Amounts) bool {
	for _, k := range s.w.trace.Kinds {
		if predicted[k]+float64(len(s.tasks)+1)*revocable[k] > s.node.Limit(k) {
			return false
		}
	}
	return true
}

// correct evicts the youngest revocable tasks until total usage fits the allocation. It returns the excess demand
// before eviction, as a fraction of the allocation. An allocation that shrinks because a task has finished causes
// evictions, but does not count as an overload.
func (s *shop) correct(t int, judged bool) (worst float64) {
	if len(s.tasks) > 0 {
		worst = s.over(s.had)
	}
	for len(s.tasks) > 0 && s.over(estimate.Amounts{}) > 0 {
		last := s.tasks[len(s.tasks)-1]
		s.tasks = s.tasks[:len(s.tasks)-1]
		if judged {
			s.evicted++
			s.lost.saved += float64(t-last.begun) * revocable[estimate.CPU]
		}
	}
	return worst
}

// over returns by how much total demand exceeds the allocation, as a fraction of the allocation. The allocation is the
// larger of the current allocation and the previous allocation (was). The result is the maximum over all resources.
func (s *shop) over(was estimate.Amounts) float64 {
	over := 0.0
	for _, k := range s.w.trace.Kinds {
		if limit := max(s.node.Limit(k), was[k]); limit > 0 {
			over = max(over, (s.node.Used(k)+float64(len(s.tasks))*revocable[k])/limit-1)
		}
	}
	if over <= 1e-9 {
		return 0
	}
	return over
}

func (s *shop) finish(t int, judged bool) {
	s.tasks = slices.DeleteFunc(s.tasks, func(w work) bool {
		if w.end > t {
			return false
		}
		if judged {
			s.done++
			s.good.saved += float64(w.end-w.begun) * revocable[estimate.CPU]
		}
		return true
	})
}

// byKind is an estimator that delegates to a separate estimator for each resource.
type byKind [estimate.NumKinds]estimate.Estimator

func (b byKind) Predict(n *estimate.Node) estimate.Amounts {
	var out estimate.Amounts
	for k, e := range b {
		if e != nil {
			out[k] = e.Predict(n)[k]
		}
	}
	return out
}

// closedLoop runs two closed-loop replays of a trace. One uses the learned estimator. The other uses, for each
// resource, the classical estimator that performed best in the tuning period.
func closedLoop(ctx context.Context, t *Trace, cfg Config, list []candidate, views []view) ([]ClosedLoopResult, error) {
	best := make([]int, len(t.Kinds))
	var names, params []string
	for i, v := range views {
		best[i] = v.best(v.chosen(), v.tuning)
		names, params = append(names, list[best[i]].name), append(params, list[best[i]].param)
	}
	muster := slices.IndexFunc(list, func(c candidate) bool { return c.name == learned })
	classical, err := loop(ctx, t, cfg, func() estimate.Estimator {
		var e byKind
		for i, k := range t.Kinds {
			e[k] = list[best[i]].make()
		}
		return e
	})
	if err != nil {
		return nil, err
	}
	classical.Estimator, classical.Parameter = strings.Join(slices.Compact(names), ", "), strings.Join(params, ", ")
	own, err := loop(ctx, t, cfg, list[muster].make)
	own.Estimator = learned
	return []ClosedLoopResult{classical, own}, err
}

func loop(ctx context.Context, t *Trace, cfg Config, estimator func() estimate.Estimator) (ClosedLoopResult, error) {
	out := ClosedLoopResult{Trace: t.Name, Files: t.Files}
	var overloads, good []block
	var lost block
	var excess []float64
	evicted, done := 0, 0
	p := cfg.Placement
	for run := range cfg.Runs {
		p.Seed = cfg.Placement.Seed + uint64(run)
		w := place(t, p)
		shops, estimators := make([]*shop, len(w.machines)), make([]estimate.Estimator, len(w.machines))
		for i := range shops {
			shops[i], estimators[i] = newShop(w, i, cfg.Estimate, p.Seed), estimator()
		}
		for step := range w.steps {
			for i, s := range shops {
				s.step(step, estimators[i], step >= int(cfg.Tuning*float64(w.steps)))
			}
			meet(estimators)
			if err := ctx.Err(); err != nil {
				return out, err
			}
		}
		for _, s := range shops {
			overloads, good = append(overloads, s.overloads), append(good, s.good)
			lost.add(s.lost)
			excess = append(excess, s.excess...)
			evicted += s.evicted
			done += s.done
		}
	}
	out.Overloads = bootstrap([][][]block{{overloads}}, cfg.Runs, func(s [][]block) float64 { return s[0][0].violations() })
	out.Goodput = bootstrap([][][]block{{good}}, cfg.Runs, func(s [][]block) float64 { return s[0][0].savings() })
	out.Lost, out.Evictions = lost.savings(), ratio(float64(evicted), float64(done))
	if len(excess) > 0 {
		out.ExcessP50, out.ExcessP99 = quantileOf(excess, 0.5), quantileOf(excess, 0.99)
	}
	return out, nil
}
