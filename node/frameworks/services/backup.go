package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services/volumeops"
	"muster/node/volumes/backups"
	"muster/offers/registry/gate"
)

// backupSchedule tracks which backups are due, and their results.
type backupSchedule struct {
	*state
	recoverer *recoverer
	records   map[string]*backupRecord // by service ID
	queue     volumeops.BackupQueue
	failing   map[string]bool // by resultKey
}

// BackupStatus describes the scheduled backups of one instance.
type BackupStatus struct {
	VolumeSet
	volumeops.BackupResult
	Backup app.Backup
	Next   time.Time
}

// Backups returns the status of each instance that has scheduled backups, by service and index.
func (s *Scheduler) Backups() []BackupStatus { return s.backups.list() }

func (bs *backupSchedule) list() (out []BackupStatus) {
	for _, id := range slices.Sorted(maps.Keys(bs.records)) {
		if sv := bs.services[id]; sv != nil {
			for _, i := range sv.sortedInstances() {
				if status, scheduled := bs.status(sv, i); scheduled {
					out = append(out, status)
				}
			}
		}
	}
	return out
}

// status also reports whether an instance, which may be nil, has scheduled backups.
func (bs *backupSchedule) status(sv *Service, i *Instance) (status BackupStatus, scheduled bool) {
	r := bs.records[sv.id]
	if r == nil || !sv.hasBackups() || i == nil || !i.Lost && (i.Spare || !i.Resident()) {
		return status, false
	}
	status = BackupStatus{VolumeSet: volumeSetOf(i), Backup: *sv.App.Backup, Next: r.next}
	if result := r.Instances[i.Index]; result != nil {
		status.BackupResult = *result
	}
	if status.Warning == "" && !r.SearchTimedOut.IsZero() {
		status.Warning = "it started empty, because " + status.Backup.To + " could not be checked for earlier backups"
	}
	if i.Lost {
		status.Error, status.Failed, status.Next = sv.describeLoss(i), r.Checked, time.Time{}
	}
	status.Due = status.Due && bs.recoverer.recoveryHold(sv, i.Index) == ""
	if bs.recoverer.current != nil && slices.Contains(bs.recoverer.current.RetentionHeld, sv.id) {
		status.Backup.Keep = 0
	}
	return status, true
}

// RunnableBackups returns the due backups that may run now, and the number of instances whose backups fail. A backup
// stays in the result until FinishBackup, after which the caller must call this again.
func (s *Scheduler) RunnableBackups() (runnable []BackupStatus, failing int) {
	if s.volumeWork {
		s.volumeWork = false
		s.backups.refillQueue()
	}
	s.backups.queue.Advance(func(b volumeops.QueuedBackup) (due bool) {
		if sv := s.services[b.Service]; sv != nil {
			if status, _ := s.backups.status(sv, sv.residentAt(b.Index)); status.Due {
				runnable, due = append(runnable, status), true
			}
		}
		return due
	})
	return runnable, len(s.backups.failing)
}

func (bs *backupSchedule) refillQueue() {
	var due []volumeops.QueuedBackup
	var sites map[string]string
	if bs.policy.Sites != nil {
		sites = bs.policy.Sites()
	}
	clear(bs.failing)
	// Those that have waited longest come first, because a round can outlast the schedule's interval.
	all, attempted := bs.list(), func(b BackupStatus) time.Time { return cmp.Or(b.Failed, b.Time) }
	slices.SortStableFunc(all, func(a, b BackupStatus) int { return attempted(a).Compare(attempted(b)) })
	for _, b := range all {
		if b.Error != "" {
			bs.failing[resultKey(b.Service, b.Index)] = true
		}
		if b.Due {
			due = append(due, volumeops.QueuedBackup{
				Service: b.Service, Index: b.Index, Store: b.Backup.To, Site: cmp.Or(sites[b.Agent], b.Agent),
			})
		}
	}
	bs.queue.Refill(due)
}

// BackupQuery returns the query for an instance's backups. It has a lineage only if the instance has lost the volumes
// of its last scheduled backup. Volumes that are in use may be an empty replacement, so their lineage proves nothing.
func (s *Scheduler) BackupQuery(service string, index int) backups.Query {
	q, sv := backups.Query{Index: index}, s.services[service]
	if sv == nil || sv.App == nil || sv.residentAt(index) == nil {
		return q
	}
	i := sv.residentAt(index)
	if sv.App.IsGlobal() {
		q.Node = i.Host
	}
	if r := s.backups.records[service]; i.Lost && r != nil && r.Instances[index] != nil && r.Instances[index].Source == i.ID() {
		q.Lineage = r.Instances[index].Lineage
	}
	return q
}

// advance marks a service's instances for a backup when one is due. Times that passed without a leader cause
// one backup.
func (bs *backupSchedule) advance(now time.Time, sv *Service) {
	r := bs.records[sv.id]
	if sv.App == nil || sv.App.Backup == nil {
		if r != nil && !r.Wiped {
			bs.timers.Stop(r.timer)
			wiped := sv.App == nil && r.DeletionDiscardsData(sv.sortedInstances())
			bs.replaceResults(sv.id, nil)
			delete(bs.records, sv.id)
			if wiped {
				bs.records[sv.id] = &backupRecord{Backups: volumeops.Backups{Wiped: true}}
			}
			if r.Searching {
				bs.driver.Revive()
			}
			bs.store(sv.id)
		}
		return
	}
	if r == nil || r.Wiped {
		r = &backupRecord{Backups: volumeops.Backups{WasWiped: r != nil}}
		r.Searching = !r.WasWiped && !slices.ContainsFunc(sv.sortedInstances(), (*Instance).Resident)
		bs.records[sv.id] = r
	}
	bs.expireSearchWarning(now, sv, r)
	b := sv.App.Backup
	if r.timer == nil {
		r.next = b.Next(r.Checked)
	}
	schedule := b.Schedule + " " + b.TimeZone
	switch due := !r.next.IsZero() && !now.Before(r.next); {
	case r.Schedule != schedule || r.Checked.After(now.Add(time.Hour)): // a small step of the clock repeats nothing
		r.Schedule, r.Checked = schedule, now
		bs.store(sv.id)
	case due:
		r.Checked, r.Split = now, r.Split || len(sv.Instances) > maxJointResults && bs.policy.SupportsFormat(gate.V5)
		bs.replaceResults(sv.id, r.NextRound(sv.Instances))
		bs.store(sv.id)
	case r.timer != nil:
		return
	}
	bs.timers.Stop(r.timer)
	r.timer, r.next = nil, b.Next(r.Checked)
	if !r.next.IsZero() {
		r.timer = bs.timers.Schedule(r.next, func() { r.timer, bs.changed[sv.id] = nil, true })
	}
}

// FinishBackup records the result of a scheduled backup. If it has an Error, the other fields are ignored.
func (s *Scheduler) FinishBackup(now time.Time, service string, index int, result volumeops.BackupResult) {
	r := s.backups.records[service]
	if r == nil || r.Instances[index] == nil {
		return
	}
	if last := r.Instances[index]; result.Error != "" {
		last.Due, last.Error, last.Failed = false, result.Error, now
	} else {
		*last = result
	}
	setMember(s.backups.failing, resultKey(service, index), result.Error != "")
	s.backups.storeResult(service, index)
}
