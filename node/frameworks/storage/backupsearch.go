package storage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/offers/mesos"
)

// A new service may have backups from a cluster that was rebuilt. It creates no volumes until the worker has listed
// backup.to. Each instance that has backups there then begins as a lost instance; see lost.go. The same applies to
// a group volume that has not been used yet.

// searchWarningPeriod is the minimum time for which a search that has timed out is reported.
const searchWarningPeriod = 24 * time.Hour

// BackupSearches returns the searches that services are waiting for. A search begins only when no node is awaited that
// may have the data itself.
func (cat *Catalog) BackupSearches() (out []protection.BackupSearch) {
	for _, id := range slices.Sorted(maps.Keys(cat.backups.records)) {
		a := cat.App(id)
		if cat.backups.records[id].Searching && a != nil && a.Backup != nil && !cat.volumes[id].awaitsNodes() {
			search := protection.BackupSearch{
				Service: id, Role: a.Role, Backup: *a.Backup, Global: a.IsGlobal(), Excluded: map[string]bool{},
			}
			matches := placement.Matcher(a)
			cat.agents.Refresh()
			for _, m := range cat.agents.List() {
				if m.State == agents.Active && m.PoolMismatch(a) == "" {
					search.Excluded[m.Agent] = !matches(m.Node)
					search.Nodes = append(search.Nodes, *m.Node)
				}
			}
			out = append(out, search)
		}
	}
	return out
}

// pollAwaitedNodes wakes the worker periodically while a search cannot begin. No event marks the end of that.
func (bs *backupSchedule) pollAwaitedNodes(now time.Time, vol *Volume, r *backupRecord) {
	if !r.Searching || r.searchPoll != nil || !vol.awaitsNodes() {
		return
	}
	r.searchPoll = bs.timers.Schedule(now.Add(volumePollInterval), func() {
		r.searchPoll = nil
		bs.markChanged(vol.id)
		bs.wakeWorker()
	})
}

// searchingRecord returns nil if a search has finished, or if the definition has changed since it began.
func (bs *backupSchedule) searchingRecord(search protection.BackupSearch) *backupRecord {
	r, a := bs.records[search.Service], bs.definitionOf(search.Service)
	if r == nil || !r.Searching || a == nil || a.Backup == nil || *a.Backup != search.Backup ||
		a.IsGlobal() != search.Global {
		return nil
	}
	return r
}

// FailBackupSearch records why the worker is repeating a search. permanent means that only a user can remove the cause.
func (cat *Catalog) FailBackupSearch(now time.Time, search protection.BackupSearch, why string, permanent bool) {
	if cat.backups.searchingRecord(search) == nil {
		return
	}
	vol := cat.volumes[search.Service]
	if vol.searchError() != why {
		cat.driver.Revive()
	}
	vol.searchFailure = &SearchFailure{Backup: search.Backup, Time: now, Cause: why, Permanent: permanent}
}

// SearchFailure is the last failed attempt of an unfinished search.
type SearchFailure struct {
	Backup    definition.Backup
	Time      time.Time
	Cause     string
	Permanent bool // only a user can remove the cause
}

// SearchFailures returns the failures of the searches that a service waits for: its own, and its group volumes'.
func (vol *Volume) SearchFailures() (all []SearchFailure) {
	for _, v := range append([]*Volume{vol}, vol.trackedVolumes()...) {
		if v.searchError() != "" {
			all = append(all, *v.searchFailure)
		}
	}
	return all
}

// searchError returns why the search with the current definition has failed, or "".
func (vol *Volume) searchError() string {
	if f := vol.searchFailure; f != nil && vol.hasBackups() && *vol.latest().Backup == f.Backup {
		return f.Cause
	}
	return ""
}

// expireSearchWarning removes the warning about a search that timed out in 0.7.0 after searchWarningPeriod, or when a
// user restores the service.
func (bs *backupSchedule) expireSearchWarning(now time.Time, vol *Volume, r *backupRecord) {
	if r.SearchTimedOut.IsZero() {
		return
	}
	restores := func(m *Move) bool { return m.Kind == Restore }
	if now.Sub(r.SearchTimedOut) >= searchWarningPeriod || slices.ContainsFunc(vol.moves, restores) {
		r.SearchTimedOut = time.Time{}
		bs.store(vol.id)
	}
}

