package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/consensus/elect"
	"muster/node/leader"
	"muster/p2p/host"
)

// ErrLeft ends a node that has left its cluster.
var ErrLeft = errors.New("this node has left the cluster")

const leavePath = "/muster/v1/leave"

// leavePatience is how long a node that is to leave waits for another member that may vote.
const leavePatience = 10 * time.Second

// Leave has the node give up its place in the quorum, and then its membership. It
// returns at once; Run ends with ErrLeft when it is done. Done again it does nothing.
// What it still runs is refused: to drain it is the operator's decision.
func (n *Node) Leave() error {
	if n.isLeaving.Load() {
		return nil
	}
	if running := n.runningTasks(); running > 0 {
		return fmt.Errorf("%w: %d tasks run here: end them first, as `muster leave --drain` does", leader.ErrRefused, running)
	}
	if !n.dispensable() {
		return fmt.Errorf("%w: no other member that may vote answers, and the cluster cannot be without: start or add one first; "+
			"to end the cluster, stop its daemons and `muster purge`", leader.ErrRefused)
	}
	if n.isLeaving.CompareAndSwap(false, true) {
		n.leaving <- struct{}{}
	}
	return nil
}

// dispensable says whether another member could vote.
func (n *Node) dispensable() bool {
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

// watchLeave leaves the cluster when it is told to.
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
		n.log.Warn("not leaving any more: no other member that may vote answers")
	}
}

// leave asks to be let go until that is done. It gives up when nobody is left to do it.
func (n *Node) leave(ctx context.Context) bool {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	last := time.Now() // that another member could vote
	for {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
		// The answer may be lost with the connection, for who is removed is served no
		// more; asked again, the others say so.
		err := n.leader.AskToLeave(ctx)
		if err == nil || errors.Is(err, host.ErrRemoved) {
			return true
		}
		n.log.Debug("not out yet", "err", err)
		if n.dispensable() {
			last = time.Now()
		} else if time.Since(last) > leavePatience {
			return false
		}
	}
}

// watchRemoval ends the tasks of a node that was shut out, for the cluster takes them for
// gone, and frameworks have started others.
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
	return nil
}
