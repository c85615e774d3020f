package estimate

import (
	"math"
	"time"
)

// Noop predicts that every task uses its full allocation, so nothing is oversubscribed.
// Mesos: src/slave/resource_estimators/noop.cpp.
type Noop struct{}

func (Noop) Predict(n *Node) Amounts { return n.predictEach(n.Limit) }

// Fixed is an estimator that always reports a constant amount as unused, but never more than the total allocation.
// Mesos: src/resource_estimators/fixed.cpp.
type Fixed struct{ Free Amounts }

func (f Fixed) Predict(n *Node) Amounts {
	return n.predictEach(func(k Kind) float64 { return n.Limit(k) - f.Free[k] })
}

// Share predicts that tasks use a constant fraction of their allocation. Google's Borg used this policy by default
// before it had usage prediction.
type Share struct{ Fraction float64 }

func (s Share) Predict(n *Node) Amounts {
	return n.predictEach(func(k Kind) float64 { return s.Fraction * n.Limit(k) })
}

// Sigma predicts the mean of the tasks' combined usage plus N standard deviations. Tasks with too little history (see
// Node.NewTaskAllocation) are assumed to use their full limit.
type Sigma struct {
	N      float64
	Window time.Duration // period of history to consider; defaults to 10h
}

func (s Sigma) Predict(n *Node) Amounts {
	over := s.Window
	if over <= 0 {
		over = 10 * time.Hour
	}
	return n.predictEach(func(k Kind) float64 {
		past := n.combinedHistory(k)
		mean, sd := moments(past[:min(len(past), n.cfg.steps(over))])
		return n.NewTaskAllocation(k) + mean + s.N*sd
	})
}

// Percentiles computes a percentile of each task's past usage and predicts the sum of these percentiles. Microsoft's
// Resource Central uses the same method. Tasks with too little history (see Node.NewTaskAllocation) are assumed to use
// their full limit.
type Percentiles struct {
	Quantile float64 // percentile as a fraction, such as 0.99
}

func (p Percentiles) Predict(n *Node) Amounts {
	return n.predictEach(func(k Kind) float64 {
		sum := n.NewTaskAllocation(k)
		for u := range n.warm(k) {
			sum += u.past.quantile(p.Quantile)
		}
		return sum
	})
}

// Max returns the highest prediction of several estimators.
type Max []Estimator

func (m Max) Predict(n *Node) Amounts {
	var highest Amounts
	for _, e := range m {
		for k, v := range e.Predict(n) {
			highest[k] = max(highest[k], v)
		}
	}
	return n.predictEach(func(k Kind) float64 { return highest[k] })
}

func moments(values []float64) (mean, sd float64) {
	if len(values) == 0 {
		return 0, 0
	}
	for _, v := range values {
		mean += v
	}
	mean /= float64(len(values))
	for _, v := range values {
		sd += (v - mean) * (v - mean)
	}
	return mean, math.Sqrt(sd / float64(len(values)))
}
