package estimate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Names of the estimators that Named knows; the first is the default.
var Names = []string{"learned", "max", "noop", "share", "sigma", "percentiles", "fixed"}

// Named returns an estimator for one node by its name; "" is the default. The
// classical ones have parameters that on the whole kept 1 % on real traces.
func Named(name string, cfg Config) (Estimator, error) {
	if name == "" {
		name = Names[0]
	}
	switch name {
	case "learned":
		return NewLearned(cfg), nil
	case "noop":
		return Noop{}, nil
	case "share":
		return Share{Of: 0.4}, nil
	case "sigma":
		return Sigma{N: 10}, nil
	case "percentiles":
		return Percentiles{Of: 1}, nil
	case "max":
		return Max{Sigma{N: 3}, Percentiles{Of: 0.996}}, nil
	case "fixed":
		if cfg.Fixed == (Amounts{}) {
			return nil, errors.New("estimator: fixed needs to be told how much")
		}
		return Fixed{cfg.Fixed}, nil
	}
	known := slices.Sorted(slices.Values(Names))
	return nil, fmt.Errorf("estimator: %q is none of %s", name, strings.Join(known, ", "))
}

// An Estimator predicts from what a Node remembers. One that learns belongs to
// one node and is asked once after each step.
type Estimator interface {
	// Predict returns what the tasks that are on the node now will use at most,
	// all together, within the horizon. It is at least what they use now and at
	// most what they were allocated.
	Predict(n *Node) Amounts
}

// each predicts every resource by itself and holds it to the bounds.
func (n *Node) each(predict func(k Kind) float64) Amounts {
	var out Amounts
	for k := range Kinds {
		limit := n.Limit(k)
		out[k] = clip(predict(k), min(n.Used(k), limit), limit)
	}
	return out
}
