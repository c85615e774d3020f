package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

// This file asks a node what it knows about a copy.

// inspect returns the state of a copy, however much newer than its record it is.
func (w *Worker) inspect(ctx context.Context, v storage.VolumeSet) (wire.Result, error) {
	v.Generation = generation.Unspecified
	return w.call(ctx, v.Reservation, wire.Request{Operation: wire.Check}, nil, nil)
}

// asOnNode corrects the record of a copy that a user wants to read, if tasks have used the copy since.
func (w *Worker) asOnNode(ctx context.Context, v storage.VolumeSet) (storage.VolumeSet, error) {
	state, err := w.inspect(ctx, v)
	if err != nil {
		return v, err
	}
	return v.WithGeneration(state.Generation), nil
}

// damageOf returns the damage that a response reports, or "".
func damageOf(result wire.Result, err error) string {
	if failure, ok := errors.AsType[*wire.Error](err); ok {
		result = wire.Result{Damaged: failure.Damaged, Damage: failure.Damage}
	}
	if !result.Damaged {
		return ""
	}
	return fmt.Sprintf("%.2000s", cmp.Or(result.Damage, wire.UnnamedDamage))
}

// FindDamage returns the damaged files of a standby copy, or "". Its node reads all data, unless it already knows them.
// progress may be nil.
func (w *Worker) FindDamage(ctx context.Context, at placement.Reservation, progress func(wire.Progress)) (string, error) {
	state, err := w.inspect(ctx, storage.VolumeSet{Reservation: at})
	if err != nil || state.Damage != "" {
		return damageOf(state, nil), err
	}

	result, err := w.call(ctx, at, wire.Request{Operation: wire.VerifyCopy}, progress, nil)
	if damage := damageOf(result, err); damage != "" {
		return damage, nil
	}
	return "", err
}

// maxInspectedCopies limits one call of LearnConditions, which delays a user's request.
const maxInspectedCopies = 64

// LearnConditions asks the nodes of standby copies for the results of their last checks. A node that does not respond
// is asked again by a later call.
func (w *Worker) LearnConditions(ctx context.Context) error {
	var copies []storage.VolumeSet
	if err := w.cfg.Do(ctx, func(c Catalog, now time.Time) error {
		copies = c.CopiesWithUnknownCondition(now)
		return nil
	}); err != nil || len(copies) == 0 {
		return err
	}

	// In a fixed order, copies that always fail could crowd out the others.
	for n := range copies {
		other := w.cfg.Runtime.Random(int64(n + 1))
		copies[n], copies[other] = copies[other], copies[n]
	}
	copies = copies[:min(len(copies), maxInspectedCopies)]
	results, errs := queryConcurrently(ctx, w, copies, w.inspect)
	return w.cfg.Do(ctx, func(c Catalog, now time.Time) error {
		for n, state := range results {
			if errs[n] == nil && !state.Time.IsZero() { // the node has the record of a complete pass
				reported := protection.Condition{Reported: now, Verified: state.Verified, Damage: damageOf(state, nil)}
				c.RecordCondition(copies[n].Instance, reported)
			}
		}
		return nil
	})
}
