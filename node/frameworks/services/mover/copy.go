package mover

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

const (
	shortPass     = time.Second // after a pass this short, another one would not shorten the downtime much
	maxPasses     = 10
	catchUpPeriod = 10 * time.Second // between passes while the instance is not allowed to stop
)

// copyInstance copies an instance's volumes, from the first pass to the switch. The streams stay open throughout, so
// that both nodes keep the hashes of the earlier passes.
func (v mover) copyInstance(ctx context.Context, m protection.Move) error {
	if m.Current == nil || m.Current.ID() != m.Source {
		return services.ErrObsolete
	}
	return v.mirror(ctx, m.Current, m.Secondary, func(ctx context.Context, pass copyPass) error {
		if err := v.copyUntilSmall(ctx, pass); err != nil {
			return err
		}
		return v.finishCopy(ctx, pass)
	})
}

// useCopy prepares the existing copy of a recovery or attachment, and transfers it if necessary.
func (v mover) useCopy(ctx context.Context, m protection.Move) error {
	began := time.Now()
	state, err := v.settleCopy(ctx, m)
	if failure, ok := errors.AsType[*wire.Error](err); ok && (failure.Missing || failure.Outdated) {
		return permanent(err.Error())
	} else if err != nil {
		return err
	}
	var copied wire.Result
	if !m.InPlace() {
		if err := v.mirror(ctx, m.From, m.Secondary, func(_ context.Context, pass copyPass) (err error) {
			copied, err = pass()
			return err
		}); err != nil {
			return err
		}
	}
	v.setProgress(wire.Progress{})
	if m.SourceDown && m.Current != nil && time.Since(m.Started) > sourceRecheckAge && v.Available(ctx, m.Current.Reservation()) {
		return permanent(m.FromHost + " has returned with newer data")
	}
	return v.report(ctx, protection.MoveReport{Outcome: protection.Copied, Transfer: protection.Transfer{
		Bytes: copied.Bytes, Seconds: time.Since(began).Seconds(), BackupTime: state.Time,
	}})
}

// sourceRecheckAge is how long a move relies on the finding that its instance's volumes are unavailable.
const sourceRecheckAge = 20 * time.Second

func permanent(text string) error { return &wire.Error{Message: text, Permanent: true} }

// settleCopy has a node confirm that a move's copy is complete, and that nothing writes to it.
func (v mover) settleCopy(ctx context.Context, m protection.Move) (wire.Result, error) {
	state, err := v.call(ctx, m.From.Reservation(), wire.Request{Operation: wire.Check}, nil, nil)
	operation := wire.Idle // a task that was left behind may still be running
	switch {
	case err != nil:
		return state, err
	case m.FromLineage != "" && m.FromLineage != backups.CombineLineages(state.Lineages):
		return state, permanent("the copy on " + m.From.Host + " has been replaced by other data")
	case m.FromLineage != "", state.Generation == 0 && len(state.Lineages) > 0:
		operation = wire.Settle
	}
	return v.call(ctx, m.From.Reservation(), wire.Request{Operation: operation}, v.setProgress, nil)
}

// A copyPass brings the target up to date, and makes it durable.
type copyPass func() (wire.Result, error)

// mirror connects two sets of volumes for the passes that run makes.
func (v mover) mirror(ctx context.Context, from, to *services.Instance, run func(context.Context, copyPass) error) error {
	var sending sync.WaitGroup
	defer sending.Wait()
	source := from.Reservation()
	return v.whileExported(ctx, wire.Export, source, to.Reservation(), func(ctx context.Context, r exportTicket) error {
		r.Operation = wire.Copy
		target, err := v.open(ctx, to.Reservation(), r.Request)
		if err == nil {
			_, err = target.await(v.setProgress, nil)
		}
		if err == nil {
			err = v.report(ctx, protection.MoveReport{Outcome: protection.Progressing})
		}
		if err != nil {
			return err
		}
		return run(ctx, func() (wire.Result, error) {
			// Send concurrently, because a node that has failed reads nothing until its error has been read.
			sending.Go(func() { _ = target.out.Send(wire.Request{Operation: wire.Copy}) }) // await reports a failure
			return target.await(v.setProgress, nil)
		})
	})
}

// copyUntilSmall repeats passes while they get shorter, and then lets the scheduler stop the instance.
func (v mover) copyUntilSmall(ctx context.Context, pass copyPass) error {
	var first protection.Transfer
	for n, previous := 0, time.Duration(0); n < maxPasses; n++ {
		began := time.Now()
		result, err := pass()
		if err != nil {
			return err
		}
		took := time.Since(began)
		if n == 0 {
			first = protection.Transfer{Bytes: result.Bytes, Seconds: took.Seconds()}
		}
		if took < shortPass || n > 0 && took > previous*7/10 {
			break
		}
		previous = took
	}
	return v.report(ctx, protection.MoveReport{Outcome: protection.Copied, Transfer: first})
}

func (v mover) finishCopy(ctx context.Context, pass copyPass) error {
	for {
		m, err := v.read(ctx)
		if err != nil {
			return err
		}
		if m.Phase == protection.Finalizing {
			finalized, err := v.fenceSource(ctx, m)
			if err != nil {
				return err
			}
			if _, err := pass(); err != nil {
				return err
			}
			return v.report(ctx, finalized)
		}
		changed, err := v.awaitChange(ctx, catchUpPeriod)
		if err == nil && !changed {
			_, err = pass() // this also detects a dead target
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
	ctx context.Context, operation string, source, target placement.Reservation, read func(context.Context, exportTicket) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ticket := rand.Text()
	export, err := w.open(ctx, source, wire.Request{Operation: operation, Peer: w.cfg.Peer(target.Agent), Ticket: ticket})
	if err != nil {
		return err
	}
	exported, err := export.await(nil, nil)
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if _, err := export.await(nil, nil); err != nil {
			cancel(err)
		}
	}()
	err = read(ctx, exportTicket{wire.Request{
		Peer: w.cfg.Peer(source.Agent), Ticket: ticket, Sources: volumesOf(source), Lineages: exported.Lineages,
	}, exported.Spacing})
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	cancel(nil)
	<-ended
	return err
}
