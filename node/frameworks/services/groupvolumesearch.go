package services

import (
	"slices"
	"time"

	"muster/node/frameworks/services/instance"
	"muster/node/volumes/backups"
)

// This file has the steps in which the search for the backups of a tracked volume differs. See backupsearch.go.

// mayHaveData reports whether a service has had persistent volumes, or a tracked volume has been in use.
func (sv *Service) mayHaveData() bool {
	if slices.ContainsFunc(sv.sortedInstances(), (*Instance).Resident) {
		return true
	}
	hasStarted := func(i *Instance) bool { return i.Resident() && i.Agent != instance.UnknownAgent }
	return sv.volume != nil && (len(sv.agentsOfWriters(true)) > 0 ||
		slices.ContainsFunc(sv.users(), func(u volumeUser) bool {
			return u.Writable && u.service != nil && slices.ContainsFunc(u.service.sortedInstances(), hasStarted)
		}))
}

// withoutIgnoredBackups drops the manual backups of a group volume if a service with persistent volumes schedules its
// backups. As the manual promises, such a service starts regardless of them.
func (sv *Service) withoutIgnoredBackups(found []backups.Backup) []backups.Backup {
	if !slices.ContainsFunc(sv.users(), func(u volumeUser) bool { return u.app.Backup != nil && u.app.IsResident() }) {
		return found
	}
	return slices.DeleteFunc(slices.Clone(found), func(b backups.Backup) bool { return b.Manual })
}

// unrestoredCopies returns the live copies that are known only from their backups.
func (sv *Service) unrestoredCopies() []*Instance {
	return slices.DeleteFunc(sv.sortedInstances(), func(i *Instance) bool { return i.Agent != instance.UnknownAgent })
}

// awaitsBackupOn reports whether a volume with data per node has an unrestored backup that may be from a host.
func (sv *Service) awaitsBackupOn(host string) bool {
	return sv.volume.PerNode && slices.ContainsFunc(sv.placed.onAgent[instance.UnknownAgent], func(i *Instance) bool {
		return backups.SafeHost(i.Host) == backups.SafeHost(host)
	})
}

// updateUnrestoredCopies forgets them with the volume's last user. Otherwise it gives them the real names of their
// hosts. If several hosts have a backup's name, a user has to restore it.
func (u updater) updateUnrestoredCopies() {
	if len(u.placed.onAgent[instance.UnknownAgent]) == 0 {
		return
	}
	hosts := map[string][]string{}
	for _, m := range u.agentTable.list() {
		hosts[backups.SafeHost(m.Host)] = append(hosts[backups.SafeHost(m.Host)], m.Host)
	}
	for _, i := range u.unrestoredCopies() {
		names := slices.Compact(slices.Sorted(slices.Values(hosts[backups.SafeHost(i.Host)])))
		switch {
		case u.activeMove(i.Index) != nil:
		case len(u.users()) == 0:
			u.deleteInstance(i)
		case !u.volume.PerNode || len(names) == 0:
		case !slices.Contains(names, i.Host) || len(names) > 1 && !i.ManualRestore:
			i.Host, i.ManualRestore = names[0], i.ManualRestore || len(names) > 1
			u.storeInstance(i)
		}
	}
}

// restartEarlyReaders stops the tasks that mounted a volume before its first restore, and therefore see it empty.
func (mv *mover) restartEarlyReaders(now time.Time, sv *Service, restored *Instance) {
	for _, u := range sv.users() {
		if u.service == nil {
			continue
		}
		for _, task := range u.service.sortedInstances() {
			if !task.Dormant && (sv.bindsUsers() || task.Agent == restored.Agent) {
				mv.kill(now, task)
			}
		}
	}
}
