package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/consensus/elect"
	"muster/node/admin"
	"muster/p2p/host"
)

// ErrLeft is returned by Run when the node has left its cluster.
var ErrLeft = errors.New("this node has left the cluster")

const leavePath = "/muster/v1/leave"

// leaveTimeout is how long a leaving node waits for another voter-eligible member to be alive before it abandons the
// attempt.
const leaveTimeout = 10 * time.Second

// Leave makes the node resign from the quorum and then from the cluster. It returns immediately, and Run returns
// ErrLeft when the node has left. Repeated calls have no effect. Leave fails if tasks are still running, because
// draining the node is the operator's decision.
func (n *Node) Leave() error {
	if n.isLeaving.Load() {
		return nil
	}
	if running := n.runningTasks(); running > 0 {
		return fmt.Errorf("%w: tasks are running on this node (%d): stop them first, or use `muster leave --drain`",
			admin.ErrRefused, running)
	}
	if !n.hasOtherEligibleVoter() {
		return fmt.Errorf("%w: no other member that may vote is responding, and the cluster needs one: start or add one first; "+
			"to delete the cluster, stop its daemons and run `muster purge`", admin.ErrRefused)
	}
	if n.isLeaving.CompareAndSwap(false, true) {
		n.leaving <- struct{}{}
	}
	return nil
}

// hasOtherEligibleVoter reports whether another live member is eligible to vote.
func (n *Node) hasOtherEligibleVoter() bool {
	return slices.ContainsFunc(n.peers.Electable(), func(e elect.Node) bool { return e.ID != string(n.mesh.ID()) && e.Alive && e.Eligible })
}

func (n *Node) runningTasks() (count int) {
	for _, t := range n.agent.State().Tasks {
		if t.Running {
			count++
		}
	}
	return count
}

// watchLeave leaves the cluster when Leave is called.
func (n *Node) watchLeave(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.leaving:
		}
		n.log.Info("leaving the cluster")
		if err := n.mesh.Publish(n.record()); err != nil {
			return err
		}
		if n.leave(ctx) {
			return ErrLeft
		}
		n.isLeaving.Store(false)
		if err := n.mesh.Publish(n.record()); err != nil || ctx.Err() != nil {
			return err
		}
		n.log.Warn("canceled leaving the cluster: no other member that may vote is responding")
	}
}

// leave asks the leader to remove this node, and retries until it succeeds. It returns false if ctx is canceled or no
// other eligible voter has been alive for leaveTimeout.
func (n *Node) leave(ctx context.Context) bool {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	last := time.Now() // when another eligible voter was last alive
	for {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
		// The response to a successful request may be lost, because members disconnect from a removed node. The retry
		// then fails with ErrRemoved, which counts as success.
		err := n.leader.RequestLeave(ctx)
		if err == nil || errors.Is(err, host.ErrRemoved) {
			return true
		}
		n.log.Debug("failed to leave the cluster; retrying", "err", err)
		if n.hasOtherEligibleVoter() {
			last = time.Now()
		} else if time.Since(last) > leaveTimeout {
			return false
		}
	}
}

// watchRemoval kills this node's tasks if the node is removed from the cluster. The cluster considers those tasks gone,
// and frameworks have started replacements.
func (n *Node) watchRemoval(ctx context.Context) error {
	tick := time.NewTicker(3 * time.Second)
	defer tick.Stop()
	for !n.mesh.ShutOut() {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
	n.agent.Abandon("this node was removed from the cluster")
	n.network.Removed()
	return nil
}
