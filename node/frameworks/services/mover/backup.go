package mover

import (
	"context"
	"fmt"
	"io"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/volumeops"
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

func (w *Worker) backupQuery(ctx context.Context, service string, index int) (backups.Query, error) {
	var q backups.Query
	if err := w.cfg.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		q = s.BackupQuery(service, index)
		return nil
	}); err != nil {
		return backups.Query{}, err // the function may still be writing to q
	}
	return q, nil
}

// knowsLineages reports whether the node with some volumes runs a release that records lineages and verifies backups.
func (w *Worker) knowsLineages(ctx context.Context, at placement.Reservation) (bool, error) {
	result, err := w.call(ctx, at, wire.Request{Operation: wire.Check}, nil, nil)
	return len(result.Lineages) > 0, err
}

// Backup backs up an instance's volumes to a store. If store is nil, it writes the archive to data.
func (w *Worker) Backup(
	ctx context.Context, v services.VolumeSet, store *wire.Store, progress func(wire.Progress), data io.Writer,
) (wire.Result, error) {
	if store != nil {
		q, err := w.backupQuery(ctx, v.Service, v.Index)
		if err != nil {
			return wire.Result{}, err
		}
		store.Node = q.Node
		if err := w.checkPool(ctx, v, store); err != nil {
			return wire.Result{}, err
		}
	}
	request := wire.Request{Operation: wire.Backup, Service: v.Service, Index: v.Index, Store: store}
	return w.call(ctx, v.Reservation, request, progress, data)
}

// checkPool keeps a store's credentials away from a node that has left the service's pools.
func (w *Worker) checkPool(ctx context.Context, v services.VolumeSet, store *wire.Store) error {
	if len(store.Credentials) == 0 {
		return nil
	}
	return w.cfg.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		if why := s.PoolMismatch(s.App(v.Service), v.Agent); why != "" {
			return fmt.Errorf("%s may not get the backup's credentials, because %s: run `muster service move %s`",
				v.Host, why, v.Service)
		}
		return nil
	})
}

// A scheduled backup is tried several times, so that a restarting daemon or an election does not make it fail.
const (
	backupAttempts   = 3
	backupRetryDelay = 10 * time.Second
)

func (w *Worker) runBackup(ctx context.Context, b services.BackupStatus) {
	report, err := w.backUpCurrent(ctx, b)
	for n := 1; n < backupAttempts && err != nil && outcomeOf(err) != volumeops.FailedPermanently; n++ {
		if sleep(ctx, backupRetryDelay) == nil {
			report, err = w.backUpCurrent(ctx, b)
		}
	}
	if ctx.Err() != nil {
		return // the backup is still due, so the next leader repeats it
	}
	if err != nil {
		w.cfg.Log.Error("scheduled backup failed", "service", b.Service, "index", b.Index, "err", err)
		report.Error = err.Error()
	}
	// If the report is not stored, the backup is still due and runs again.
	_ = w.cfg.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		s.FinishBackup(now, b.Service, b.Index, report)
		return nil
	})
}

// backUpCurrent looks the volumes up again, because the instance may have moved since the backup became due.
func (w *Worker) backUpCurrent(ctx context.Context, b services.BackupStatus) (volumeops.BackupResult, error) {
	var v services.VolumeSet
	if err := w.cfg.Do(ctx, func(s *services.Scheduler, _ time.Time) (err error) {
		v, err = s.VolumesAt(b.Service, &b.Index)
		return err
	}); err != nil {
		return volumeops.BackupResult{}, err
	}
	store, err := w.Store(b.Backup.To, b.Backup.Secret, b.Service, v.Role)
	if err != nil {
		return volumeops.BackupResult{}, err
	}
	current, err := w.knowsLineages(ctx, v.Reservation)
	if err != nil {
		return volumeops.BackupResult{}, err
	}
	if store.Scheduled = true; current { // an earlier release would also delete the backups of a lost volume
		store.Keep = b.Backup.Keep
	}
	r, err := w.Backup(ctx, v, store, nil, nil)
	if !current {
		r.Warning = v.Host + " runs an earlier release, so its backups are neither verified nor deleted: upgrade it"
	}
	return volumeops.BackupResult{
		Time: r.Time, Location: r.Location, Bytes: r.Bytes, Source: v.Instance, Lineage: r.Lineage, Warning: r.Warning,
	}, err
}
