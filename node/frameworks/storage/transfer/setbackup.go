package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// Volumes with a common writer are backed up at one instant: see storage.Catalog.BackupSet. They have separate
// archives only if storage.Catalog.SharesArchive does not apply.

func (w *Worker) readBackups(
	ctx context.Context, read func(Catalog) []storage.BackupStatus,
) ([]storage.BackupStatus, error) {
	var all []storage.BackupStatus
	if err := w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		all = read(c)
		return nil
	}); err != nil {
		return nil, err // the function may still be writing to all
	}
	return all, nil
}

// runSetBackup makes one attempt at the backups of a set, unless the job of another member has just made it.
// The backup of an offline node may be a set of one.
func (w *Worker) runSetBackup(ctx context.Context, due storage.BackupStatus) {
	leave, err := w.enterQueues(ctx, nil, passQueue{cmp.Or(due.SetKey, backupKey(due)), 1})
	if err != nil {
		return // the job was canceled
	}
	defer leave()
	set, oneArchive, err := w.readDueSet(ctx, &due)
	if err != nil || set == nil {
		return // if the backup is still due, it gets another job
	}

	plans := make([]plannedBackup, len(set))
	for n, b := range set {
		if plans[n], err = w.planBackup(ctx, b); err != nil {
			w.reportBackups(ctx, w.outcomeOfBackup(ctx, due, protection.BackupResult{}, fmt.Errorf("%s: %w", b.Service, err)))
			return
		}
		plans[n].lastCopy = due.Copies[plans[n].volumes.Instance]
		store := plans[n].to.Store
		store.Scheduled = true
		store.Keep = b.Backup.Keep
		store.OtherDisk = !due.Due
	}
	var results []wire.Result
	if oneArchive {
		results, err = w.backUpToOneArchive(ctx, plans, nil, nil)
	} else {
		results, err = w.backUpSeparately(ctx, plans, nil)
	}

	var outcomes []backupOutcome
	for n, r := range results {
		set[n].Due = due.Due
		outcomes = append(outcomes, w.outcomeOfBackup(ctx, set[n], resultOf(plans[n].volumes, r), nil))
	}
	if err != nil {
		n := len(results)
		set[n].Due, set[n].Attempted = due.Due, due.Attempted
		outcomes = append(outcomes, w.outcomeOfBackup(ctx, set[n], protection.BackupResult{}, err))
		for _, b := range set[n+1:] {
			if b.Runnable() {
				outcomes = append(outcomes, func(c Catalog, now time.Time) { c.PostponeBackup(now, b.Service, b.Index) })
			}
		}
	}
	w.reportBackups(ctx, outcomes...)
}

// readDueSet returns the members of a backup's set in the order of their backups, or nil if it no longer has to run.
// It updates due.Copies.
func (w *Worker) readDueSet(
	ctx context.Context, due *storage.BackupStatus,
) (_ []storage.BackupStatus, oneArchive bool, _ error) {
	var shared bool
	set, err := w.readBackups(ctx, func(c Catalog) []storage.BackupStatus {
		set := slices.DeleteFunc(c.BackupSet(due.Service, due.Index), func(b storage.BackupStatus) bool {
			return b.State == storage.Lost
		})
		shared = c.SharesArchive(set)
		return set
	})
	if err != nil {
		return nil, false, err
	}
	if set == nil && due.SetKey == "" {
		return []storage.BackupStatus{*due}, false, nil
	}

	at := slices.IndexFunc(set, func(b storage.BackupStatus) bool { return b.Service == due.Service && b.Index == due.Index })
	if at < 0 || !set[at].Runnable() {
		return nil, false, nil
	}
	due.Copies = set[at].Copies
	if !shared { // a failing member comes first, or retention would replace the backups that match its last one
		slices.SortStableFunc(set, func(a, b storage.BackupStatus) int { return min(len(b.Error), 1) - min(len(a.Error), 1) })
	}
	return set, shared, nil
}

// BackUpSet takes manual backups of a set, each to its backup.to. It returns the result of the first.
func (w *Worker) BackUpSet(
	ctx context.Context, set []storage.BackupStatus, progress func(wire.Progress),
) (_ wire.Result, err error) {
	plans := make([]plannedBackup, len(set))
	for n, b := range set {
		if plans[n], err = w.planBackup(ctx, b); err != nil {
			return wire.Result{}, err
		}
		plans[n].to.awaitCopy = false
	}
	results, err := w.backUpSeparately(ctx, plans, progress)
	if err != nil {
		return wire.Result{}, fmt.Errorf("%s: %w", set[len(results)].Service, err)
	}
	for n, r := range results {
		err = cmp.Or(err, w.RecordManualBackup(ctx, plans[n].volumes, r))
	}
	return results[0], err
}

