package transfer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// Limits on the concurrent passes to one node. A first pass can take hours, so it must not delay the others.
const (
	maxFirstPasses = 4
	maxLaterPasses = 32
)

// runStandby updates a copy at its interval. Only this job writes to the copy, until a move needs it.
func (w *Worker) runStandby(ctx context.Context, j *job, p protection.Pass) {
	timer := protection.PassTimer{Interval: p.Interval}
	wait := timer.First(w.cfg.Runtime.WallClock(), p.Last)
	j.copyComplete.Store(!p.Last.IsZero())
	for {
		request, ok := w.awaitNextPass(ctx, j, wait)
		if !ok {
			return
		}
		began, err := w.runPass(ctx, j, p.Copy.Instance, request == nil)
		if request != nil {
			request.err = err
			close(request.done)
		}

		if deferred, ok := errors.AsType[deferredError](err); ok {
			wait = deferred.remaining
		} else if err == nil {
			wait = timer.AfterSuccess(w.now(), began)
		} else {
			wait = timer.AfterFailure()
		}
	}
}

// adoptPass makes the job of the standby copy that a move updates the move's first job. That job exits after its
// running pass, because canceling the pass would lose the data in flight.
func (w *Worker) adoptPass(m storage.Move) {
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
	read := func() (protection.Pass, error) { return w.passOf(ctx, id) }
	p, err := read()
	if err != nil {
		return began, err
	}
	target := passQueue{p.Copy.Agent, maxLaterPasses}
	if p.Last.IsZero() {
		target.limit = maxFirstPasses
	}
	leave, err := w.enterQueues(ctx, j.adopted, target)
	if err != nil {
		return began, err
	}
	defer leave()
	p, unlock, err := w.lockSources(ctx, j.adopted, p, read)
	if err != nil {
		return began, err
	}
	defer unlock()
	began = w.now()
	// The job of each copy in a set runs the passes of all, so another job may just have run this one.
	age := w.cfg.Runtime.WallClock().Sub(p.Last)
	if scheduled && p.Set != nil && p.IsAligned() && age >= 0 && age < p.Interval*3/4 {
		j.copyComplete.Store(true)
		return began, deferredError{p.Interval - age}
	}
	mode := passMode{deferrable: scheduled && !p.Last.IsZero() && p.IsAligned(), maybeUncreated: p.Last.IsZero()}
	if _, err = w.updateStandby(ctx, j, p, mode); err == nil && p.Last.IsZero() && scheduled {
		if next, err := read(); err == nil && next.Set != nil { // otherwise the next pass reports the error
			return began, deferredError{} // the copy is of no use until its set has had a common pass
		}
	}
	return began, err
}

func (w *Worker) passOf(ctx context.Context, id string) (protection.Pass, error) {
	var p protection.Pass
	if err := w.cfg.Do(ctx, func(c Catalog, _ time.Time) (err error) {
		p, err = c.PassOf(id)
		return err
	}); err != nil {
		return protection.Pass{}, err // the function may still be writing to p
	}
	return p, nil
}

func sourceQueues(p protection.Pass) (all []passQueue) {
	for _, part := range p.Parts() {
		all = append(all, passQueue{part.Source.Instance, 1})
	}
	return all
}

// lockSources waits until no other pass reads the sources of p, because a second pass would cancel the first. For a
// set, it returns the current pass from read.
func (w *Worker) lockSources(
	ctx context.Context, obsolete Signal, p protection.Pass, read func() (protection.Pass, error),
) (_ protection.Pass, unlock func(), err error) {
	for {
		locked := sourceQueues(p)
		if unlock, err = w.enterQueues(ctx, obsolete, locked...); err != nil || p.Set == nil {
			return p, unlock, err
		}
		if p, err = read(); err == nil && slices.Equal(sourceQueues(p), locked) {
			return p, unlock, nil
		}
		unlock()
		if err != nil {
			return p, nil, err
		}
	}
}

