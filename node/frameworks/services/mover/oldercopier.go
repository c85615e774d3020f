package mover

import (
	"context"
	"sync"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/wire"
)

// withOlderCopier is withCopier for a source or target that runs a release before 0.6.0. The streams stay open
// throughout, so that both nodes keep the hashes of the earlier passes.
func (v mover) withOlderCopier(
	ctx context.Context, from, to *services.Instance, run func(context.Context, copyPass) error,
) error {
	var sending sync.WaitGroup
	defer sending.Wait()
	export, source := wire.Request{Operation: wire.Export}, from.Reservation()
	return v.whileExported(ctx, export, source, to.Reservation(), func(ctx context.Context, r exportTicket) error {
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
		return run(ctx, func(placement.Reservation, passStage) (wire.Result, error) {
			// Send concurrently, because a node that has failed reads nothing until its error has been read.
			sending.Go(func() { _ = target.out.Send(wire.Request{Operation: wire.Copy}) }) // await reports a failure
			return target.await(v.setProgress, nil)
		})
	})
}
