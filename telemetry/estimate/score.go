package estimate

import "math"

// Score counts how often a node's tasks used more than an estimator predicted. It works with any estimator and counts
// each resource separately.
type Score struct {
	Evaluated      uint64 // number of predictions whose outcome is known
	Underestimates uint64 // number of predictions that were too low
	pending        [NumKinds]forecasts
}

// Record records the prediction made at the end of a step, and scores earlier predictions whose outcome is now known.
func (s *Score) Record(n *Node, predicted Amounts) {
	for k := range NumKinds {
		s.pending[k].resolve(n, k, func(short bool) {
			s.Evaluated++
			if short {
				s.Underestimates++
			}
		})
		s.pending[k].add(n, k, predicted[k])
	}
}

// forecast is a prediction whose outcome is not yet known.
type forecast struct {
	step      int64   // first step that the prediction covers
	predicted float64 // predicted peak usage of the tasks that existed at prediction time
}

type forecasts []forecast

// add records a prediction that starts at the current step. A prediction that equals the full allocation never counts
// as too low, even if the tasks exceed their allocation, because no resources were oversubscribed.
func (f *forecasts) add(n *Node, k Kind, predicted float64) {
	if predicted >= n.Limit(k) {
		predicted = math.Inf(1)
	}
	*f = append(*f, forecast{n.step, predicted})
}

// resolve compares the pending predictions with the actual usage, and calls report once for each prediction whose
// outcome is known. A prediction is too low as soon as usage exceeds it. A prediction is sufficient if its horizon
// passes first.
func (f *forecasts) resolve(n *Node, k Kind, report func(short bool)) {
	latest, horizon := n.step-1, int64(n.cfg.steps(n.cfg.Horizon))
	kept := (*f)[:0]
	for _, p := range *f {
		switch {
		case latest >= p.step && exceeds(n.lastStepUsage(k, p.step), p.predicted):
			report(true)
		case latest >= p.step+horizon-1:
			report(false)
		default:
			kept = append(kept, p)
		}
	}
	*f = kept
}

// exceeds reports whether peak is above predicted by more than the rounding error of the stored values.
func exceeds(peak, predicted float64) bool { return peak > predicted*(1+1e-6)+1e-9 }
