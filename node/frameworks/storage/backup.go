package storage

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage/protection"
	"muster/offers/lib/timers"
)

// backupSchedule tracks which backups are due, and their results.
type backupSchedule struct {
	*core
	stale    bool                     // the queue must be filled again
	records  map[string]*backupRecord // by service ID
	queue    protection.BackupQueue
	failing  map[string]bool // by resultKey
	poll     *timers.Timer   // nil unless pollRetries is scheduled
	nextPoll time.Time
}

// BackupStatus describes the scheduled backups of one instance.
type BackupStatus struct {
	VolumeSet
	protection.BackupResult
	Backup definition.Backup
	Next   time.Time

	Restorable time.Time // of the newest known backup that would survive the loss of the volumes, or zero
	Retry      time.Time // when the delay before the next attempt ends, or zero
	Attempted  bool      // this leader has already tried the backup
	Offline    bool      // the node is offline, so the backup waits unless it has Copies
	// Copies has the standby copies that are read in place of an offline node's volumes, by the instance ID of those.
	Copies map[string]VolumeSet

	SetKey string // the same for the members of a BackupSet, or ""; only RunnableBackups sets it
}

// unmet reports whether the instance still needs a backup on another disk. If it is not Due, an attempt writes nothing
// unless the store has moved to one, because retention would replace the history with copies from the same day.
func (b BackupStatus) unmet() bool { return b.Due || b.SameDisk && b.State != Lost }

// Runnable reports whether the backup should be attempted now.
func (b BackupStatus) Runnable() bool {
	return b.unmet() && b.Retry.IsZero() && (!b.Offline || b.Copies != nil)
}

// Backups returns the status of each instance that has scheduled backups, by service and index.
func (cat *Catalog) Backups() []BackupStatus { return cat.backups.list() }

func (bs *backupSchedule) list() (out []BackupStatus) {
	for _, id := range slices.Sorted(maps.Keys(bs.records)) {
		if vol := bs.volumes[id]; vol != nil {
			for _, live := range vol.liveCopies() {
				if status, scheduled := bs.status(vol, live); scheduled {
					out = append(out, status)
				}
			}
		}
	}
	return out
}

// statusAt returns the zero value unless an index has scheduled backups.
func (bs *backupSchedule) statusAt(service string, index int) (status BackupStatus) {
	if vol := bs.volumes[service]; vol != nil {
		status, _ = bs.status(vol, vol.liveAt(index))
	}
	return status
}

// status also reports whether an instance, which may be nil, has scheduled backups.
func (bs *backupSchedule) status(vol *Volume, live *Copy) (status BackupStatus, scheduled bool) {
	r := bs.records[vol.id]
	if r == nil || !vol.hasBackups() || live == nil || (!live.IsLost() && !vol.isBackedUp(live)) || vol.displaced(live) {
		return status, false
	}
	status = BackupStatus{VolumeSet: volumeSetOf(live), Backup: *vol.latest().Backup, Next: r.next}
	if result := r.Instances[live.Index]; result != nil {
		status.BackupResult = *result
		status.Branches = nil
		status.Restorable, _ = bs.latestOfLineage(vol, live)
	}
	retry := r.retries[live.Index]
	status.Retry, status.Attempted, status.Offline = retry.NotBefore, retry.Delay > 0, retry.Offline
	if status.Warning == "" && !r.SearchTimedOut.IsZero() {
		status.Warning = "it started empty, because " + status.Backup.To + " could not be checked for earlier backups"
	}
	if live.IsLost() {
		status.Error, status.Failed, status.Next = vol.describeLoss(live), r.Checked, time.Time{}
	}
	status.Due = status.Due && !live.IsLost() && vol.doubtAbout(live.Index) == ""
	if status.Due && status.Offline {
		status.Copies = bs.copiesForBackup(vol, live)
	}
	if bs.recovery != nil && slices.Contains(bs.recovery.RetentionHeld, vol.id) {
		status.Backup.Keep = 0
	}
	return status, true
}

// RunnableBackups returns the due backups that may run now, and the number of instances whose backups fail. A backup
// stays in the result until FinishBackup or PostponeBackup, after which the caller must call this again.
func (cat *Catalog) RunnableBackups() (runnable []BackupStatus, failing int) {
	if cat.backups.stale {
		cat.backups.stale = false
		cat.backups.refillQueue()
	}
	cat.backups.queue.Advance(func(b protection.QueuedBackup) (due bool) {
		if status := cat.backups.statusAt(b.Service, b.Index); status.Runnable() {
			if set := cat.BackupSet(b.Service, b.Index); set != nil {
				status.SetKey = resultKey(set[0].Service, set[0].Index)
			}
			runnable, due = append(runnable, status), true
		}
		return due
	})
	return runnable, len(cat.backups.failing)
}

