package transfer

import (
	"context"
	"errors"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

// moveAttempt executes one attempt at a move.
type moveAttempt struct {
	*Worker
	*job
	id string
}

// creationTimeout is how long a reachable target may lack the new volumes before their reservation counts as lost.
const creationTimeout = 10 * time.Second

// runMove works on a move until the attempt is obsolete. Each step begins by reading the committed state, so nothing
// writes to the new volumes once they have been reported as complete.
func (w *Worker) runMove(ctx context.Context, j *job, id string) {
	v := moveAttempt{w, j, id}
	var retry retryDelay
	for {
		m, err := v.read(ctx)
		if err == nil {
			err = v.step(ctx, m)
		}
		if ctx.Err() != nil || errors.Is(err, storage.ErrObsolete) {
			return
		}
		if err == nil || (outcomeOf(err) == storage.Outdated && v.resumedSince(ctx, m)) {
			continue
		}
		w.cfg.Log.Warn("failed to transfer volumes", "service", m.Service, "index", m.Index, "kind", m.Kind, "err", err)
		j.setProgress(wire.Progress{})
		failure := storage.MoveReport{Outcome: outcomeOf(err), Error: err.Error()}
		if errors.Is(v.report(ctx, failure), storage.ErrObsolete) || w.pauseBeforeRetry(ctx, &retry) != nil {
			return
		}
	}
}

// resumedSince reports whether the instance has restarted on its fenced volumes since m was read, as it does after an
// interrupted switch. A request that is based on m then names an outdated generation, although the records are current.
func (v moveAttempt) resumedSince(ctx context.Context, m storage.Move) bool {
	now, err := v.read(ctx)
	if err != nil || m.Current == nil || now.Current == nil {
		return false
	}
	before := m.Current.Generation()
	return now.Current.Generation() > before && now.Current.Generation() == generation.Resumed(before)
}

var errNotCreated = errors.New("the target node does not have the reserved volumes")

func outcomeOf(err error) storage.MoveOutcome {
	switch failure, ok := errors.AsType[*wire.Error](err); {
	case errors.Is(err, errNotCreated):
		return storage.NotCreated
	case errors.Is(err, errNoCommonBackup):
		return storage.NoCommonBackup
	case ok && failure.Outdated:
		return storage.Outdated
	case ok && failure.Permanent:
		return storage.FailedPermanently
	}
	return storage.Interrupted
}

func (v moveAttempt) read(ctx context.Context) (storage.Move, error) {
	var m storage.Move
	if err := v.cfg.Do(ctx, func(c Catalog, _ time.Time) (err error) {
		if m, err = c.MoveByID(v.id); err != nil || m.Attempt != v.attempt || !m.Active() {
			return storage.ErrObsolete
		}
		return nil
	}); err != nil {
		return storage.Move{}, err // the function may still be writing to m
	}
	return m, nil
}

func (v moveAttempt) report(ctx context.Context, r storage.MoveReport) error {
	r.ID, r.Attempt = v.id, v.attempt
	return v.cfg.Do(ctx, func(c Catalog, now time.Time) error { return c.ReportMove(now, r) })
}

// awaitChange returns true when the move may have changed, and false after the timeout.
func (v moveAttempt) awaitChange(ctx context.Context, timeout time.Duration) (bool, error) {
	received, err := v.cfg.Runtime.Wait(ctx, timeout, v.changed)
	return received != nil, err
}

func (v moveAttempt) step(ctx context.Context, m storage.Move) error {
	switch {
	case m.Phase == storage.Copying:
		if err := v.awaitVolumes(ctx, m.Secondary.Reservation()); err != nil {
			return err
		}
		if m.Reverting {
			return v.report(ctx, storage.MoveReport{Outcome: storage.Copied})
		}
		if m.CopiesInstance() {
			return v.copyInstance(ctx, m)
		}
		if m.From != nil {
			return v.useCopy(ctx, m)
		}
		return v.restore(ctx, m)
	case m.RestoresCopy() && m.SourceDown && m.Phase != storage.Finalizing:
		return v.watchSource(ctx, m)
	case m.Phase == storage.Sealed:
	case m.CopiesInstance():
		return errors.New("the copy was interrupted")
	case m.Phase == storage.Finalizing:
		finalized, err := v.fenceSource(ctx, m)
		if err != nil {
			return err
		}
		return v.report(ctx, finalized)
	}
	_, err := v.awaitChange(ctx, time.Minute)
	return err
}

// awaitVolumes waits until an agent has created reserved volumes.
func (w *Worker) awaitVolumes(ctx context.Context, at placement.Reservation) error {
	for began := w.now(); ; {
		_, err := w.call(ctx, at, wire.Request{Operation: wire.Check}, nil, nil)
		if failure, ok := errors.AsType[*wire.Error](err); !ok || !failure.Missing {
			return err
		}
		if w.since(began) > creationTimeout {
			return errNotCreated
		}
		if err := w.sleep(ctx, 50*time.Millisecond+w.since(began)/4); err != nil {
			return err
		}
	}
}

// fenceSource has the instance's node confirm that its volumes are unused, and raise their generation. The scheduler's
// view is not enough: a task that seems lost may still run, or be restarted, on a node that was cut off. It returns the
// report that completes the move.
func (v moveAttempt) fenceSource(ctx context.Context, m storage.Move) (storage.MoveReport, error) {
	if m.Current == nil || m.Current.ID() != m.Source {
		return storage.MoveReport{}, storage.ErrObsolete
	}
	result, err := v.call(ctx, m.Current.Reservation(), wire.Request{Operation: wire.Idle}, nil, nil)
	return storage.MoveReport{Outcome: storage.Finalized, Unfenced: result.Unfenced}, err
}
