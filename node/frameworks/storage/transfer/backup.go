package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// Store returns a place for a service's backups, with the credentials from a secret. secret may be empty.
func (w *Worker) Store(location, secret, service, role string) (store *wire.Store, err error) {
	store = &wire.Store{Location: location}
	if secret != "" {
		if store.Credentials, err = w.cfg.Secret(secret, service, role); err != nil {
			return nil, fmt.Errorf("credentials for %s: %w", location, err)
		}
	}
	return store, nil
}

func (w *Worker) liveBranch(ctx context.Context, service string, index int) (backups.Query, protection.Branch, error) {
	var q backups.Query
	var live protection.Branch
	if err := w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		q, live = c.LiveBranch(service, index)
		return nil
	}); err != nil {
		return backups.Query{}, protection.Branch{}, err // the function may still be writing
	}
	return q, live, nil
}

// Target describes where and how a backup is written.
type Target struct {
	Store     *wire.Store // nil if the archive is downloaded
	Recipient string      // the public key; "" means no encryption

	awaitCopy bool // fail with errAwaitsCopy if the standby copy is not ready
}

// Backup backs up an instance's volumes. Without a store, it writes the archive to data.
func (w *Worker) Backup(
	ctx context.Context, v storage.VolumeSet, to Target, progress func(wire.Progress), data io.Writer,
) (wire.Result, error) {
	request, err := w.backupRequest(ctx, v, to)
	if err != nil {
		return wire.Result{}, err
	}
	if result, done, err := w.backUpCopy(ctx, v.Instance, to.awaitCopy, request, progress, data); done {
		return result, err
	}
	if err := w.checkPool(ctx, v, to.Store); err != nil {
		return wire.Result{}, err
	}
	return w.call(ctx, v.Reservation, request, progress, data)
}

func (w *Worker) backupRequest(ctx context.Context, v storage.VolumeSet, to Target) (wire.Request, error) {
	if to.Store != nil {
		q, live, err := w.liveBranch(ctx, v.Service, v.Index)
		if err != nil {
			return wire.Request{}, err
		}
		to.Store.Node, to.Store.Since = q.Node, live.Since
	}
	return wire.Request{
		Operation: wire.Backup, Service: v.Service, Index: v.Index, Store: to.Store, Recipient: to.Recipient,
		// A restore of the service needs a scheduled backup of each volume. A user would take an empty one for the data.
		MayBeRelocated: v.HasGroupBackups && to.Store != nil && to.Store.Scheduled,
	}, nil
}

// checkPool keeps a store's credentials away from a node that has left the service's pools.
func (w *Worker) checkPool(ctx context.Context, v storage.VolumeSet, store *wire.Store) error {
	if store == nil || len(store.Credentials) == 0 {
		return nil
	}
	return w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		if why := c.PoolMismatch(c.App(v.Service), v.Agent); why != "" {
			return fmt.Errorf("%s may not get the backup's credentials, because %s: "+
				"run `muster service move %s --index %d --to NODE`", v.Host, why, v.Service, v.Index)
		}
		return nil
	})
}

// RecordManualBackup passes a backup to the scheduler, if a restore from the service's backup.to would find it.
func (w *Worker) RecordManualBackup(ctx context.Context, v storage.VolumeSet, r wire.Result) error {
	return w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		dir, name := path.Split(r.Location)
		isOwner := func(id string) bool { _, ok := backups.Parse(id, name); return ok }
		listed := isOwner(v.Service) || slices.ContainsFunc(c.WriterVolumeIDs(v.Service), isOwner)
		if a := c.App(v.Service); listed && a != nil && a.Backup != nil && samePlace(dir, a.Backup.To) {
			c.RecordManualBackup(v.Service, v.Index, resultOf(v, r))
		}
		return nil
	})
}

func samePlace(a, b string) bool { return path.Clean(a) == path.Clean(b) }

