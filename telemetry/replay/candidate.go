package replay

import (
	"fmt"
	"time"

	"muster/telemetry/estimate"
)

// candidate is an estimator with a specific parameter value, which the replay evaluates.
type candidate struct {
	family string // group of candidates that differ only in the tuned parameter; "" if not tuned
	name   string
	param  string
	make   func() estimate.Estimator
}

const (
	noop    = "noop"
	learned = "learned"
	oracle  = "oracle"
)

// families lists the tuned families of classical estimators, in the order in which reports show them.
var families = []string{"fixed", "share", "sigma 10h", "sigma 24h", "percentiles", "max"}

// candidates returns all estimators to compare. Within a family, they are ordered from the most aggressive to the most
// conservative parameter value.
func candidates(cfg estimate.Config) []candidate {
	out := []candidate{{name: noop, make: func() estimate.Estimator { return estimate.Noop{} }}}
	add := func(family, param string, e estimate.Estimator) {
		out = append(out, candidate{family, family, param, func() estimate.Estimator { return e }})
	}
	for share := 90; share >= 5; share -= 5 {
		of := float64(share) / 100
		out = append(out, candidate{"fixed", "fixed", fmt.Sprintf("%.2f", of), func() estimate.Estimator { return &fixed{of: of} }})
	}
	for share := 20; share <= 90; share += 2 {
		add("share", fmt.Sprintf("φ=%.2f", float64(share)/100), estimate.Share{Fraction: float64(share) / 100})
	}
	for _, hours := range []time.Duration{10, 24} {
		for n := 2.0; n <= 20; n += step(n) {
			add(fmt.Sprintf("sigma %dh", hours), fmt.Sprintf("N=%g", n), estimate.Sigma{N: n, Window: hours * time.Hour})
		}
	}
	for _, p := range percentiles {
		add("percentiles", fmt.Sprintf("p=%g", 100*p), estimate.Percentiles{Quantile: p})
	}
	for _, p := range []float64{0.95, 0.98, 0.99, 0.996, 1} {
		for _, n := range []float64{2, 3, 4, 5, 6, 8, 10} {
			add("max", fmt.Sprintf("p=%g N=%g", 100*p, n), estimate.Max{estimate.Percentiles{Quantile: p}, estimate.Sigma{N: n}})
		}
	}
	return append(out, candidate{name: learned, make: func() estimate.Estimator { return estimate.NewLearned(cfg) }})
}

// fixed is an estimator that reports a constant fraction of the machine's capacity as unused. Traces do not record
// capacity, so the machine's highest allocation so far is used instead.
type fixed struct {
	of   float64
	most estimate.Amounts
}

func (f *fixed) Predict(n *estimate.Node) estimate.Amounts {
	var free estimate.Amounts
	for k := range estimate.NumKinds {
		f.most[k] = max(f.most[k], n.Limit(k))
		free[k] = f.of * f.most[k]
	}
	return estimate.Fixed{Free: free}.Predict(n)
}

var percentiles = []float64{0.9, 0.95, 0.97, 0.98, 0.985, 0.99, 0.993, 0.996, 1}

// step returns the difference between n and the next value of Sigma.N that is evaluated.
func step(n float64) float64 {
	switch {
	case n < 6:
		return 0.5
	case n < 10:
		return 1
	}
	return 2
}
