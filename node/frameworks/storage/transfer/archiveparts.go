package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/volumes/archive"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// This file writes and reads archives that hold all volumes with a common writer.

// Part is one of the sets of volumes in a manual backup.
type Part struct {
	Volumes storage.VolumeSet
	Copy    storage.VolumeSet // read in place of Volumes, either for all parts or for none
	// Unlisted keeps the archive out of the part's own backups, as when the part's key would not open it.
	Unlisted bool
}

// BackUpParts is like Backup for several sets of volumes on one node. It returns the result of the first.
func (w *Worker) BackUpParts(
	ctx context.Context, parts []Part, to Target, progress func(wire.Progress), data io.Writer,
) (wire.Result, error) {
	plans := make([]plannedBackup, len(parts))
	for n, p := range parts {
		plans[n] = plannedBackup{volumes: p.Volumes, lastCopy: p.Copy, to: Target{Recipient: to.Recipient}}
		if to.Store != nil && (n == 0 || !p.Unlisted) {
			plans[n].to.Store = new(*to.Store)
		}
	}
	if err := w.refreshCopies(ctx, plans); err != nil {
		return wire.Result{}, err
	}
	results, err := w.backUpToOneArchive(ctx, plans, progress, data)
	if err != nil {
		return wire.Result{}, err
	}

	if id := parts[0].Copy.Instance; id != "" {
		results[0].Copy = storage.CopyID(id)
		return results[0], nil
	}
	for n, p := range plans {
		if p.to.Store == nil {
			continue
		}
		if err := w.RecordManualBackup(ctx, p.volumes, results[n]); err != nil {
			return wire.Result{}, err
		}
	}
	return results[0], nil
}

// refreshCopies replaces the records of the copies that plans read with their state on the node.
func (w *Worker) refreshCopies(ctx context.Context, plans []plannedBackup) (err error) {
	if plans[0].lastCopy.Instance == "" {
		return nil
	}
	for n := range plans {
		c := &plans[n].lastCopy
		if *c, err = w.asOnNode(ctx, *c); err != nil {
			return err
		}
		if !c.SharesInstantWith(plans[0].lastCopy) {
			return errors.New("tasks have used only some copies of the writer's volumes, so those are from different " +
				"instants: back up each with --single-volume")
		}
	}
	return nil
}

// backUpToOneArchive archives one pass of the standby copies, or else one snapshot. It returns a result for each plan.
func (w *Worker) backUpToOneArchive(
	ctx context.Context, plans []plannedBackup, progress func(wire.Progress), data io.Writer,
) ([]wire.Result, error) {
	from, release, err := w.holdCopies(ctx, plans)
	if err != nil {
		return nil, err
	}
	fromCopy := from != nil
	if fromCopy {
		defer release()
	} else {
		if err := w.checkPool(ctx, plans[0].volumes, plans[0].to.Store); err != nil {
			return nil, err
		}
		for _, p := range plans {
			from = append(from, p.volumes.Reservation)
		}
	}

	r, err := w.partsRequest(ctx, plans, from)
	if err != nil {
		return nil, err
	}
	r.FromCopy = fromCopy
	if c := plans[0].lastCopy; c.Instance != "" { // it may be a retained one
		r.FromCopy = c.IsPassive()
		r.Time = c.AsOf
	}
	result, err := w.call(ctx, from[0], r, progress, data)
	if err != nil {
		return nil, err
	}
	return splitResult(result, from)
}

func (w *Worker) partsRequest(
	ctx context.Context, plans []plannedBackup, from []placement.Reservation,
) (wire.Request, error) {
	r, err := w.backupRequest(ctx, plans[0].volumes, plans[0].to)
	if err != nil {
		return r, err
	}
	r.MayBeRelocated = true // the archive has the group volumes too
	for n := 1; n < len(plans); n++ {
		own, err := w.backupRequest(ctx, plans[n].volumes, plans[n].to)
		if err != nil {
			return r, err
		}
		part := wire.Part{Service: own.Service, Index: own.Index, Volumes: volumesOf(from[n])}
		if own.Store != nil {
			part.Store = &wire.Store{Keep: own.Store.Keep, Node: own.Store.Node, Since: own.Store.Since}
		}
		r.Parts = append(r.Parts, part)
		r.With = append(r.With, companionsOf(from[n])...)
	}
	return r, nil
}

// splitResult returns the result of an archive for each of its parts.
func splitResult(result wire.Result, parts []placement.Reservation) (results []wire.Result, _ error) {
	if result.SameDisk && result.Location == "" { // see wire.Store.OtherDisk
		return slices.Repeat([]wire.Result{result}, len(parts)), nil
	}
	lineages := result.Lineages
	result.Lineages = nil
	for _, p := range parts {
		if len(lineages) < len(p.Volumes) {
			return nil, fmt.Errorf("%s: the response lacks some volumes of the backup", p.Host)
		}
		result.Lineage = backups.CombineLineages(lineages[:len(p.Volumes)])
		results = append(results, result)
		lineages = lineages[len(p.Volumes):]
		result.Warning = "" // it is reported once
	}
	return results, nil
}

var errHeadComplete = errors.New("the beginning of the archive has arrived")

type headBuffer struct{ bytes.Buffer }

func (b *headBuffer) Write(p []byte) (int, error) {
	b.Buffer.Write(p)
	if b.Len() >= archive.HeadSize {
		return len(p), errHeadComplete
	}
	return len(p), nil
}

// ReadHead returns the beginning of the backup that store names, from the first node that can read it.
func (w *Worker) ReadHead(ctx context.Context, nodes []Node, service string, store *wire.Store) ([]byte, error) {
	var errs []error
	for _, n := range nodes {
		var head headBuffer
		_, err := w.callStored(ctx, n, wire.Request{Operation: wire.Fetch, Service: service, Store: store}, nil, &head)
		if err == nil || errors.Is(err, errHeadComplete) {
			return head.Bytes(), nil
		}
		errs = append(errs, err)
	}
	return nil, joinFirst(errs)
}