func (bs *backupSchedule) refillQueue() {
	var due []protection.QueuedBackup
	sites := bs.policy.Sites()
	clear(bs.failing)
	bs.findDueSpares()
	isOffline := bs.offlineCheck()
	// Those that have waited longest come first, because a round can outlast the schedule's interval.
	all, attempted := bs.list(), func(b BackupStatus) time.Time { return cmp.Or(b.Failed, b.Time) }
	slices.SortStableFunc(all, func(a, b BackupStatus) int { return attempted(a).Compare(attempted(b)) })
	for _, b := range all {
		if b.Error != "" {
			bs.failing[resultKey(b.Service, b.Index)] = true
		}
		if !b.Runnable() || bs.queue.IsRunning(b.Service, b.Index) {
			continue
		}
		if isOffline(bs.volumes[b.Service].liveAt(b.Index)) {
			r := bs.records[b.Service]
			retry := r.retries[b.Index]
			retry.Offline = true
			setKey(&r.retries, b.Index, retry)
			bs.pollAt(bs.now.Add(backupPollInterval))
			if !bs.statusAt(b.Service, b.Index).Runnable() {
				continue
			}
		}
		due = append(due, protection.QueuedBackup{
			Service: b.Service, Index: b.Index, Store: b.Backup.To, Site: cmp.Or(sites[b.Agent], b.Agent),
		})
	}
	bs.queue.Refill(due)
}

func (bs *backupSchedule) findDueSpares() {
	for id, r := range bs.records {
		r.dueSpares = nil
		for index, result := range r.Instances {
			if result.Due && !bs.statusAt(id, index).Due {
				r.dueSpares = append(r.dueSpares, index)
			}
		}
	}
}

// wake queues the backups that a change of their service may have made possible.
func (bs *backupSchedule) wake(vol *Volume, r *backupRecord) {
	if r.definition != *vol.latest().Backup {
		r.definition = *vol.latest().Backup
		bs.retryNow(r)
	}
	if slices.ContainsFunc(r.dueSpares, func(index int) bool { return bs.statusAt(vol.id, index).Due }) {
		r.dueSpares = nil
		bs.wakeWorker()
	}
}

// advance marks a service's instances for a backup when one is due. Times that passed without a leader cause
// one backup.
func (bs *backupSchedule) advance(now time.Time, vol *Volume) {
	r := bs.records[vol.id]
	// Its group volumes have their own schedules.
	if vol.latest() == nil || vol.latest().Backup == nil || !vol.latest().IsResident() {
		if r != nil && !r.Wiped {
			bs.timers.Stop(r.timer)
			deleted := vol.latest() == nil || vol.group != nil && len(vol.users()) == 0
			wiped := deleted && r.DeletionDiscardsData(vol.live.Len() > 0, len(vol.unrestoredCopies()) > 0)
			bs.replaceResults(vol.id, nil)
			delete(bs.records, vol.id)
			if wiped {
				bs.records[vol.id] = &backupRecord{Backups: protection.Backups{Wiped: true}}
			}
			if r.Searching {
				bs.driver.Revive()
			}
			bs.store(vol.id)
		}
		return
	}
	if r == nil || r.Wiped {
		r = &backupRecord{Backups: protection.Backups{WasWiped: r != nil}}
		r.Searching = !r.WasWiped && !vol.mayHaveData()
		bs.records[vol.id] = r
	}
	bs.pollAwaitedNodes(now, vol, r)
	bs.expireSearchWarning(now, vol, r)
	bs.wake(vol, r)
	b := vol.latest().Backup
	if r.timer == nil {
		r.next = b.Next(r.Checked)
	}
	switch step := r.Advance(now, r.next, b); {
	case step == protection.ScheduleRestarts:
		bs.store(vol.id)
	case step == protection.ScheduleFires:
		bs.retryNow(r)
		bs.replaceResults(vol.id, r.NextRound(vol.backedUpIndexes()))
		bs.store(vol.id)
	case r.timer != nil:
		return
	}
	bs.timers.Stop(r.timer)
	r.timer, r.next = nil, b.Next(r.Checked)
	if !r.next.IsZero() {
		r.timer = bs.timers.Schedule(r.next, func() {
			r.timer = nil
			bs.markChanged(vol.id)
		})
	}
}

// FinishBackup records the result of a scheduled backup. If it has an Error, the other fields are ignored, and the
// backup stays due. Only the first failure in a row is stored.
func (cat *Catalog) FinishBackup(now time.Time, service string, index int, result protection.BackupResult) {
	last := cat.backups.result(service, index)
	if last == nil {
		return
	}
	repeated := last.Error != "" && result.Error != ""
	switch {
	case result.Error != "":
		last.Error, last.Failed = result.Error, now
	case result.Source != "" && !cat.volumes[service].hasVolumesAt(index, result.Source):
		return // the index has switched to other volumes, which still need their backup
	default:
		last.Succeed(result)
		delete(cat.backups.records[service].retries, index)
	}
	if result.Error != "" || result.SameDisk {
		cat.PostponeBackup(now, service, index)
	}
	if result.Error != "" {
		cat.backups.failing[resultKey(service, index)] = true
	} else {
		delete(cat.backups.failing, resultKey(service, index))
	}
	if !repeated {
		cat.backups.storeResult(service, index)
	}
}

func (vol *Volume) hasVolumesAt(index int, id string) bool {
	live := vol.liveAt(index)
	return live != nil && live.ID() == id
}

// backedUpIndexes returns the indexes that have results, and for each whether its data can be backed up now.
func (vol *Volume) backedUpIndexes() map[int]bool {
	indexes := map[int]bool{}
	for c := range vol.live.Of {
		if !c.IsProvisional() && !c.isOnlyInBackups() {
			indexes[c.Index] = indexes[c.Index] || (!c.IsLost() && vol.isBackedUp(c))
		}
	}
	return indexes
}
