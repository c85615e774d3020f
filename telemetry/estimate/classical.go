package estimate

import (
	"math"
	"time"
)

// Noop predicts that every task uses its full allocation, so nothing is oversubscribed.
// Mesos: src/slave/resource_estimators/noop.cpp.
type Noop struct{}

func (Noop) Predict(n *Node) Amounts { return n.predictEach(n.Limit) }

// Fixed always reports the same amount as unused, up to the total allocation.
// Mesos: src/resource_estimators/fixed.cpp.
type Fixed struct{ Free Amounts }

func (f Fixed) Predict(n *Node) Amounts {
	return n.predictEach(func(k Kind) float64 { return n.Limit(k) - f.Free[k] })
}

// Share predicts that tasks use a constant fraction of their allocation. This was Borg's default before it predicted
// usage.
type Share struct{ Of float64 }

func (s Share) Predict(n *Node) Amounts {
	return n.predictEach(func(k Kind) float64 { return s.Of * n.Limit(k) })
}

// Sigma predicts the mean of the tasks' combined usage plus N standard deviations. Cold tasks (see Node.Cold) are
// counted at their limits.
type Sigma struct {
	N    float64
	Over time.Duration // period of history to consider; defaults to 10h
}

func (s Sigma) Predict(n *Node) Amounts {
	over := s.Over
	if over <= 0 {
		over = 10 * time.Hour
	}
	return n.predictEach(func(k Kind) float64 {
		past := n.combinedHistory(k)
		mean, sd := moments(past[:min(len(past), n.cfg.steps(over))])
		return n.Cold(k) + mean + s.N*sd
	})
}

// Percentiles predicts the sum over all tasks of a percentile of each task's usage, as Resource Central does. Cold
// tasks (see Node.Cold) are counted at their limits.
type Percentiles struct {
	Of float64 // percentile as a fraction, such as 0.99
}

func (p Percentiles) Predict(n *Node) Amounts {
	return n.predictEach(func(k Kind) float64 {
		sum := n.Cold(k)
		for u := range n.warm(k) {
			sum += u.past.quantile(p.Of)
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
