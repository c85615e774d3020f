package mover

import (
	"cmp"
	"context"
	"errors"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// Limits on the concurrent passes to one node. A first pass can take hours, so it must not delay the others.
const (
	maxFirstPasses = 4
	maxLaterPasses = 32
)

type passQueue struct {
	id    string // of an agent or an instance
	limit int
}

// runStandby updates a copy at its interval. Only this job writes to the copy, until a move needs it.
func (w *Worker) runStandby(ctx context.Context, j *job, p protection.Pass) {
	timer := protection.PassTimer{Interval: p.Interval}
	wait := timer.First(time.Now(), p.Last)
	j.copyComplete.Store(!p.Last.IsZero())
	for {
		var requester chan<- error
		select {
		case <-ctx.Done():
			return
		case <-j.adopted:
			return
		case requester = <-j.passRequests:
		case <-time.After(wait):
		}
		began, err := w.runPass(ctx, j, p.Copy.Instance, requester == nil)
		if requester != nil {
			requester <- err
		}
		if deferred, ok := errors.AsType[deferredError](err); ok {
			wait = deferred.remaining
		} else if err == nil {
			wait = timer.AfterSuccess(time.Now(), began)
		} else {
			wait = timer.AfterFailure()
		}
	}
}

// adoptPass makes the job of the standby copy that a move updates the move's first job. That job exits after its
// running pass, because canceling the pass would lose the data in flight.
func (w *Worker) adoptPass(m protection.Move) {
	if !m.UpdatesStandby() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if j := w.jobs[m.From.ID()]; j != nil && w.jobs[m.ID] == nil {
		delete(w.jobs, m.From.ID())
		w.jobs[m.ID], j.attempt = j, m.Attempt
		close(j.adopted)
	}
}

// deferredError means that a scheduled pass must wait, because the previous one has frozen the instance for long.
type deferredError struct{ remaining time.Duration }

func (e deferredError) Error() string { return "the next pass is due in " + e.remaining.String() }

// runPass runs and reports one pass. The source can defer a scheduled pass, except for the first.
func (w *Worker) runPass(ctx context.Context, j *job, id string, scheduled bool) (began time.Time, _ error) {
	var p protection.Pass
	if err := w.cfg.Do(ctx, func(s *services.Scheduler, _ time.Time) (err error) {
		p, err = s.PassOf(id)
		return err
	}); err != nil {
		return began, err
	}
	target := passQueue{p.Copy.Agent, maxLaterPasses}
	if p.Last.IsZero() {
		target.limit = maxFirstPasses
	}
	for _, q := range []passQueue{target, {p.Source.Instance, 1}} { // a second pass from a source would cancel the first
		slots, _ := w.passQueues.LoadOrStore(q, make(chan struct{}, q.limit))
		select {
		case slots.(chan struct{}) <- struct{}{}:
			defer func() { <-slots.(chan struct{}) }()
		case <-j.adopted:
			return began, services.ErrObsolete
		case <-ctx.Done():
			return began, context.Cause(ctx)
		}
	}
	began = time.Now()
	mode := passMode{deferrable: scheduled && !p.Last.IsZero(), maybeUncreated: p.Last.IsZero()}
	_, err := w.updateStandby(ctx, j, p, mode)
	return began, err
}

type passMode struct {
	wire.PassOptions
	deferrable     bool
	maybeUncreated bool // the copy's agent may not have created its volumes yet
}

// updateStandby transfers and reports one pass.
func (w *Worker) updateStandby(ctx context.Context, j *job, p protection.Pass, mode passMode) (wire.Result, error) {
	report := protection.PassReport{Copy: p.Copy.Instance, Time: time.Now()}
	result, err := w.transferPass(ctx, j, p, mode, &report)
	if _, report.Deferred = errors.AsType[deferredError](err); err != nil && !report.Deferred {
		report.Error, report.NotCreated = err.Error(), errors.Is(err, errNotCreated)
	} else if err == nil {
		j.copyComplete.Store(true)
	}
	return result, cmp.Or(err, w.cfg.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		s.FinishPass(now, report)
		return nil
	}))
}

func (w *Worker) transferPass(
	ctx context.Context, j *job, p protection.Pass, mode passMode, report *protection.PassReport,
) (result wire.Result, _ error) {
	defer j.setProgress(wire.Progress{})
	if mode.maybeUncreated {
		if err := w.awaitVolumes(ctx, p.Copy); err != nil {
			return result, err
		}
	}
	publish := wire.Request{Operation: wire.Publish, PassOptions: mode.PassOptions}
	err := w.whileExported(ctx, publish, p.Source, p.Copy, func(ctx context.Context, r exportTicket) (err error) {
		s := r.spacing
		report.Spacing = protection.Spacing{Interval: s.Interval, Frozen: s.Frozen, CannotClone: s.CannotClone}
		if mode.deferrable && s.Remaining > 0 {
			return deferredError{s.Remaining}
		}
		r.Operation, r.Time, r.Seeds = wire.Follow, report.Time, seedsOf(p)
		report.Lineage = backups.CombineLineages(r.Lineages)
		result, err = w.call(ctx, p.Copy, r.Request, j.setProgress, nil)
		report.Frozen, report.Verified, report.Repaired = app.Duration(result.Frozen), result.Verified, result.Repaired
		if failure, ok := errors.AsType[*wire.Error](err); ok {
			report.Missing, report.Diverged = failure.Missing, failure.Outdated
		}
		return err
	})
	return result, err
}

func seedsOf(p protection.Pass) (all []wire.Volume) {
	for _, seed := range p.Seeds {
		all = append(all, volumesOf(seed)...)
	}
	return all
}
