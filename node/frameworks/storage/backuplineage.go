package storage

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
)

// branchOf returns what is known about the backups of an instance's volumes.
func (bs *backupSchedule) branchOf(vol *Volume, live *Copy) protection.Branch {
	b, _ := bs.result(vol.id, live.Index).BranchOf(live.ID())
	return b
}

// latestOfLineage returns the time of the newest known backup of an instance's live lineage. Backups on the volumes'
// own disk do not count.
func (bs *backupSchedule) latestOfLineage(vol *Volume, live *Copy) (time.Time, bool) {
	taken := bs.branchOf(vol, live).Time
	return taken, !taken.IsZero()
}

// BackupQuery returns the query for an instance's backups. It has a lineage only if the instance's volumes are lost, or
// if a user has chosen their data. Other volumes may be an empty replacement, so their lineage proves nothing.
func (cat *Catalog) BackupQuery(service string, index int) backups.Query {
	q, _ := cat.LiveBranch(service, index)
	return q
}

// LiveBranch returns BackupQuery, and the backup to restore if that query fails with backups.ErrNoneSince.
func (cat *Catalog) LiveBranch(service string, index int) (backups.Query, protection.Branch) {
	q, vol := backups.Query{Index: index}, cat.volumes[service]
	if vol == nil || vol.latest() == nil || vol.liveAt(index) == nil {
		return q, protection.Branch{}
	}
	live := vol.liveAt(index)
	if vol.latest().IsGlobal() {
		q.Node = live.Host
	}
	b := cat.backups.branchOf(vol, live)
	if live.IsLost() || (!b.Since.IsZero() && b.Location != "") {
		q.Lineage, q.Since = b.Lineage, b.Since
	}
	return q, b
}

// followSwitch must be called just before a move gives its index to its secondary volumes.
func (bs *backupSchedule) followSwitch(now time.Time, vol *Volume, m *Move) {
	switch old := vol.liveAt(m.Index); {
	case m.Reverting, m.Kind == Attachment:
		bs.followAttach(now, vol, m.Secondary, m.Index)
	case m.Kind == Restore:
		b := protection.Branch{Source: m.Secondary.ID(), Lineage: m.Transfer.Lineage}
		if m.Transfer.Archive != "" { // an uploaded file cannot be read again
			b.Location = m.Transfer.Archive
			b.Time = m.Transfer.BackupTime
			b.Secret = m.Secret
			b.KeySecret = m.KeySecret
		}
		bs.startBranch(now, vol, m.Index, b)
	case old != nil:
		bs.editResult(vol, m.Index, func(r *protection.BackupResult) {
			b := bs.branchOf(vol, old)
			r.SetBranch(b)
			b.Source, r.Due = m.Secondary.ID(), r.Due || old.IsLost()
			r.SetBranch(b)
		})
	}
}

// followAttach must be called just before an index gets the existing volumes of live in place of its live data.
func (bs *backupSchedule) followAttach(now time.Time, vol *Volume, live *Copy, index int) {
	b := protection.Branch{Source: live.ID()}
	if r := bs.records[vol.id]; r != nil {
		for _, at := range slices.Sorted(maps.Keys(r.Instances)) { // the volumes may have had other indexes
			if found, known := r.Instances[at].BranchOf(live.ID()); known && !found.Since.Before(b.Since) {
				b = found
			}
		}
	}
	bs.startBranch(now, vol, index, b)
}

// followChoice is called when a user has chosen the live copy in a conflict. The backups so far may have writes that it
// lacks, so retention must leave them alone.
func (bs *backupSchedule) followChoice(now time.Time, vol *Volume, live *Copy) {
	bs.followAttach(now, vol, live, live.Index)
}

// suggestBackups completes the remedy for a live copy that may be outdated.
func (vol *Volume) suggestBackups(live *Copy) string {
	if !vol.hasBackups() {
		return ""
	}
	return fmt.Sprintf("; if that data is lost, `muster volume backups %s` may list a newer backup than this copy: "+
		"run `muster volume restore %[1]s NAME.tar.zst --index %d`", vol.id, live.Index)
}

// startBranch makes a branch the live one of an index, and its backup due.
func (bs *backupSchedule) startBranch(now time.Time, vol *Volume, index int, b protection.Branch) {
	bs.editResult(vol, index, func(r *protection.BackupResult) {
		times := []time.Time{now, r.Time} // a node's clock may be ahead
		if old := vol.liveAt(index); old != nil {
			abandoned := bs.branchOf(vol, old)
			r.SetBranch(abandoned)
			times = append(times, abandoned.Time)
		}
		b.Since, r.Due = slices.MaxFunc(times, time.Time.Compare), true
		r.SetBranch(b)
	})
}

// RecordManualBackup notes a backup in a service's backup.to. It shows that the store works, so a failed scheduled
// backup is retried immediately.
func (cat *Catalog) RecordManualBackup(service string, index int, backup protection.BackupResult) {
	if vol := cat.volumes[service]; vol != nil {
		cat.backups.editResult(vol, index, func(r *protection.BackupResult) {
			b, _ := r.BranchOf(backup.Source)
			r.SetBranch(b.With(backup))
		})
	}
}