// runBackup makes one attempt at a scheduled backup.
func (w *Worker) runBackup(ctx context.Context, b storage.BackupStatus) {
	if b.SetKey != "" || b.Copies != nil {
		w.runSetBackup(ctx, b)
		return
	}
	report, err := w.backUpCurrent(ctx, b)
	w.reportBackups(ctx, w.outcomeOfBackup(ctx, b, report, err))
}

// A backupOutcome records the result of a scheduled backup.
type backupOutcome func(Catalog, time.Time)

func (w *Worker) reportBackups(ctx context.Context, all ...backupOutcome) {
	if ctx.Err() != nil {
		return // the backups are still due, so the next leader repeats them
	}
	// If the report is not stored, the backups are still due and run again.
	_ = w.cfg.Do(ctx, func(c Catalog, now time.Time) error {
		for _, record := range all {
			record(c, now)
		}
		return nil
	})
}

func (w *Worker) outcomeOfBackup(
	ctx context.Context, b storage.BackupStatus, report protection.BackupResult, err error,
) backupOutcome {
	waits := errors.Is(err, errAwaitsCopy)
	if err != nil && !waits && ctx.Err() == nil {
		w.cfg.Log.Error("scheduled backup failed", "service", b.Service, "index", b.Index, "err", err)
		report.Error = err.Error()
	}
	// A restarting daemon or an election causes no alert. A backup that is not due has only looked for another disk.
	firstInterruption := err != nil && !b.Attempted && outcomeOf(err) == storage.Interrupted
	foundNoOtherDisk := !b.Due && (err != nil || report.SameDisk)
	return func(c Catalog, now time.Time) {
		if firstInterruption || foundNoOtherDisk || waits {
			c.PostponeBackup(now, b.Service, b.Index)
		} else {
			c.FinishBackup(now, b.Service, b.Index, report)
		}
	}
}

// plannedBackup is the backup of one set of volumes.
type plannedBackup struct {
	volumes  storage.VolumeSet
	to       Target
	obstacle string            // why the standby copy is not being updated
	lastCopy storage.VolumeSet // the standby copy to read as it is, if the volumes are unavailable
}

// planBackup looks the volumes up again, because the instance may have moved since the backup became due.
func (w *Worker) planBackup(ctx context.Context, b storage.BackupStatus) (plannedBackup, error) {
	var v storage.VolumeSet
	var obstacle string
	var hasStandby bool
	if err := w.cfg.Do(ctx, func(c Catalog, _ time.Time) (err error) {
		if v, err = c.VolumesAt(b.Service, &b.Index); err == nil {
			obstacle, hasStandby = c.StandbyObstacle(v)
		}
		return err
	}); err != nil {
		return plannedBackup{}, err
	}
	store, err := w.Store(b.Backup.To, b.Backup.Secret, b.Service, v.Role)
	if err != nil {
		return plannedBackup{}, err
	}
	keys, err := w.Keys(b.Backup.KeySecret, b.Service, v.Role)
	if err != nil {
		return plannedBackup{}, err
	}
	to := Target{store, keys.Recipient(), hasStandby && (obstacle == "" || !b.Attempted)}
	return plannedBackup{volumes: v, to: to, obstacle: obstacle}, nil
}

func (w *Worker) backUpCurrent(ctx context.Context, b storage.BackupStatus) (protection.BackupResult, error) {
	p, err := w.planBackup(ctx, b)
	if err != nil {
		return protection.BackupResult{}, err
	}
	v, store := p.volumes, p.to.Store
	store.OtherDisk = !b.Due
	store.Scheduled = true
	store.Keep = b.Backup.Keep
	r, err := w.Backup(ctx, v, p.to, nil, nil)
	if err != nil && p.obstacle != "" {
		err = fmt.Errorf("the standby copy is unavailable (%s), and %w", p.obstacle, err)
	}
	return resultOf(v, r), err
}

func resultOf(v storage.VolumeSet, r wire.Result) protection.BackupResult {
	return protection.BackupResult{
		Time: r.Time, Location: r.Location, Bytes: r.Bytes, Source: v.Instance, Lineage: r.Lineage, Warning: r.Warning,
		SameDisk: r.SameDisk, Recipient: r.Recipient,
	}
}
