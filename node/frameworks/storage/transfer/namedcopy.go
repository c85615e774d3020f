package transfer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// This file reads a copy as it is. Only the copy's own node takes part.

// ArchiveCopy is like Backup for any result of Catalog.CopyToRead. The archive has the time of the copy's data.
func (w *Worker) ArchiveCopy(
	ctx context.Context, v storage.VolumeSet, to Target, progress func(wire.Progress), data io.Writer,
) (wire.Result, error) {
	v, err := w.asOnNode(ctx, v)
	if err != nil {
		return wire.Result{}, err
	}
	index := max(v.CopyOf, 0)
	if to.Store != nil {
		q, _, err := w.liveBranch(ctx, v.Service, index)
		if err != nil {
			return wire.Result{}, err
		}
		to.Store.Node = q.Node
	}
	result, err := w.call(ctx, v.Reservation, wire.Request{
		Operation: wire.Backup, Service: v.Service, Index: index, Store: to.Store, Recipient: to.Recipient,
		FromCopy: v.IsPassive(), Time: v.AsOf,
	}, progress, data)
	result.Copy = storage.CopyID(v.Instance)
	if damage := damageOf(result, err); damage != "" && to.Store == nil {
		err = errors.Join(err, w.recordVerification(ctx, v, time.Time{}, damage))
	}
	return result, err
}

// VerifyCopy compares a standby copy with the digest of its last pass. Other copies have no digest, so it only reads all
// their data, and leaves Result.Verified zero.
func (w *Worker) VerifyCopy(ctx context.Context, v storage.VolumeSet, progress func(wire.Progress)) (wire.Result, error) {
	v, err := w.asOnNode(ctx, v)
	if err != nil {
		return wire.Result{}, err
	}
	if !v.IsPassive() {
		return w.ArchiveCopy(ctx, v, Target{}, progress, io.Discard)
	}

	result, err := w.call(ctx, v.Reservation, wire.Request{Operation: wire.VerifyCopy}, progress, nil)
	if damage := damageOf(result, err); err == nil || damage != "" {
		return result, cmp.Or(w.recordVerification(ctx, v, result.Verified, damage), err)
	}
	return result, err
}

func (w *Worker) recordVerification(ctx context.Context, v storage.VolumeSet, verified time.Time, damage string) error {
	return w.cfg.Do(ctx, func(c Catalog, now time.Time) error {
		c.RecordVerification(v.Instance, protection.Condition{Reported: now, Verified: verified, Damage: damage})
		return nil
	})
}

// Limits of one call of DateOrphans, which delays a user's request.
const (
	maxDatedOrphans = 32
	datingTimeout   = 2 * time.Second
)

// DateOrphans asks the nodes of orphaned volumes whether those are complete standby copies, and from when. A node that
// does not respond is asked again by the next call.
func (w *Worker) DateOrphans(ctx context.Context, machines []placement.Machine) error {
	var orphans []storage.VolumeSet
	if err := w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		orphans = c.UndatedOrphans(machines)
		return nil
	}); err != nil || len(orphans) == 0 {
		return err
	}
	orphans = orphans[:min(len(orphans), maxDatedOrphans)]
	settle := func(ctx context.Context, v storage.VolumeSet) (wire.Result, error) {
		return w.call(ctx, v.Reservation, wire.Request{Operation: wire.Settle}, nil, nil)
	}
	results, errs := queryConcurrently(ctx, w, orphans, settle)
	return w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		for n, v := range orphans {
			if failure, ok := errors.AsType[*wire.Error](errs[n]); ok && failure.Permanent {
				c.DateOrphan(v, time.Time{}, "")
			} else if errs[n] == nil {
				c.DateOrphan(v, results[n].Time, backups.CombineLineages(results[n].Lineages))
			}
		}
		return nil
	})
}

// queryConcurrently returns the result and the error of a query for each target, within datingTimeout.
func queryConcurrently[T any](
	ctx context.Context, w *Worker, targets []T, query func(context.Context, T) (wire.Result, error),
) ([]wire.Result, []error) {
	ctx, cancel := w.cfg.Runtime.WithTimeout(ctx, datingTimeout)
	defer cancel()
	results, errs := make([]wire.Result, len(targets)), make([]error, len(targets))
	w.forEach(len(targets), len(targets), func(n int) { results[n], errs[n] = query(ctx, targets[n]) })
	return results, errs
}
