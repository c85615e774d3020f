package builtin

import (
	"net/http"

	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
)

// HealthPath is where any node reports the Health.
const HealthPath = "/muster/v1/schedulers"

// Health is the health of the built-in schedulers on the leader.
type Health struct {
	Schedulers []runner.Health `json:"schedulers"`
	// SecretsLocked means that the leader lacks the key for secrets and configs.
	SecretsLocked bool `json:"secrets_locked,omitempty"`
}

// Health is meaningful only on the leader.
func (b *Schedulers) Health() Health {
	return Health{Schedulers: b.runnerHealth(), SecretsLocked: b.cfg.Secrets.Locked()}
}

func (b *Schedulers) runnerHealth() []runner.Health {
	return []runner.Health{b.Services.Health(), b.Jobs.Health()}
}

func (b *Schedulers) serveHealth(*http.Request) (any, error) { return b.Health(), nil }

// Gauges reports the health of the built-in schedulers. The values are 0 on all nodes but the leader.
func (b *Schedulers) Gauges(emit func(string, float64)) {
	for _, h := range b.runnerHealth() {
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
	s := b.Mover.Stats()
	emit("services/moves_active", float64(s.Moving))
	emit("services/moves_failing", float64(s.MovesFailing))
	emit("services/volumes_retained", float64(s.Retained))
	emit("services/backups_failing", float64(s.BackupsFailing))
	b.poolGauges(emit)
	b.Kubernetes.Gauges(emit)
}