// updateBorrowedStandby is updateStandby for a move. The pass includes the copy's set, to keep it recoverable.
func (w *Worker) updateBorrowedStandby(
	ctx context.Context, j *job, own protection.Pass, mode passMode,
) (wire.Result, error) {
	read := func() (protection.Pass, error) {
		p := own
		if err := w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
			p.Set = c.PassSet(own.Copy.Instance)
			return nil
		}); err != nil {
			return own, err // the function may still be writing to p
		}
		return p, nil
	}
	p, err := read()
	if err != nil {
		return wire.Result{}, err
	}
	p, unlock, err := w.lockSources(ctx, nil, p, read)
	if err != nil {
		return wire.Result{}, err
	}
	defer unlock()
	return w.updateStandby(ctx, j, p, mode)
}

type passMode struct {
	wire.PassOptions
	deferrable     bool
	maybeUncreated bool // the copy's agent may not have created its volumes yet
}

// updateStandby transfers and reports one pass. The reports of all its parts are stored together.
func (w *Worker) updateStandby(ctx context.Context, j *job, p protection.Pass, mode passMode) (wire.Result, error) {
	began, reports := w.cfg.Runtime.WallClock(), []protection.PassReport{}
	for _, part := range p.Parts() {
		reports = append(reports, protection.PassReport{Copy: part.Copy.Instance, Time: began})
	}
	result, err := w.transferPass(ctx, j, p, mode, reports)
	for n := range reports {
		r := &reports[n]
		if _, r.Deferred = errors.AsType[deferredError](err); err != nil && !r.Deferred {
			r.Error, r.NotCreated = err.Error(), errors.Is(err, errNotCreated)
		}
	}
	if err == nil {
		j.copyComplete.Store(true)
	}
	// The scheduler must also learn of a pass that has failed.
	reportErr := w.cfg.Do(ctx, func(c Catalog, now time.Time) error {
		for _, r := range reports {
			c.FinishPass(now, r)
		}
		return nil
	})
	return result, cmp.Or(err, reportErr)
}

// transferPass completes a report for each part of a pass.
func (w *Worker) transferPass(
	ctx context.Context, j *job, p protection.Pass, mode passMode, reports []protection.PassReport,
) (result wire.Result, _ error) {
	defer j.setProgress(wire.Progress{})
	if mode.maybeUncreated {
		if err := w.awaitVolumes(ctx, p.Copy); err != nil {
			return result, err
		}
	}
	parts, publish := p.Parts(), wire.Request{Operation: wire.Publish, PassOptions: mode.PassOptions}
	var copies []wire.Companion
	for _, part := range parts[1:] {
		publish.With, copies = append(publish.With, companionsOf(part.Source)...), append(copies, companionsOf(part.Copy)...)
	}
	first := parts[0]
	err := w.whileExported(ctx, publish, first.Source, first.Copy, func(ctx context.Context, r exportTicket) (err error) {
		s := r.spacing
		for n := range reports {
			reports[n].Spacing = protection.Spacing{Interval: s.Interval, Frozen: s.Frozen, CannotClone: s.CannotClone}
		}
		if mode.deferrable && s.Remaining > 0 {
			return deferredError{s.Remaining}
		}
		r.Operation = wire.Follow
		r.Time = reports[0].Time
		r.Seeds = seedsOf(p)
		r.With = copies
		r.PassOptions = mode.PassOptions
		for _, other := range publish.With {
			r.Sources = append(r.Sources, other.Volume)
		}
		result, err = w.call(ctx, first.Copy, r.Request, j.setProgress, nil)
		failure, failed := errors.AsType[*wire.Error](err)
		lineages := r.Lineages
		for n, part := range parts {
			report, count := &reports[n], min(len(part.Source.Volumes), len(lineages))
			report.Lineage, lineages = backups.CombineLineages(lineages[:count]), lineages[count:]
			report.Frozen = definition.Duration(result.Frozen)
			report.Verified = result.Verified
			report.Repaired = result.Repaired
			isCause := func(v placement.Volume) bool { return v.ID == failure.Volume }
			if failed && (len(parts) == 1 || slices.ContainsFunc(part.Copy.Volumes, isCause)) {
				report.Missing, report.Diverged = failure.Missing, failure.Outdated
			}
		}
		return err
	})
	return result, err
}

func companionsOf(at placement.Reservation) (all []wire.Companion) {
	for _, v := range volumesOf(at) {
		all = append(all, wire.Companion{Volume: v, Generation: at.Generation})
	}
	return all
}

func seedsOf(p protection.Pass) (all []wire.Volume) {
	for _, seed := range p.Seeds {
		all = append(all, volumesOf(seed)...)
	}
	return all
}
