package mover

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"muster/node/frameworks/services"
	"muster/node/frameworks/services/volumeops"
	"muster/node/volumes/wire"
)

const (
	shortPass     = time.Second // after a pass this short, another one would not shorten the downtime much
	maxPasses     = 10
	catchUpPeriod = 10 * time.Second // between passes while the instance is not allowed to stop
)

// copyInstance copies an instance's volumes, from the first pass to the switch. The streams stay open throughout, so
// that both nodes keep the hashes of the earlier passes.
func (v mover) copyInstance(ctx context.Context, m volumeops.Move) (err error) {
	if m.Current == nil || m.Current.ID() != m.Source {
		return services.ErrObsolete
	}
	var background sync.WaitGroup
	defer background.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	}()
	source, ticket := reservationOf(m.Current), rand.Text()
	export, err := v.open(ctx, source, wire.Request{
		Operation: wire.Export, Peer: v.cfg.Peer(m.Standby.Agent), Ticket: ticket,
	})
	var exported wire.Result
	if err == nil {
		exported, err = export.await(nil, nil)
	}
	if err != nil {
		return err
	}
	background.Go(func() { _, err := export.await(nil, nil); cancel(err) })
	target, err := v.open(ctx, reservationOf(m.Standby), wire.Request{
		Operation: wire.Copy, Peer: v.cfg.Peer(source.Agent), Ticket: ticket, Sources: volumesOf(source),
		Lineages: exported.Lineages,
	})
	if err == nil {
		_, err = target.await(v.setProgress, nil)
	}
	if err == nil {
		err = v.report(ctx, volumeops.MoveReport{Outcome: volumeops.Progressing})
	}
	if err != nil {
		return err
	}
	pass := func() (wire.Result, error) {
		// Send concurrently, because a node that has failed reads nothing until its error has been read.
		background.Go(func() { _ = target.out.Send(wire.Request{Operation: wire.Copy}) }) // await reports a failure
		return target.await(v.setProgress, nil)
	}
	if err := v.copyUntilSmall(ctx, pass); err != nil {
		return err
	}
	return v.finishCopy(ctx, pass)
}

// copyUntilSmall repeats passes while they get shorter, and then lets the scheduler stop the instance.
func (v mover) copyUntilSmall(ctx context.Context, pass func() (wire.Result, error)) error {
	var first volumeops.Transfer
	for n, previous := 0, time.Duration(0); n < maxPasses; n++ {
		began := time.Now()
		result, err := pass()
		if err != nil {
			return err
		}
		took := time.Since(began)
		if n == 0 {
			first = volumeops.Transfer{Bytes: result.Bytes, Seconds: took.Seconds()}
		}
		if took < shortPass || n > 0 && took > previous*7/10 {
			break
		}
		previous = took
	}
	return v.report(ctx, volumeops.MoveReport{Outcome: volumeops.Copied, Transfer: first})
}

func (v mover) finishCopy(ctx context.Context, pass func() (wire.Result, error)) error {
	for {
		m, err := v.read(ctx)
		if err != nil {
			return err
		}
		if m.Phase == volumeops.Finalizing {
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