// FinishBackupSearch lets a service start the instances that have no backups. An instance whose latest backup is only
// in untrusted waits for a user, regardless of backup.onLoss. See BackupSearch.Trusts. The backups must have passed
// BackupSearch.CheckHosts.
func (cat *Catalog) FinishBackupSearch(
	now time.Time, search protection.BackupSearch, found []backups.Backup, untrusted ...backups.Backup,
) {
	cat.scheduler.Settle(now)
	r, vol := cat.backups.searchingRecord(search), cat.volumes[search.Service]
	if r == nil {
		return
	}
	volumeHosts := map[string]string{}
	for _, live := range vol.liveCopies() {
		volumeHosts[backups.SafeHost(live.Host)] = live.Host
	}
	found, untrusted = vol.withoutIgnoredBackups(found), vol.withoutIgnoredBackups(untrusted)
	for _, b := range protection.LatestPerInstance(vol.latest().IsGlobal(), found, untrusted) {
		switch {
		case !vol.latest().IsGlobal():
			if b.Index >= max(protection.MaxFoundInstances, vol.indexCount()) || vol.liveAt(b.Index) != nil {
				continue
			}
			vol.removeVacancies(b.Index)
			cat.backups.addLostCopy(now, vol, b.Index, instance.UnknownAgent, b.Untrusted)
		case volumeHosts[b.Node] != "":
			r.AddFoundHost(volumeHosts[b.Node])
		case b.Node != "":
			cat.backups.addLostCopy(now, vol, vol.unusedIndex(), b.Node, b.Untrusted)
		}
	}
	r.Searching = false
	cat.markChanged(vol.id)
	vol.searchFailure = nil
	if vol.owner != nil {
		vol.owner.RetryLaunches()
	}
	cat.backups.store(vol.id)
	cat.scheduler.Tick(now)
}

// addLostCopy gives an index a copy that stands for its backups.
func (bs *backupSchedule) addLostCopy(now time.Time, vol *Volume, index int, host string, manual bool) {
	var c *Copy
	if vol.isDirectory { // a node needs a valid ID to report that it has other data
		c = vol.newCopy(now, index, &placement.Node{Agent: instance.UnknownAgent, Host: host})
		c.unreachable = true
	} else {
		c = copyOfInstance(vol.lostInstance(now, index, host))
	}
	c.manual = manual
	vol.switchTo(index, c, backedUp)
}

func (vol *Volume) lostInstance(now time.Time, index int, host string) *instance.Instance {
	a := vol.latest()
	i := &instance.Instance{
		Service: vol.id, Index: index, Task: placement.TaskID(placement.InstanceID(vol.id, vol.driver.UUID()), 0),
		Version: a.Version, Config: a.VersionInfo.LastConfigChange, Agent: instance.UnknownAgent, Host: host, Role: a.Role,
		State: mesos.TaskState_TASK_GONE_BY_OPERATOR.String(), Staged: now,
		Dormant: true, Spare: !a.IsGlobal() && index >= a.Instances, AgentMissing: true,
	}
	for _, path := range slices.Sorted(maps.Keys(placement.DeclaredVolumes(a))) {
		i.Volumes = append(i.Volumes, placement.Volume{Path: path})
	}
	return i
}

func (vol *Volume) removeVacancies(index int) {
	if vol.owner == nil {
		return
	}
	for _, i := range vol.owner.InstancesAt(index) {
		if i.Vacant() {
			vol.owner.Remove(i)
		}
	}
}

// describeSearch returns "" unless a service or a tracked volume waits for a search.
func (bs *backupSchedule) describeSearch(vol *Volume) string {
	r := bs.records[vol.id]
	if r == nil || !r.Searching || !vol.hasBackups() {
		return ""
	}
	return fmt.Sprintf("checking %s for existing backups: %s", vol.latest().Backup.To,
		cmp.Or(vol.searchError(), "in progress"))
}

// The name of a backup has "-" for each unsafe character of its host, so it can stand for several hosts.

// ResolveHosts assigns the backups that a search has found to the nodes that are about to get an instance of a
// global service. Other nodes must not affect it. Hosts that share a name each get a lost instance, once.
// It reports whether it has changed a copy.
func (vol *Volume) ResolveHosts(now time.Time, isWaiting func(agent string) bool) (changed bool) {
	bs := &vol.backups
	r := bs.records[vol.id]
	if r == nil || len(vol.live.OnAgent[instance.UnknownAgent])+len(r.FoundHosts) == 0 {
		return false
	}
	found, hasVolume := map[string]*Copy{}, map[string]bool{}
	for _, live := range vol.liveCopies() {
		if live.Agent == instance.UnknownAgent {
			found[backups.SafeHost(live.Host)] = live
		}
		hasVolume[live.Host] = true
	}
	for _, m := range bs.agents.List() {
		name := backups.SafeHost(m.Host)
		live, shared := found[name], len(r.FoundHosts[name]) > 0
		if !isWaiting(m.Agent) || (live == nil && !shared) || !r.AddFoundHost(m.Host) {
			continue
		}
		changed = true
		if shared && !hasVolume[m.Host] {
			bs.addLostCopy(now, vol, vol.unusedIndex(), m.Host, true)
		}
		if live != nil {
			live.manual = live.manual || shared
			if !shared {
				live.Host, hasVolume[name] = m.Host, name == m.Host
			}
			bs.storeCopy(live)
		}
	}
	if changed {
		bs.markChanged(vol.id)
		bs.store(vol.id)
	}
	return changed
}
