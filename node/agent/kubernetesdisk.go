package agent

import (
	"slices"
	"time"

	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/acl"
	"muster/offers/extension/claimvolume"
)

// isKubernetesNode reports whether an executor runs a kubelet. No other built-in scheduler has a custom executor.
func isKubernetesNode(e *workload.Executor) bool {
	_, custom := e.Runner.(*customExecutor)
	return custom && e.Framework.Info.GetPrincipal() == acl.BuiltInPrincipal
}

// evictVolumeUsers evicts the pods of a Kubernetes node that use a persistent volume.
func (a *Agent) evictVolumeUsers(e *workload.Executor, name, why string) {
	for _, t := range e.SortedTasks() {
		if claimvolume.IsUsedBy(t.Info(), name) {
			a.evict(t, why, time.Second) // it goes on filling the disk
		}
	}
}

// claimUsers returns the users of persistent volumes in a Kubernetes node. assigned tells that one of its tasks has such
// a volume. The node only mounts them, so a snapshot freezes their pods, and neither the kubelet nor other pods.
func claimUsers(e *workload.Executor, volumes []volume.Volume, assigned bool) (users []volume.User) {
	if e.Exited() {
		return nil
	}
	isMounted := func(v volume.Volume) bool {
		return slices.ContainsFunc(e.Allocation.Volumes, func(mounted volume.Volume) bool { return mounted.Key == v.Key })
	}
	if assigned || slices.ContainsFunc(volumes, isMounted) {
		users = append(users, volume.User{Container: string(e.ContainerID()), PID: e.Container.PID})
	}

	// A pod keeps its mount after the node has lost the volume.
	for _, t := range e.SortedTasks() {
		isUsed := func(v volume.Volume) bool { return claimvolume.IsUsedBy(t.Info(), v.ID()) }
		if t.Phase == workload.Terminated || !slices.ContainsFunc(volumes, isUsed) {
			continue
		}
		users = append(users, volume.User{
			Container: t.CgroupID(), Outermost: cgroupTaskOf(t).FreezerID(), PID: e.Container.PID,
		})
	}
	return users
}
