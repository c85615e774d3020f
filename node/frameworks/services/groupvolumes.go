package services

import (
	"path"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// A node verifies its own group volumes, but a reinstalled machine has no records. The scheduler therefore stores the
// host names on which a service has used each volume, and names those volumes in later launches.

// maxGroupVolumeHosts limits the size of a service's record.
const maxGroupVolumeHosts = 64

// maxReplaceableHosts is the limit for a global service, which evicts the oldest host.
const maxReplaceableHosts = 1024

// writableGroupVolumes returns the group volumes that a service expects to find again.
func writableGroupVolumes(a *definition.App) (names []string) {
	if a == nil || a.Container == nil {
		return nil
	}
	for _, v := range a.Container.Volumes {
		if v.GroupVolume != "" && v.Mode != "RO" {
			names = append(names, path.Clean(v.GroupVolume))
		}
	}
	return names
}

// recordGroupVolumes stores the group volumes of a task that is running.
func (u updater) recordGroupVolumes(i *Instance, status *mesos.TaskStatus) {
	if status.GetState() != mesos.TaskState_TASK_RUNNING {
		return
	}
	for _, a := range []*definition.App{u.Active, u.App} {
		for _, name := range writableGroupVolumes(a) {
			if a.VersionInfo.LastConfigChange == i.Config && u.App != nil {
				u.stopAwaitingCopy(u.groupVolumeOn(i.Host, name))
			}
			hosts := u.groupVolumeHosts[name]
			if a.IsGlobal() || a.VersionInfo.LastConfigChange != i.Config || slices.Contains(hosts, i.Host) ||
				len(hosts) >= maxGroupVolumeHosts {
				continue
			}
			setKey(&u.groupVolumeHosts, name, append(hosts, i.Host))
			u.store()
		}
	}
}

// recordReplacedGroupVolumes stores the group volumes of a global instance whose machine an admin replaces. It also
// does so for a node that is out of service, because the instance may be deleted before the admin decides.
func (sv *Service) recordReplacedGroupVolumes(i *Instance, outOfService bool) {
	for _, name := range writableGroupVolumes(sv.definitionOf(i)) {
		hosts := sv.groupVolumeHosts[name]
		if _, declared := sv.replacementOf(i); !declared && !outOfService || slices.Contains(hosts, i.Host) {
			continue
		}
		setKey(&sv.groupVolumeHosts, name, append(hosts[max(0, len(hosts)+1-maxReplaceableHosts):], i.Host))
		sv.store()
	}
}

// recordStoppedGroupVolumes stores the group volumes of a global service that next stops, because a machine may be
// replaced before the service starts again. next may be nil.
func (sv *Service) recordStoppedGroupVolumes(next *definition.App) {
	if sv.Active == nil || !sv.Active.IsGlobal() || next == nil || next.IsGlobal() || next.Instances > 0 {
		return
	}
	for _, i := range sv.sortedInstances() {
		sv.recordReplacedGroupVolumes(i, true)
	}
}

// definitionBeforeStop returns the latest definition that has instances. Stopping a global service resets its mode.
func (sv *Service) definitionBeforeStop() *definition.App {
	for _, a := range slices.Backward(sv.versions) {
		if a.IsGlobal() || a.Instances > 0 {
			return a
		}
	}
	return sv.App
}

// expectsGroupVolume reports whether a service with the definition a has data on a host, in the volume that contains
// dir. A global service starts empty on a new machine, unless that is a declared replacement or
// protectsVolumes applies.
func (sv *Service) expectsGroupVolume(a *definition.App, dir, host string) bool {
	volume, _ := generation.SplitGroupPath(dir)
	for used, hosts := range sv.groupVolumeHosts {
		if name, _ := generation.SplitGroupPath(used); name == volume && slices.Contains(hosts, host) {
			return !a.SelfReplicating && (!a.IsGlobal() || sv.protectsVolumes() || sv.isReplacedHost(host))
		}
	}
	return false
}

func (s *state) isReplacedHost(host string) (declared bool) {
	_, declared = s.policy.Replacement("", host)
	return declared
}

// addGroupVolumeLabel names the group volumes that a host must have. They include those that other services of the
// group expect there, because an empty copy that this service created would let them start without their data.
func (sv *Service) addGroupVolumeLabel(labels map[string]string, a *definition.App, host string) {
	unused := func(name string) bool {
		for _, other := range sv.services {
			if other != sv && other.App != nil && len(other.groupVolumeHosts) > 0 && path.Dir(other.id) == path.Dir(sv.id) &&
				other.expectsGroupVolume(other.definitionBeforeStop(), name, host) {
				return false
			}
		}
		return !sv.expectsGroupVolume(a, name, host) && !sv.awaitedCopies[sv.groupVolumeOn(host, name)] &&
			!sv.replacesLostCopy(a, name)
	}
	if names := slices.DeleteFunc(writableGroupVolumes(a), unused); len(names) > 0 {
		labels[generation.GroupLabel] = strings.Join(names, "\n")
	}
}
