package estimate

import (
	"math"
	"slices"
)

// Learned is an estimator that adds a safety margin to the current usage. The margin is a fraction of the difference
// between each task's weekly peak and its current usage. Learned adjusts that fraction based on its own prediction
// errors.
//
// A Learned must be used for only one node. Predict may be called at any time, but only the first prediction in each
// step is used for learning.
type Learned struct {
	target float64 // desired fraction of predictions that are too low
	step   int64   // step of the latest prediction
	kinds  [NumKinds]correction
	peers  MarginOffsets
}

// These are the constants of Learned's prediction formula. DESIGN.md describes how they were evaluated.
const (
	// The base margin is marginScale * target^-marginExponent, so a lower target miss rate gives a wider margin.
	marginScale, marginExponent = 0.18, 0.25
	// combinedPeakWeight is the weight of the tasks' combined daily peak, relative to their individual peaks.
	combinedPeakWeight = 0.5
	// halfLifeHorizons controls how quickly the estimator trusts a task's observed peak. When a task is this many
	// prediction horizons old, its assumed peak is halfway between its observed peak and its limit.
	halfLifeHorizons = 8
	// targetFraction scales the configured miss rate (the fraction of predictions that are too low) to the rate that
	// the estimator aims for. The configured rate is an upper limit, so the estimator stays a little below it. Staying
	// far below it would leave fewer resources for oversubscription.
	targetFraction = 0.9
)

// NewLearned returns an untrained estimator. cfg should be the Config of the node that it will predict for.
func NewLearned(cfg Config) *Learned {
	return &Learned{target: targetFraction * cfg.withDefaults().Target}
}

func (l *Learned) Predict(n *Node) Amounts {
	fresh := n.step != l.step
	l.step = n.step
	if fresh {
		for k := range NumKinds {
			l.learn(n, k)
		}
	}
	predicted := n.predictEach(func(k Kind) float64 {
		now, rise := n.potentialRise(k)
		return n.NewTaskAllocation(k) + now + l.margin(k)*rise
	})
	if fresh {
		for k := range NumKinds {
			l.kinds[k].pending.add(n, k, predicted[k])
		}
	}
	return predicted
}

// margin returns the fraction of the potential usage increase that is included in the prediction.
func (l *Learned) margin(k Kind) float64 {
	return marginScale * math.Pow(l.target, -marginExponent) * math.Exp(l.offset(k))
}

// potentialRise returns the current usage of the tasks that have enough history. It also estimates how far that usage
// could rise, based on the tasks' past peaks.
//
// Tasks rarely peak at the same time, so their individual rises are combined as independent variables (root sum of
// squares). A second term accounts for the peak of their combined usage during the last day.
func (n *Node) potentialRise(k Kind) (now, rise float64) {
	known := halfLifeHorizons * float64(n.cfg.steps(n.cfg.Horizon))
	squares := 0.0
	for u := range n.warm(k) {
		level := u.level()
		now += level
		more := max(0, u.assumedPeak(known)-level)
		squares += more * more
	}
	if past := n.combinedHistory(k); len(past) > 0 {
		rise = combinedPeakWeight * max(0, slices.Max(past)-now)
	}
	return now, rise + math.Sqrt(squares)
}

// assumedPeak returns the highest usage that a task is expected to reach.
//
// After n horizons of observation, the next horizon sets a new peak with probability 1/(n+1). The assumed peak
// therefore starts near the task's limit and approaches the observed peak as the task gets older. The argument known is
// the age, in steps, at which the assumed peak is halfway between the two.
func (u *usage) assumedPeak(known float64) float64 {
	seen := u.week.highest()
	return seen + max(0, u.limit-seen)*known/(known+float64(u.age))
}
