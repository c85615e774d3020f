package simulation

import (
	"errors"
	"slices"
	"time"

	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/backups"
)

// An archive is a stored backup. Package backups decides which ones expire, and which one is restored.
type archive struct {
	backups.Backup
	content []uint64
}

// backupTime is how long a node reads a volume. Faults and requests can come in between.
const backupTime = 8 * time.Second

func (w *world) backupsOf(service string) (all []backups.Backup) {
	for _, a := range w.archives {
		if a.Service == service {
			all = append(all, a.Backup)
		}
	}
	return all
}

func (w *world) findArchive(b backups.Backup) int {
	return slices.IndexFunc(w.archives, func(a archive) bool { return a.Backup == b })
}

// finishBackupSearches imitates package worker.
func (w *world) finishBackupSearches() {
	for _, search := range w.scheduler().BackupSearches() { // no history begins with backups of another cluster
		w.services.enqueue(func(batch *batch) { w.scheduler().FinishBackupSearch(batch.now, search, nil) })
	}
}

// startDueBackups imitates package worker.
func (w *world) startDueBackups() {
	for _, b := range w.scheduler().Backups() {
		if !b.Due || !b.Retry.IsZero() || w.backingUp[b.Instance] == w.term {
			continue
		}
		w.backingUp[b.Instance] = w.term
		w.backUp(b.VolumeSet, b.Backup.Keep, func(result protection.BackupResult) {
			w.services.enqueue(func(batch *batch) {
				delete(w.backingUp, b.Instance)
				w.scheduler().FinishBackup(batch.now, b.Service, b.Index, result)
			})
		})
	}
}

func (w *world) backUpManually(st step) {
	w.request(func(s *services.Scheduler, _ time.Time) error {
		set, err := s.VolumesAt(st.args[0], new(st.number(1)))
		if err == nil {
			w.backUp(set, 0, func(protection.BackupResult) {})
		}
		return err
	})
}

// backUp imitates package volumes. keep is 0 for a manual backup.
func (w *world) backUp(set services.VolumeSet, keep int, done func(protection.BackupResult)) {
	failed := protection.BackupResult{Source: set.Instance, Error: "the volume is unavailable"}
	n, list := w.directoriesOf(&services.Instance{Agent: set.Agent, Volumes: set.Volumes})
	if list == nil || n.full || n.unmounted || w.outdated(list[0], set.Generation) {
		done(failed)
		return
	}
	v, acknowledged := list[0], len(list[0].content)
	b := backups.Backup{
		Service: set.Service, Index: set.Index, Time: w.now, Lineage: v.lineage, Manual: keep == 0, Verified: true,
	}
	w.inTerm(backupTime, func() {
		if n.volumes[v.id] != v || w.outdated(v, set.Generation) {
			done(failed)
			return
		}
		if len(v.content) < acknowledged {
			w.fail("backup-partial", "%s has %d of %d writes", b.Name(), len(v.content), acknowledged)
		}
		w.logf("backup %s holds %v", b.Name(), v.content)
		w.archives = append(w.archives, archive{b, v.content})
		for _, old := range backups.Expired(w.backupsOf(b.Service), b, keep) {
			w.deleteArchive(old)
		}
		done(protection.BackupResult{Time: b.Time, Location: b.Name(), Source: set.Instance, Lineage: b.Lineage})
	})
}

// deleteArchive checks that another backup has the archive's last write. After a user has returned to older data, it need
// only have the first.
func (w *world) deleteArchive(b backups.Backup) {
	at := w.findArchive(b)
	content := w.archives[at].content
	if w.archives = slices.Delete(w.archives, at, at+1); len(content) == 0 {
		return
	}
	needed := content[len(content)-1]
	if w.oracle.rewound[b.Service] {
		needed = content[0]
	}
	if !slices.ContainsFunc(w.archives, func(a archive) bool { return slices.Contains(a.content, needed) }) {
		w.fail("backup-lost", "retention deletes %s, the last backup with write %d", b.Name(), needed)
	}
}

// fill copies a move's source, or the latest backup if that is nil, to the standby volume. It returns Copied or why it
// has failed.
func (w *world) fill(m protection.Move, target, source *volume) protection.MoveOutcome {
	switch {
	case w.oracle == nil:
		return protection.Copied
	case target.generation > 0:
		return protection.Outdated
	case source == nil:
		q, live := w.scheduler().LiveBranch(m.Service, m.Index)
		b, err := backups.Latest(w.backupsOf(m.Service), q)
		known := slices.IndexFunc(w.archives, func(a archive) bool { return a.Name() == live.Location })
		if errors.Is(err, backups.ErrNoneSince) && known >= 0 {
			b, err = w.archives[known].Backup, nil
		}
		if err != nil {
			return protection.FailedPermanently
		}
		source = &volume{content: w.archives[w.findArchive(b)].content, lineage: backups.BranchLineage(b.Lineage, target.id)}
	}
	w.checkErasure(target, "overwritten")
	target.content, target.lineage = source.content, source.lineage
	return protection.Copied
}
