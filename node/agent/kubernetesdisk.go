package agent

import (
	"slices"
	"time"

	"muster/node/agent/workload"
	"muster/offers/acl"
)

// isKubernetesNode reports whether an executor runs a kubelet. No other built-in scheduler has a custom executor.
func isKubernetesNode(e *workload.Executor) bool {
	_, custom := e.Runner.(*customExecutor)
	return custom && e.Framework.Info.GetPrincipal() == acl.BuiltInPrincipal
}

// evictVolumeUsers evicts the pods of a Kubernetes node that use a persistent volume. The tasks of earlier releases
// show only that their pod uses some volume.
func (a *Agent) evictVolumeUsers(e *workload.Executor, volume, why string) {
	for _, t := range e.SortedTasks() {
		labels := map[string][]string{}
		for _, l := range t.Info().GetLabels().GetLabels() {
			labels[l.GetKey()] = append(labels[l.GetKey()], l.GetValue())
		}
		used := labels["muster.uses-volume"]
		if slices.Contains(used, volume) || used == nil && slices.Contains(labels["muster.stateful"], "true") {
			a.evict(t, why, time.Second) // it goes on filling the disk
		}
	}
}
