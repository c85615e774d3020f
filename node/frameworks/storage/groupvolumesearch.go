package storage

import (
	"slices"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/volumes/backups"
)

// This file has the steps in which the search for the backups of a tracked volume differs. See backupsearch.go.

// mayHaveData reports whether a service has had persistent volumes, or a tracked volume has been in use.
func (vol *Volume) mayHaveData() bool {
	if vol.live.Len() > 0 || vol.isClaim() {
		return true
	}
	hasStarted := func(c *Copy) bool { return !c.isOnlyInBackups() }
	return vol.group != nil && (len(vol.agentsOfWriters(true)) > 0 ||
		slices.ContainsFunc(vol.users(), func(u volumeUser) bool {
			return u.Writable && u.service != nil && slices.ContainsFunc(u.service.liveCopies(), hasStarted)
		}))
}

// withoutIgnoredBackups drops the manual backups of a group volume if a service with persistent volumes schedules its
// backups. As the manual promises, such a service starts regardless of them.
func (vol *Volume) withoutIgnoredBackups(found []backups.Backup) []backups.Backup {
	if !slices.ContainsFunc(vol.users(), func(u volumeUser) bool { return u.app.Backup != nil && u.app.IsResident() }) {
		return found
	}
	return slices.DeleteFunc(slices.Clone(found), func(b backups.Backup) bool { return b.Manual })
}

// unrestoredCopies returns the live copies that are known only from their backups.
func (vol *Volume) unrestoredCopies() []*Copy {
	return slices.DeleteFunc(vol.liveCopies(), func(live *Copy) bool { return live.Agent != instance.UnknownAgent })
}

// awaitsBackupOn reports whether a volume with data per node has an unrestored backup that may be from a host.
func (vol *Volume) awaitsBackupOn(host string) bool {
	return vol.group.PerNode && slices.ContainsFunc(vol.live.OnAgent[instance.UnknownAgent], func(live *Copy) bool {
		return backups.SafeHost(live.Host) == backups.SafeHost(host)
	})
}

// updateUnrestoredCopies forgets them with the volume's last user. Otherwise it gives them the real names of their
// hosts. If several hosts have a backup's name, a user has to restore it.
func (vol *Volume) updateUnrestoredCopies() {
	if len(vol.live.OnAgent[instance.UnknownAgent]) == 0 {
		return
	}
	hosts := map[string][]string{}
	for _, m := range vol.agents.List() {
		hosts[backups.SafeHost(m.Host)] = append(hosts[backups.SafeHost(m.Host)], m.Host)
	}
	for _, live := range vol.unrestoredCopies() {
		names := slices.Compact(slices.Sorted(slices.Values(hosts[backups.SafeHost(live.Host)])))
		switch {
		case vol.activeMove(live.Index) != nil:
		case len(vol.users()) == 0:
			vol.forget(live)
		case !vol.group.PerNode || len(names) == 0:
		case !slices.Contains(names, live.Host) || (len(names) > 1 && !live.manual):
			live.Host, live.manual = names[0], live.manual || len(names) > 1
			vol.storeCopy(live)
		}
	}
}

// restartEarlyReaders stops the tasks that mounted a volume before its first restore, and therefore see it empty.
func (vol *Volume) restartEarlyReaders(now time.Time, restored *Copy) {
	for _, u := range vol.users() {
		if u.service == nil {
			continue
		}
		for _, task := range u.service.owner.AllInstances() {
			if !task.Dormant && (vol.bindsUsers() || task.Agent == restored.Agent) {
				u.service.owner.Kill(now, task)
			}
		}
	}
}
