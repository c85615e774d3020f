package enforcer

import (
	"context"
	"errors"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/networkpolicy"
)

// reportInterval is how often an unchanged condition is sent again, in case the Node object was restored or edited.
const reportInterval = 5 * time.Minute

// queueReport replaces the result that waits to be reported. It never blocks, because only Run calls it.
func (e *Enforcer) queueReport(result error) {
	if errors.Is(result, errPodsUnknown) {
		return
	}
	select {
	case <-e.results:
	default:
	}
	e.results <- result
}

// reportLoop sets the node's condition. While policies exist, results arrive periodically, and the next one retries a
// failed request.
func (e *Enforcer) reportLoop(ctx context.Context) {
	var logged, reported string
	var reportedAt time.Time
	for {
		status, reason, message := "False", networkpolicy.EnforcedReason, "network policies are enforced"
		select {
		case <-ctx.Done():
			return
		case err := <-e.results:
			if err != nil {
				status, reason, message = "True", "UpdateFailed", err.Error()
			}
		}
		if message == reported && time.Since(reportedAt) < reportInterval {
			continue
		}
		err := e.cfg.API.Patch(ctx, "/api/v1/nodes/"+e.cfg.Node+"/status", kubeapi.Object{"status": kubeapi.Object{
			"conditions": []kubeapi.Object{{
				"type": networkpolicy.UnavailableCondition, "status": status, "reason": reason, "message": message,
			}},
		}})
		if reported = ""; err == nil {
			reported, reportedAt = message, time.Now()
		}
		if message != logged {
			logged = message
			e.cfg.Log.Info("reporting the state of network policies", "state", message, "err", err)
		}
	}
}
