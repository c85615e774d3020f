package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"muster/isolate/lib/backoff"
	"muster/offers/registry"
)

const (
	groupOps   = 1024    // maximum number of operations in one log entry
	groupBytes = 1 << 20 // maximum size of a log entry, unless a single operation is larger
)

type proposal struct {
	op   *registry.Op
	done func(error)
}

// proposals is the queue of pending operations for one leadership term. Operations that arrive while a log entry is
// being committed are batched into the next entry.
type proposals struct {
	limit int
	wake  chan struct{}

	mu     sync.Mutex
	queue  []proposal
	closed bool
}

func newProposals(limit int) *proposals {
	return &proposals{limit: limit, wake: make(chan struct{}, 1)}
}

func (p *proposals) add(op *registry.Op, done func(error)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		return ErrNotLeader
	case len(p.queue) >= p.limit:
		return ErrBusy
	}
	p.queue = append(p.queue, proposal{op: op, done: done})
	backoff.Wake(p.wake)
	return nil
}

// dequeue removes up to n operations from the front of the queue and returns them.
func (p *proposals) dequeue(n int) []proposal {
	p.mu.Lock()
	defer p.mu.Unlock()
	n = min(n, len(p.queue))
	group := p.queue[:n:n]
	p.queue = p.queue[n:]
	return group
}

// requeue puts operations that did not fit into an entry back at the front of the queue.
func (p *proposals) requeue(rest []proposal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = append(rest, p.queue...)
}

// close fails all queued and future proposals with ErrNotLeader.
func (p *proposals) close() {
	p.mu.Lock()
	p.closed = true
	rest := p.queue
	p.queue = nil
	p.mu.Unlock()
	for _, r := range rest {
		r.done(ErrNotLeader)
	}
}

// commit batches queued operations into log entries and commits one entry at a time, until ctx is done.
func (p *proposals) commit(ctx context.Context, r *raft.Raft) {
	defer p.close()
	for ctx.Err() == nil {
		taken := p.dequeue(groupOps)
		if len(taken) == 0 {
			select {
			case <-p.wake:
			case <-ctx.Done():
			}
			continue
		}
		if group, entry := p.encode(taken); len(group) > 0 {
			reportResults(group, r.Apply(seal(entry), 0))
		}
	}
}

// encode builds a log entry from as many operations as fit, and requeues the rest.
func (p *proposals) encode(taken []proposal) (group []proposal, entry []byte) {
	for i, t := range taken {
		if len(group) > 0 && len(entry)+proto.Size(t.op) > groupBytes {
			p.requeue(taken[i:])
			break
		}
		longer, err := appendOp(entry, t.op)
		if err != nil {
			t.done(err)
			continue
		}
		entry = longer
		group = append(group, t)
	}
	return group, entry
}

// reportResults waits for an entry to be applied and calls each operation's done callback with its result.
func reportResults(group []proposal, f raft.ApplyFuture) {
	err := applyError(f.Error())
	var each []error
	if err == nil {
		switch resp := f.Response().(type) {
		case []error:
			each = resp
		case error:
			err = resp
		}
	}
	if err == nil && len(each) != len(group) {
		err = fmt.Errorf("%w: got %d results for %d operations", errMalformed, len(each), len(group))
	}
	for i, g := range group {
		if err != nil {
			g.done(err)
		} else {
			g.done(each[i])
		}
	}
}

// applyError translates an error from raft.Apply into ErrNotLeader or ErrOutcomeUnknown.
func applyError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown):
		return ErrOutcomeUnknown
	default:
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
}

// Propose queues an operation to be replicated and applied, batched with other pending operations. It never blocks.
// Operations are applied in the order in which they were proposed. The caller must not modify op afterward.
//
// The callback done is called exactly once, from another goroutine, and must not block. Its argument is nil if the
// operation was committed and applied, and the registry's error if all replicas rejected the operation. ErrNotLeader,
// ErrBusy and gate.ErrUnfinished mean that the operation was not added to the log. ErrOutcomeUnknown means that the
// outcome is unknown.
func (q *Quorum) Propose(op *registry.Op, done func(error)) {
	q.mu.Lock()
	open := q.open
	q.mu.Unlock()
	err := ErrNotLeader
	if open != nil {
		err = q.checkSupported(op)
	}
	if err == nil {
		err = open.add(op, done)
	}
	if err != nil {
		go done(err)
	}
}
