package services

import (
	"path"
	"slices"
	"strings"

	"muster/node/frameworks/app"
	"muster/offers/generation"
	"muster/offers/mesos"
)

// A node verifies its own group volumes, but a reinstalled machine has no records. The scheduler therefore stores the
// host names on which a service has used each volume, and names those volumes in later launches.

// maxGroupVolumeHosts limits the size of a service's record.
const maxGroupVolumeHosts = 64

// writableGroupVolumes returns the group volumes that a service expects to find again. A global service has none,
// because it starts on every new machine.
func writableGroupVolumes(a *app.App) (names []string) {
	if a == nil || a.Container == nil || a.IsGlobal() {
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
func (s *Scheduler) recordGroupVolumes(sv *Service, i *Instance, status *mesos.TaskStatus) {
	if status.GetState() != mesos.TaskState_TASK_RUNNING {
		return
	}
	for _, a := range []*app.App{sv.Active, sv.App} {
		for _, name := range writableGroupVolumes(a) {
			hosts := sv.groupVolumeHosts[name]
			if a.VersionInfo.LastConfigChange != i.Config || slices.Contains(hosts, i.Host) ||
				len(hosts) >= maxGroupVolumeHosts {
				continue
			}
			if sv.groupVolumeHosts == nil {
				sv.groupVolumeHosts = map[string][]string{}
			}
			sv.groupVolumeHosts[name] = append(hosts, i.Host)
			s.storeService(sv)
		}
	}
}

func (sv *Service) addGroupVolumeLabel(labels map[string]string, a *app.App, host string) {
	unused := func(name string) bool { return !slices.Contains(sv.groupVolumeHosts[name], host) }
	if names := slices.DeleteFunc(writableGroupVolumes(a), unused); len(names) > 0 {
		labels[generation.GroupLabel] = strings.Join(names, "\n")
	}
}