// backUpSeparately archives one pass of the standby copies, or else one snapshot. It stops at the first failure, and
// returns the results before it.
func (w *Worker) backUpSeparately(
	ctx context.Context, plans []plannedBackup, progress func(wire.Progress),
) (results []wire.Result, _ error) {
	from, release, err := w.holdCopies(ctx, plans)
	var ticket string
	if err == nil && from == nil {
		ticket = w.cfg.Runtime.NewTicket()
		from, release, err = w.holdSnapshot(ctx, plans, ticket, progress)
	}
	if err != nil {
		return nil, err
	}
	defer release()
	for n, p := range plans {
		r, err := w.backupRequest(ctx, p.volumes, p.to)
		if err != nil {
			return results, err
		}
		r.Ticket, r.FromCopy = ticket, ticket == ""
		r.MayBeRelocated = r.MayBeRelocated || (n > 0 && p.volumes.HasGroupBackups) // a user has named only the first
		result, err := w.call(ctx, from[n], r, progress, nil)
		if err != nil {
			return results, err
		}
		if n > 0 && result.Location != "" && results[0].Location != "" && !result.Time.Equal(results[0].Time) {
			return results, errors.New("the standby copies of the writer's volumes are from different instants")
		}
		results = append(results, result)
	}
	return results, nil
}

// holdCopies runs a pass, and allows no other until release is called. It returns no copies unless that pass covers all
// volumes, and their node can write the backups. The copies of an offline node need no pass.
func (w *Worker) holdCopies(
	ctx context.Context, plans []plannedBackup,
) (copies []placement.Reservation, release func(), _ error) {
	if plans[0].lastCopy.Instance != "" {
		copies, err := w.lastCopies(ctx, plans)
		return copies, func() {}, err
	}
	if onSource, err := w.isOnSourceNode(ctx, plans[0].volumes.Service, plans[0].to.Store); err != nil || onSource {
		return nil, nil, err
	}

	standby, updated := w.updatedStandby(ctx, plans[0].volumes.Instance)
	if !updated {
		if slices.ContainsFunc(plans, func(p plannedBackup) bool { return !p.to.awaitCopy }) {
			return nil, nil, nil
		}
		return nil, nil, errAwaitsCopy
	}
	for _, p := range plans {
		if found, err := w.hasStore(ctx, standby, p.volumes.Service, p.to.Store); !found {
			return nil, nil, err
		}
	}
	read := func() (protection.Pass, error) { return w.passOf(ctx, standby.Instance) }
	pass, err := read()
	if err == nil {
		pass, release, err = w.lockSources(ctx, nil, pass, read)
	}
	if err != nil {
		return nil, nil, err
	}
	for _, p := range plans {
		at := slices.IndexFunc(pass.Set, func(part protection.Pass) bool { return part.Source.Instance == p.volumes.Instance })
		if at < 0 || !pass.IsAligned() {
			release()
			return nil, nil, nil
		}
		copies = append(copies, pass.Set[at].Copy)
	}
	return copies, release, nil
}

// holdSnapshot has the volumes' node keep a snapshot of them until release is called.
func (w *Worker) holdSnapshot(
	ctx context.Context, plans []plannedBackup, ticket string, progress func(wire.Progress),
) (volumes []placement.Reservation, release func(), _ error) {
	r := wire.Request{Operation: wire.Snapshot, Ticket: ticket, Service: plans[0].volumes.Service}
	for n, p := range plans {
		if err := w.checkPool(ctx, p.volumes, p.to.Store); err != nil {
			return nil, nil, err
		}
		volumes = append(volumes, p.volumes.Reservation)
		if n > 0 {
			r.With = append(r.With, companionsOf(p.volumes.Reservation)...)
		}
	}
	s, err := w.open(ctx, volumes[0], r)
	if err != nil {
		return nil, nil, err
	}
	if _, err := s.await(progress, nil); err != nil {
		s.Close()
		return nil, nil, err
	}
	join := w.startTask(func() {
		_, _ = s.await(nil, nil) // consumes the progress events; if the snapshot ends early, the next backup fails
	})
	return volumes, func() { s.Close(); join() }, nil
}

