package agent

import (
	"context"

	"muster/node/agent/checks"
	"muster/node/agent/loop"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// AwaitRecovery blocks until Run has recovered the state of the previous agent.
func (a *Agent) AwaitRecovery(ctx context.Context) error {
	_, err := loop.Query(ctx, a.loop, func(answer func(struct{}, error)) { answer(struct{}{}, nil) })
	return err
}

// FreezeTracker returns the object that tracks which containers are frozen.
func (a *Agent) FreezeTracker() *checks.FreezeTracker { return &a.frozen }

// SetMarginOffsets sets the prediction margins learned on this node. They are sent with the next heartbeat.
func (a *Agent) SetMarginOffsets(l *protocol.Lessons) { a.localMargins.Store(l) }

// PeerMarginOffsets returns the prediction margins learned on all other nodes, as last received from the leader, or nil.
func (a *Agent) PeerMarginOffsets() *protocol.Lessons { return a.clusterMargins.Load() }

// SetRevocable sets the total of revocable resources that the agent offers, and notifies the leader.
func (a *Agent) SetRevocable(total resource.Set) { a.loop.Post(func() { a.setRevocable(total) }) }

func (a *Agent) setRevocable(pool resource.Set) {
	if pool.Equal(a.inventory.Revocable) {
		return
	}
	a.inventory.Revocable = pool
	a.reportRevocable()
}

// SetUnallocatedLimit sets how much of the agent's unallocated resources the leader may offer as revocable.
func (a *Agent) SetUnallocatedLimit(limit resource.Set) {
	a.loop.Post(func() {
		a.inventory.UnallocatedLimit = limit
		a.reportRevocable()
	})
}

// SetContended sets whether revocable tasks are slowing down other tasks. If so, the leader offers none of this
// agent's unallocated resources as revocable.
func (a *Agent) SetContended(contended bool) {
	a.loop.Post(func() {
		a.inventory.Contended = contended
		a.reportRevocable()
	})
}

func (a *Agent) reportRevocable() {
	if a.link.Registered {
		a.link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Oversubscribed{
			Oversubscribed: &protocol.Oversubscribed{
				Total: a.inventory.Revocable.Proto(), AcceptsIdleGuarantees: new(!a.inventory.Contended),
				UnallocatedLimit: a.inventory.UnallocatedLimit.Proto(),
			},
		}})
	} else {
		a.link.Stale = true
	}
}
