package agent

import (
	"slices"
	"time"

	"muster/node/agent/workload"
	"muster/offers/acl"
	"muster/offers/mesos"
)

// isKubernetesNode reports whether an executor runs a kubelet. No other built-in scheduler has a custom executor.
func isKubernetesNode(e *workload.Executor) bool {
	_, custom := e.Runner.(*customExecutor)
	return custom && e.Framework.Info.GetPrincipal() == acl.BuiltInPrincipal
}

// evictVolumeUsers evicts the pods of a Kubernetes node that use a persistent volume.
func (a *Agent) evictVolumeUsers(e *workload.Executor, volume, why string) {
	namesVolume := func(l *mesos.Label) bool { return l.GetKey() == "muster.uses-volume" && l.GetValue() == volume }
	for _, t := range e.SortedTasks() {
		if slices.ContainsFunc(t.Info().GetLabels().GetLabels(), namesVolume) {
			a.evict(t, why, time.Second) // it goes on filling the disk
		}
	}
}