const singleVolumeAdvice = "name a backup that `muster volume show` lists, or restore one volume with --single-volume"

var errNoCommonBackup = errors.New("no backups of the same instant")

// chooseCommonBackup returns m with the name of the newest backup of an instant for which the other volumes that are
// being restored have backups too. It returns m unchanged if there are no such volumes.
func (v moveAttempt) chooseCommonBackup(ctx context.Context, m storage.Move, reader Node) (storage.Move, error) {
	others, err := v.readBackups(ctx, func(c Catalog) []storage.BackupStatus {
		return c.RestoredWith(m.Service, m.Index)
	})
	if err != nil || len(others) == 0 {
		return m, err
	}
	own := storage.BackupStatus{}
	own.VolumeSet = storage.VolumeSet{Service: m.Service, Index: m.Index}
	own.Role = m.Secondary.Role
	own.Backup.To, own.Backup.Secret = m.Archive, m.Secret
	all := append([]storage.BackupStatus{own}, others...)
	names, err := v.plainNames(ctx, all)
	if err != nil {
		return m, err
	}

	var lists []backups.Listing
	var branches []protection.Branch
	var compared []string
	mayReturnToStart := false // the own volume has no backup from after the second in which its branch began
	for n, b := range all {
		store, err := v.Store(b.Backup.To, b.Backup.Secret, b.Service, b.Role)
		if err != nil {
			return m, err
		}
		query, branch, err := v.liveBranch(ctx, b.Service, b.Index)
		if err != nil {
			return m, err
		}
		listed, err := v.listOn(ctx, reader, b.Service, store)
		if err != nil {
			return m, err
		}

		_, err = backups.Latest(listed, query)
		if n == 0 && errors.Is(err, backups.ErrNoBackup) && m.Together != "" {
			return m, permanent(fmt.Sprintf("%s has no verified backup in %s, and has the same writer as %s: %s",
				names[0], m.Archive, names[1], singleVolumeAdvice))
		}
		if n == 0 && errors.Is(err, backups.ErrNoneSince) {
			mayReturnToStart = true
		} else if n == 0 && err != nil { // the restore reports that
			return m, nil
		}
		if err == nil || errors.Is(err, backups.ErrNoneSince) { // such a volume returns to the start of its branch
			lists = append(lists, backups.Listing{Backups: listed, Query: query})
			branches = append(branches, branch)
			compared = append(compared, names[n])
		}
	}

	latest := backups.LatestCommon(lists)
	if latest == nil {
		latest = backups.LatestCommon(withFirstSecond(lists, branches))
	}
	if latest == nil && mayReturnToStart {
		return m, nil
	}
	if latest == nil {
		return m, fmt.Errorf("%s have the same writer, but %w: %s",
			storage.JoinVolumeNames(compared), errNoCommonBackup, singleVolumeAdvice)
	}
	m.Archive = locationIn(&wire.Store{Location: m.Archive}, latest[0])
	return m, nil
}

// withFirstSecond returns listings whose queries also match a backup from the second in which their branch began, if
// that is the newest one of any branch. A backup's name has only whole seconds, so it cannot show that it is from after
// the switch. The record of that branch does, and the writer's other volumes were captured at the same instant.
func withFirstSecond(lists []backups.Listing, branches []protection.Branch) []backups.Listing {
	lists = slices.Clone(lists)
	for n := range lists {
		q := &lists[n].Query
		second := q.Since.Truncate(time.Second)
		endsInSecond := func(b protection.Branch) bool {
			return b.Since.Unix() == second.Unix() && b.Time.Unix() == second.Unix()
		}
		if !q.Since.IsZero() && slices.ContainsFunc(branches, endsInSecond) {
			q.Since = second.Add(-time.Nanosecond)
		}
	}
	return lists
}

// plainNames returns the name by which users know each of the volumes.
func (w *Worker) plainNames(ctx context.Context, volumes []storage.BackupStatus) ([]string, error) {
	var names []string
	if err := w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		for _, b := range volumes {
			names = append(names, c.PlainNames(b.Service))
		}
		return nil
	}); err != nil {
		return nil, err // the function may still be writing to names
	}
	return names, nil
}
