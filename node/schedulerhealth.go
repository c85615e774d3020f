package node

import (
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
	"muster/telemetry/metrics"
)

// SchedulersPath is where any node reports the health of the built-in schedulers, as a SchedulersView.
const SchedulersPath = "/muster/v1/schedulers"

// SchedulersView is the health of the built-in schedulers on the leader.
type SchedulersView struct {
	Schedulers []runner.Health `json:"schedulers"`
	// SecretsLocked means that the leader lacks the key for secrets and configs.
	SecretsLocked bool `json:"secrets_locked,omitempty"`
}

func (s *schedulers) health() SchedulersView {
	return SchedulersView{Schedulers: []runner.Health{s.run.Health(), s.jobs.Health()}}
}

// schedulerGauges reports the health of the built-in schedulers. The values are 0 on all nodes but the leader.
func (n *Node) schedulerGauges(emit metrics.Emit) {
	for _, h := range n.services.health().Schedulers {
		failing := 0.0
		if h.Failing {
			failing = 1
		}
		emit(h.Name+"/scheduler_failing", failing)
		emit(h.Name+"/quarantined", float64(len(h.Quarantined)))
		if h.Name == services.Store {
			emit(h.Name+"/degraded", float64(len(h.Degraded)))
			emit(h.Name+"/recovery_differences", float64(h.OpenDifferences))
		}
	}
}
