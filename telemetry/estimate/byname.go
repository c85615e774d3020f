package estimate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Names lists the estimator names that NewByName accepts. The first is the default.
var Names = []string{"learned", "max", "noop", "share", "sigma", "percentiles", "fixed"}

// NewByName returns a new estimator with the given name, for use on one node. An empty name selects the default. The
// parameters of the classical estimators are tuned on real traces, so that about 1 % of all predictions are too low.
func NewByName(name string, cfg Config) (Estimator, error) {
	if name == "" {
		name = Names[0]
	}
	switch name {
	case "learned":
		return NewLearned(cfg), nil
	case "noop":
		return Noop{}, nil
	case "share":
		return Share{Fraction: 0.4}, nil
	case "sigma":
		return Sigma{N: 10}, nil
	case "percentiles":
		return Percentiles{Quantile: 1}, nil
	case "max":
		return Max{Sigma{N: 3}, Percentiles{Quantile: 0.996}}, nil
	case "fixed":
		if cfg.Fixed == (Amounts{}) {
			return nil, errors.New("estimator: fixed requires an amount of resources")
		}
		return Fixed{cfg.Fixed}, nil
	}
	known := slices.Sorted(slices.Values(Names))
	return nil, fmt.Errorf("estimator: %q must be one of %s", name, strings.Join(known, ", "))
}

// An Estimator predicts peak usage from a Node's history. An estimator that learns from its errors must be used for
// only one node, and must be called once after each step.
type Estimator interface {
	// Predict returns the highest combined usage that the node's current tasks are expected to reach within
	// Config.Horizon. The result is at least the tasks' current usage and at most their allocation.
	Predict(n *Node) Amounts
}

// predictEach calls predict for each resource and clamps the result between current usage and allocation.
func (n *Node) predictEach(predict func(k Kind) float64) Amounts {
	var out Amounts
	for k := range NumKinds {
		limit := n.Limit(k)
		out[k] = clamp(predict(k), min(n.Used(k), limit), limit)
	}
	return out
}
