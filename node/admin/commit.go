package admin

import (
	"context"

	"muster/offers/registry"
)

// Commit calls propose, unless ctx is already canceled, and returns the result that propose passes to done.
//
// A proposal cannot be withdrawn, so Commit waits for the result even if ctx is canceled later. Otherwise the caller
// would release its lock, and the next change would be checked against a state that lacks this one. A leader that
// loses its quorum fails all pending proposals.
func Commit(ctx context.Context, propose func(done func(error))) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	result := make(chan error, 1)
	propose(func(err error) { result <- err })
	return <-result
}

// Propose commits an operation to the replicated state and waits for the result, as Commit does.
func (l *Leader) Propose(ctx context.Context, op *registry.Op) error {
	return Commit(ctx, func(done func(error)) {
		l.quorum.Propose(op, func(err error) {
			if err == nil && op.GetRemoveMember() != nil {
				l.master.Committed(op) // removes the member's agent
			}
			done(err)
		})
	})
}
