package services

import (
	"maps"
	"path"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// A node verifies its own group volumes, but a reinstalled machine has no records. The catalog closes that gap: it starts
// no task on a copy that its node has not confirmed, and each launch names the confirmed ones. This file covers the data
// of which the catalog has no record:
//
//   - a mounted directory of volumes, such as ".";
//   - a volume that 0.7.0 has used, until the catalog reports that its data has left the host.
//
// A service stores the host names on which it has written to those, and names them in later launches.

// maxGroupVolumeHosts limits the size of a service's record. The oldest host is evicted.
const maxGroupVolumeHosts = 1024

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

// recordGroupVolumes updates the records for a task that is running.
func (u updater) recordGroupVolumes(i *Instance, status *mesos.TaskStatus) {
	if status.GetState() != mesos.TaskState_TASK_RUNNING || u.App == nil {
		return
	}
	for _, a := range []*definition.App{u.Active, u.App} {
		if a == nil || a.VersionInfo.LastConfigChange != i.Config {
			continue
		}
		for _, dir := range writableGroupVolumes(a) {
			used := u.groupVolumeOn(i.Host, dir)
			u.stopAwaitingCopy(used)

			hosts := u.groupVolumeHosts[dir]
			isTracked := definition.GroupMount{Name: used.Volume}.Whole()
			if isTracked || slices.Contains(hosts, i.Host) {
				continue
			}
			kept := hosts[max(0, len(hosts)+1-maxGroupVolumeHosts):]
			setKey(&u.groupVolumeHosts, dir, append(kept, i.Host))
			u.store()
		}
	}
}

// replaceGroupVolumeHost records that a volume's data has left a host. to is "" if the data is gone. It covers all services
// of the group, because a service that no longer mounts the volume still makes the others expect it.
func (s *state) replaceGroupVolumeHost(from groupVolumeCopy, to string) {
	s.stopAwaitingCopy(from)
	for _, id := range slices.Sorted(maps.Keys(s.services)) {
		sv := s.services[id]
		for dir, hosts := range sv.groupVolumeHosts {
			if sv.groupVolumeOn(from.Host, dir) != from || !slices.Contains(hosts, from.Host) {
				continue
			}
			hosts = slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return host == from.Host || host == to })
			if to != "" {
				hosts = append(hosts, to)
			}
			sv.groupVolumeHosts[dir] = hosts
			sv.store()
		}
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
