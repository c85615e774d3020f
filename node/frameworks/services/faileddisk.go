package services

import (
	"slices"

	"muster/node/frameworks/app"
	"muster/node/frameworks/runner/driver"
)

// leavesFailedDisk reports whether an instance is replaced because its node's disk has failed. No user has requested
// that, so it stays if it would leave data behind, or would have to stop before its replacement starts.
func (sv *Service) leavesFailedDisk(i *Instance) bool {
	a := sv.Active
	if i.Evacuation != driver.DiskFailure || a == nil || a.IsGlobal() || i.Resident() || writesToNode(a) {
		return false
	}
	_, ceiling := bounds(a)
	return ceiling > a.Instances
}

// writesToNode reports whether a definition mounts a group volume, a host path or a driver's volume for writing.
func writesToNode(a *app.App) bool {
	if a.Pod != nil {
		return slices.ContainsFunc(a.Pod.Volumes, func(v app.PodVolume) bool { return v.Host != "" })
	}
	return a.Container != nil && slices.ContainsFunc(a.Container.Volumes, func(v app.Volume) bool {
		return v.Mode != "RO" && (v.GroupVolume != "" || v.HostPath != "" || v.External != nil && v.AsCSI() == nil)
	})
}
