package runner

import (
	"context"
	"fmt"

	"muster/node/feature"
	"muster/offers/registry"
)

// store commits all writes atomically.
func (r *Runner[C, E]) store(ctx context.Context, term *feature.Term, writes []*registry.Entry) error {
	// Acquire the commit lock. The wait needs no cancellation, because the lock's holder also returns when the
	// leadership ends.
	r.storing <- struct{}{}
	defer func() { <-r.storing }()
	for _, op := range registry.EntryOps(r.cfg.Store, writes) {
		if err := propose(ctx, term, op); err != nil {
			return err
		}
	}
	return nil
}

// propose need not wait for the outcome once ctx is canceled, because the Core is discarded then.
func propose(ctx context.Context, term *feature.Term, op *registry.Op) error {
	done := make(chan error, 1)
	term.Propose(op, func(err error) { done <- err })
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNotStored, err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", errOutcomeUnknown, context.Cause(ctx))
	}
}
