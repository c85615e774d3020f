package services

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/services/protection"
	"muster/node/volumes/backups"
)

// branchOf returns what is known about the backups of an instance's volumes.
func (bs *backupSchedule) branchOf(sv *Service, i *Instance) protection.Branch {
	b, _ := bs.result(sv.id, i.Index).BranchOf(i.ID())
	return b
}

// latestOfLineage returns the time of the newest known backup of an instance's live lineage. Backups on the volumes'
// own disk do not count.
func (bs *backupSchedule) latestOfLineage(sv *Service, i *Instance) (time.Time, bool) {
	taken := bs.branchOf(sv, i).Time
	return taken, !taken.IsZero()
}

// BackupQuery returns the query for an instance's backups. It has a lineage only if the instance's volumes are lost, or
// if a user has chosen their data. Other volumes may be an empty replacement, so their lineage proves nothing.
func (s *Scheduler) BackupQuery(service string, index int) backups.Query {
	q, _ := s.LiveBranch(service, index)
	return q
}

// LiveBranch returns BackupQuery, and the backup to restore if that query fails with backups.ErrNoneSince.
func (s *Scheduler) LiveBranch(service string, index int) (backups.Query, protection.Branch) {
	q, sv := backups.Query{Index: index}, s.services[service]
	if sv == nil || sv.App == nil || sv.residentAt(index) == nil {
		return q, protection.Branch{}
	}
	i := sv.residentAt(index)
	if sv.App.IsGlobal() {
		q.Node = i.Host
	}
	b := s.backups.branchOf(sv, i)
	if i.Lost || !b.Since.IsZero() && b.Location != "" {
		q.Lineage, q.Since = b.Lineage, b.Since
	}
	return q, b
}

// followSwitch must be called just before a move gives its index to its secondary volumes.
func (bs *backupSchedule) followSwitch(now time.Time, sv *Service, m *protection.Move) {
	switch old := sv.residentAt(m.Index); {
	case m.Reverting, m.Kind == protection.Attachment:
		bs.followAttach(now, sv, m.Secondary, m.Index)
	case m.Kind == protection.Restore:
		b := protection.Branch{Source: m.Secondary.ID(), Lineage: m.Transfer.Lineage}
		if m.Transfer.Archive != "" { // an uploaded file cannot be read again
			b.Location, b.Time, b.Secret, b.KeySecret = m.Transfer.Archive, m.Transfer.BackupTime, m.Secret, m.KeySecret
		}
		bs.startBranch(now, sv, m.Index, b)
	case old != nil:
		bs.editResult(sv, m.Index, func(r *protection.BackupResult) {
			b := bs.branchOf(sv, old)
			r.SetBranch(b)
			b.Source, r.Due = m.Secondary.ID(), r.Due || old.Lost
			r.SetBranch(b)
		})
	}
}

// followAttach must be called just before an index gets the existing volumes of i in place of its live data.
func (bs *backupSchedule) followAttach(now time.Time, sv *Service, i *Instance, index int) {
	b := protection.Branch{Source: i.ID()}
	if r := bs.records[sv.id]; r != nil {
		for _, at := range slices.Sorted(maps.Keys(r.Instances)) { // the volumes may have had other indexes
			if found, known := r.Instances[at].BranchOf(i.ID()); known && !found.Since.Before(b.Since) {
				b = found
			}
		}
	}
	bs.startBranch(now, sv, index, b)
}

// startBranch makes a branch the live one of an index, and its backup due.
func (bs *backupSchedule) startBranch(now time.Time, sv *Service, index int, b protection.Branch) {
	bs.editResult(sv, index, func(r *protection.BackupResult) {
		times := []time.Time{now, r.Time} // a node's clock may be ahead
		if old := sv.residentAt(index); old != nil {
			abandoned := bs.branchOf(sv, old)
			r.SetBranch(abandoned)
			times = append(times, abandoned.Time)
		}
		b.Since, r.Due = slices.MaxFunc(times, time.Time.Compare), true
		r.SetBranch(b)
	})
}

// RecordManualBackup notes a backup in a service's backup.to. It shows that the store works, so a failed scheduled
// backup is retried immediately.
func (s *Scheduler) RecordManualBackup(service string, index int, backup protection.BackupResult) {
	if sv := s.services[service]; sv != nil {
		s.backups.editResult(sv, index, func(r *protection.BackupResult) {
			b, _ := r.BranchOf(backup.Source)
			r.SetBranch(b.With(backup))
		})
	}
}
