package transfer

import (
	"context"
	"errors"
	"io"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

const (
	shortPass     = time.Second // after a pass this short, another one would not shorten the downtime much
	maxPasses     = 10
	catchUpPeriod = 10 * time.Second // between passes while the instance is not allowed to stop
)

// copyInstance copies an instance's volumes, from the first pass to the switch.
func (v moveAttempt) copyInstance(ctx context.Context, m storage.Move) error {
	if m.Current == nil || m.Current.ID() != m.Source {
		return storage.ErrObsolete
	}
	pass := v.newCopyPass(ctx, m)
	if err := v.copyUntilSmall(ctx, pass); err != nil {
		return err
	}
	return v.finishCopy(ctx, pass)
}

// useCopy verifies the existing copy of a recovery or attachment, and transfers it if necessary.
func (v moveAttempt) useCopy(ctx context.Context, m storage.Move) error {
	began := v.now()
	state, err := v.settleCopy(ctx, m)
	if failure, ok := errors.AsType[*wire.Error](err); ok && (failure.Missing || failure.Outdated) {
		return permanent(err.Error())
	} else if err != nil {
		return err
	}

	if hasPass := !state.Time.IsZero(); hasPass && m.OnDamage == protection.AvoidDamage {
		damage, err := v.FindDamage(ctx, m.From.Reservation(), v.setProgress)
		if err != nil {
			return err
		}
		if damage != "" {
			return v.report(ctx, storage.MoveReport{Outcome: storage.Damaged, Error: damage})
		}
	}

	var copied wire.Result
	if !m.InPlace() {
		pass := v.newCopyPass(ctx, m)
		if copied, err = pass(m.From.Reservation(), stopped); err != nil {
			return err
		}
	}
	v.setProgress(wire.Progress{})
	needsRecheck := v.cfg.Runtime.WallClock().Sub(m.Started) > sourceRecheckAge
	if m.SourceDown && needsRecheck {
		if err := v.checkSourceIsDown(ctx, m); err != nil {
			return err
		}
	}
	return v.report(ctx, storage.MoveReport{Outcome: storage.Copied, Transfer: storage.Transfer{
		Bytes: copied.Bytes, Seconds: v.since(began).Seconds(), BackupTime: state.Time,
	}})
}

// sourceRecheckAge is how long a move relies on the finding that its instance's volumes are unavailable.
const sourceRecheckAge = 20 * time.Second

// checkSourceIsDown fails a move from a copy if the volumes that it would leave behind are available again.
func (v moveAttempt) checkSourceIsDown(ctx context.Context, m storage.Move) error {
	if m.Current != nil && v.Available(ctx, m.Current.Reservation()) {
		return permanent(m.FromHost + " has returned with newer data")
	}
	return nil
}

// watchSource repeats checkSourceIsDown while a move waits for its switch, which can take any time.
func (v moveAttempt) watchSource(ctx context.Context, m storage.Move) error {
	age := max(v.cfg.Runtime.WallClock().Sub(m.Started), 0)
	due := v.now().Add(sourceRecheckAge - age)
	for m.Phase != storage.Finalizing {
		if !v.now().Before(due) {
			due = v.now().Add(sourceRecheckAge)
			if err := v.checkSourceIsDown(ctx, m); err != nil {
				return err
			}
		}
		if _, err := v.awaitChange(ctx, due.Sub(v.now())); err != nil {
			return err
		}
		var err error
		if m, err = v.read(ctx); err != nil {
			return err
		}
	}
	return nil
}

func permanent(text string) error { return &wire.Error{Message: text, Permanent: true} }

// settleCopy has a node confirm that a move's copy is complete, and that nothing writes to it.
func (v moveAttempt) settleCopy(ctx context.Context, m storage.Move) (wire.Result, error) {
	state, err := v.call(ctx, m.From.Reservation(), wire.Request{Operation: wire.Check}, nil, nil)
	operation := wire.Idle // a task that was left behind may still be running
	switch {
	case err != nil:
		return state, err
	case m.FromLineage != "" && m.FromLineage != backups.CombineLineages(state.Lineages):
		return state, permanent("the copy on " + m.From.Host + " has been replaced by other data")
	case m.FromLineage != "", state.Generation == 0:
		operation = wire.Settle
	}
	settled, err := v.call(ctx, m.From.Reservation(), wire.Request{Operation: operation}, v.setProgress, nil)

	// A copy that a move or a restore has filled has no pass, and may still be the only one of its data.
	isNamed := m.Kind == storage.Attachment
	if isNamed && m.FromLineage == "" && state.Generation == 0 && outcomeOf(err) == storage.FailedPermanently {
		return state, v.checkHasData(ctx, m)
	}
	return settled, err
}

// checkHasData has a node read a copy that no task has used. The node rejects one that is blank, or that has only a part
// of a pass or of a restore.
func (v moveAttempt) checkHasData(ctx context.Context, m storage.Move) error {
	at := m.From.Reservation()
	at.Generation = generation.Unspecified // with a generation, it would count as an instance's own, which may be blank
	read := wire.Request{Operation: wire.Backup, Service: m.Service, Index: m.Index}
	_, err := v.call(ctx, at, read, v.setProgress, io.Discard)
	return err
}

// A copyPass brings the target up to date with a source, and makes it durable.
type copyPass func(source placement.Reservation, stage passStage) (wire.Result, error)

type passStage int

const (
	catchingUp passStage = iota
	waiting              // the instance may not stop yet
	stopped              // no task has the source
)

// newCopyPass returns a function for the passes to a move's secondary volumes. The first of them compares all
// data, so it continues from whatever the volumes have, and repairs a standby copy that has decayed.
func (v moveAttempt) newCopyPass(ctx context.Context, m storage.Move) copyPass {
	first, previous := true, ""
	return func(source placement.Reservation, stage passStage) (result wire.Result, err error) {
		p := protection.Pass{Source: source, Copy: m.Secondary.Reservation(), Seeds: m.Copier.Seeds}
		options := wire.PassOptions{ForFill: !m.UpdatesStandby(), Stopped: stage == stopped, Compare: first}
		if first && m.Error != "" && v.Available(ctx, source) {
			if err := v.report(ctx, storage.MoveReport{Outcome: storage.Progressing}); err != nil {
				return result, err
			}
		}
		first = false
		if m.UpdatesStandby() {
			mode := passMode{PassOptions: options, deferrable: stage == waiting}
			result, err = v.updateBorrowedStandby(ctx, v.job, p, mode)
			if _, deferred := errors.AsType[deferredError](err); deferred {
				err = nil
			}
			return result, err
		}
		publish := wire.Request{Operation: wire.Publish, PassOptions: options}
		err = v.whileExported(ctx, publish, p.Source, p.Copy, func(ctx context.Context, r exportTicket) (err error) {
			r.Operation = wire.Fill
			r.Previous = previous
			r.Seeds = seedsOf(p)
			result, err = v.call(ctx, p.Copy, r.Request, v.setProgress, nil)
			return err
		})
		previous = result.Pass
		return result, err
	}
}

// readSource returns the move with its source, whose generation can change between passes.
func (v moveAttempt) readSource(ctx context.Context) (storage.Move, error) {
	m, err := v.read(ctx)
	if err == nil && (m.Current == nil || m.Current.ID() != m.Source) {
		err = storage.ErrObsolete
	}
	return m, err
}

// copyUntilSmall repeats passes while they get shorter, and then lets the scheduler stop the instance.
func (v moveAttempt) copyUntilSmall(ctx context.Context, pass copyPass) error {
	var first storage.Transfer
	for n, previous := 0, time.Duration(0); n < maxPasses; n++ {
		m, err := v.readSource(ctx)
		if err != nil {
			return err
		}
		began := v.now()
		result, err := pass(m.Current.Reservation(), catchingUp)
		if err != nil {
			return err
		}
		took := v.since(began)
		if n == 0 {
			first = storage.Transfer{Bytes: result.Bytes, Seconds: took.Seconds()}
		}
		if took < shortPass || (n > 0 && took > previous*7/10) {
			break
		}
		if n == 0 { // from now on, the target is worth keeping if the source is lost
			if err := v.report(ctx, storage.MoveReport{Outcome: storage.Progressing, Transfer: first}); err != nil {
				return err
			}
		}
		previous = took
	}
	return v.report(ctx, storage.MoveReport{Outcome: storage.Copied, Transfer: first})
}

func (v moveAttempt) finishCopy(ctx context.Context, pass copyPass) error {
	for last := v.now(); ; {
		m, err := v.readSource(ctx)
		if err != nil {
			return err
		}
		if m.Phase == storage.Finalizing {
			finalized, err := v.fenceSource(ctx, m)
			if err != nil {
				return err
			}
			if _, err := pass(m.Current.Reservation(), stopped); err != nil {
				return err
			}
			return v.report(ctx, finalized)
		}
		changed, err := v.awaitChange(ctx, max(catchUpPeriod, m.Copier.Interval)-v.since(last))
		if err == nil && !changed {
			_, err = pass(m.Current.Reservation(), waiting) // this also detects a dead target
			last = v.now()
		}
		if err != nil {
			return err
		}
	}
}

// exportTicket is the request with which a target reads its source.
type exportTicket struct {
	wire.Request
	spacing wire.Spacing
}

// whileExported lets the target's node read the source while read runs.
func (w *Worker) whileExported(
	ctx context.Context, r wire.Request, source, target placement.Reservation,
	read func(context.Context, exportTicket) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.Peer, r.Ticket = w.cfg.Network.Peer(target.Agent), w.cfg.Runtime.NewTicket()
	export, err := w.open(ctx, source, r)
	if err != nil {
		return err
	}
	exported, err := export.await(nil, nil)
	if err != nil {
		return err
	}
	join := w.startTask(func() {
		if _, err := export.await(nil, nil); err != nil {
			cancel(err)
		}
	})
	err = read(ctx, exportTicket{wire.Request{
		Peer: w.cfg.Network.Peer(source.Agent), Ticket: r.Ticket, Sources: volumesOf(source), Lineages: exported.Lineages,
	}, exported.Spacing})
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	cancel(nil)
	join()
	return err
}
