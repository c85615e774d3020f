package replay

import (
	"math"
	"math/rand/v2"
	"slices"
)

// block holds the prediction totals for one machine.
type block struct {
	saved, allocated float64
	short, steps     float64 // number of underestimates, and of all predictions
}

func (b *block) add(o block) {
	b.saved += o.saved
	b.allocated += o.allocated
	b.short += o.short
	b.steps += o.steps
}

func (b block) savings() float64    { return ratio(b.saved, b.allocated) }
func (b block) violations() float64 { return ratio(b.short, b.steps) }

func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}

// tally holds the results of one candidate estimator for one resource of one trace.
type tally struct {
	tuning   block
	blocks   []block // totals for the evaluation period, one per machine and seed
	before   int     // number of entries in blocks that belong to earlier seeds
	severity []float64
}

// more starts the replay for another random seed, by appending empty totals for each machine.
func (t *tally) more(machines int) {
	t.before = len(t.blocks)
	t.blocks = append(t.blocks, make([]block, machines)...)
}

// count records one prediction for a machine of the current seed.
func (t *tally) count(machine int, limit, predicted, peak float64, tuning bool) {
	b := block{saved: limit - predicted, allocated: limit, steps: 1}
	if predicted < limit && peak > predicted*(1+1e-6)+1e-9 { // tolerate rounding in the stored history
		b.short = 1
	}
	if tuning {
		t.tuning.add(b)
		return
	}
	t.blocks[t.before+machine].add(b)
	if b.short > 0 {
		t.severity = append(t.severity, (peak-predicted)/peak)
	}
}

// quantileOf sorts list in place and returns its q-quantile by the nearest-rank method.
func quantileOf(list []float64, q float64) float64 {
	slices.Sort(list)
	return list[max(0, int(math.Ceil(q*float64(len(list))))-1)]
}

func (t *tally) total() block {
	var sum block
	for _, b := range t.blocks {
		sum.add(b)
	}
	return sum
}

// Estimate is a value with its 95% bootstrap confidence interval.
type Estimate struct {
	Value float64 `json:"value"`
	Low   float64 `json:"low"`
	High  float64 `json:"high"`
}

// resamples is the number of bootstrap iterations.
const resamples = 1000

// bootstrap computes a statistic over groups of machines. It estimates the confidence interval by resampling machines
// with replacement.
//
// All seeds place the same tasks, so their machines are not independent samples. Each resample therefore draws only as
// many machines from a group as a single seed has.
func bootstrap(groups [][][]block, seeds int, figure func(sums [][]block) float64) Estimate {
	r := rand.New(rand.NewPCG(1, 95))
	sums := make([][]block, len(groups)) // sums by group, then by candidate
	for g := range groups {
		sums[g] = make([]block, len(groups[g]))
	}
	all := func(pick func(n int) int, share int) float64 {
		for g, candidates := range groups {
			clear(sums[g])
			n := len(candidates[0])
			for i := range n / share {
				at := i
				if pick != nil {
					at = pick(n)
				}
				for c := range candidates {
					sums[g][c].add(candidates[c][at])
				}
			}
		}
		return figure(sums)
	}
	out := Estimate{Value: all(nil, 1)}
	drawn := make([]float64, resamples)
	for i := range drawn {
		drawn[i] = all(r.IntN, seeds)
	}
	slices.Sort(drawn)
	out.Low, out.High = drawn[int(0.025*resamples)], drawn[int(math.Ceil(0.975*resamples))-1]
	return out
}
