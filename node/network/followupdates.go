package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/p2p/host"
)

// updateState tells whether the node uses the map that it has received on a connection, or why it does not yet.
// Follower.receiveUpdate chooses the state after an update. The deadline of a state leads to mapPublished.
type updateState int

const (
	// awaitingFirstUpdate is the initial state.
	awaitingFirstUpdate updateState = iota

	// catchUpDelayed means that the first update after a failover had only changes that can wait; see catchUpDelay.
	// The next update ends the delay.
	catchUpDelayed

	// awaitingEntries means that the received map lacks entries that the node still uses. The node has requested them,
	// and keeps its previous map until they arrive. Further updates do not extend the deadline.
	awaitingEntries

	// mapPublished means that the node uses everything that it has received.
	mapPublished
)

// receivedMap is the result of all updates on one connection.
type receivedMap struct {
	m       *netmap.Map
	table   *replica.Table // the entries of m
	problem error          // from the latest update

	mayDelayCatchUp bool // whether the first update may lead to catchUpDelayed

	state    updateState
	deadline <-chan time.Time // set only in catchUpDelayed and awaitingEntries
}

// delayPublishing enters a state that ends after d. If r is already in that state, it keeps its deadline.
func (r *receivedMap) delayPublishing(state updateState, d time.Duration) {
	if r.state != state {
		r.state = state
		r.deadline = time.After(d)
	}
}

func (r *receivedMap) markPublished() {
	r.state = mapPublished
	r.deadline = nil
}

// applyUpdates applies the updates of one connection. Each update is relative to the previous one, so all of them are
// applied to the received map immediately. Only the publishing of that map to the rest of the node can be delayed. A
// map that is still unpublished when the connection closes is discarded.
func (f *Follower) applyUpdates(ctx context.Context, updates <-chan update, mayDelayCatchUp bool) error {
	r := receivedMap{state: awaitingFirstUpdate, mayDelayCatchUp: mayDelayCatchUp}
	r.m, r.table = f.replica()

	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.deadline:
			r.markPublished()
		case u := <-updates:
			if err := f.receiveUpdate(&r, u); err != nil {
				return err
			}
		}

		// Set the map before the status, so that a node that reports itself as current has the map.
		if r.state == mapPublished {
			f.setReplica(r.m, r.table)
			f.setStatus(FollowerStatus{Current: true, Err: r.problem})
		}
	}
}

// receiveUpdate applies u to r, and moves r to its next state.
func (f *Follower) receiveUpdate(r *receivedMap, u update) error {
	before := r.table
	changes, err := r.apply(u)
	if err != nil {
		return err
	}

	if len(changes) == 0 {
		// A new signed entry is not the response that awaitingEntries waits for.
		keepWaiting := r.state == awaitingEntries && u.SignedEntry != nil
		if !keepWaiting {
			r.markPublished()
		}
		return nil
	}

	isCatchUp := r.state == awaitingFirstUpdate && r.mayDelayCatchUp
	if isCatchUp && before.CanWait(replica.Update{Entries: changes}, r.m.Self) {
		r.delayPublishing(catchUpDelayed, catchUpDelay(f.Locator.Followers()))
		return nil
	}

	wait := f.requestEntriesInUse(r.m)
	if wait > 0 {
		r.delayPublishing(awaitingEntries, wait)
		return nil
	}

	r.markPublished()
	return nil
}

// apply adds u to the received map, and returns the entries that have changed. It replaces r.m instead of modifying
// it, because other goroutines read a published map.
func (r *receivedMap) apply(u update) (replica.Entries, error) {
	r.problem = nil
	if u.Problem != "" {
		r.problem = errors.New(u.Problem)
	}

	if u.SignedEntry != nil && !slices.Equal(u.SignedEntry, r.m.SignedEntry) {
		r.m = new(*r.m)
		r.m.SignedEntry = u.SignedEntry
	}

	changes := r.table.Changes(u.Update)
	if len(changes) == 0 {
		return nil, nil
	}
	m, err := replica.Apply(r.m, changes)
	if err != nil {
		return nil, err
	}
	r.m = m
	r.table = r.table.WithChanges(changes)
	return changes, nil
}

// requestEntriesInUse requests the entries that the node uses and that next lacks. It returns how long to wait for
// them, or zero if there are none.
func (f *Follower) requestEntriesInUse(next *netmap.Map) time.Duration {
	forFlows := f.requestOpenFlows(next)
	forRules := f.requestAccessRules(next)
	forTasks := f.requestUnknownTasks(next)
	return max(forFlows, forRules, forTasks)
}

// readUpdates passes the leader's updates to a channel, so that applyUpdates can also wait for its deadline.
func readUpdates(ctx context.Context, conn net.Conn, updates chan<- update) error {
	for {
		var u update
		if err := host.ReadFrame(conn, maxUpdate, &u); err != nil {
			return fmt.Errorf("receive the network map: %w", err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case updates <- u:
		}
	}
}
