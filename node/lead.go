package node

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/consensus"
	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/fleet/nodesettings"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// lead runs the master for as long as this node leads the quorum.
func (n *Node) lead(ctx context.Context, term uint64, facts *registry.State) {
	if err := n.migrateState(ctx, facts); err != nil {
		n.log.Warn("failed to prepare the leadership", "err", err)
		return
	}
	n.admin.Announce(ctx)
	defer n.mesh.Resign()
	ctx, cancel := context.WithCancel(ctx)
	current, endTerm := n.terms.Begin(ctx, term, n.features...)
	defer endTerm()
	current.OnCommit(func(op *registry.Op) {
		if slices.ContainsFunc(op.UpdatedEntries(), func(e *registry.Entry) bool {
			return e.GetStore() == tenant.Store || e.GetStore() == tenant.ImageStore
		}) {
			n.master.NotifyCommitted(op)
		}
		if nodesettings.MayRenameCluster(op) {
			backoff.Wake(n.reannounce)
		}
	})
	// Register in ZooKeeper in the background, so that a slow ZooKeeper cannot delay the next leadership term.
	n.announcing.Go(func() { n.announceLeader(ctx) })
	// Drop the framework variables from the master's copy of the replicated state. The master does not use them, and
	// they would keep outdated values in memory.
	facts.DropVariables()
	n.master.Lead(ctx, term, facts)
	cancel()
}

// leading reports whether this node is ready to serve the leader's routes of a protocol.
func (n *Node) leading(p feature.Protocol) bool {
	_, term := n.master.Leading()
	return term != 0 && (p == feature.Tell || n.services.Services.Leading())
}

// lastSeenOfDeadMembers returns when each unresponsive member was last seen, keyed by peer ID.
func (n *Node) lastSeenOfDeadMembers() map[string]time.Time {
	out := map[string]time.Time{}
	for _, d := range n.mesh.Directory().DownNodes() {
		if !d.LastSeen.IsZero() {
			out[string(d.Peer)] = d.LastSeen
		}
	}
	return out
}

// announceLoop keeps the Raft quorum and the mesh's member directory in sync. It announces this node's leadership
// whenever the quorum changes, and passes announcements from other leaders to the quorum. It also republishes this
// node's directory record when its labels change, for example after a disk fault.
func (n *Node) announceLoop(ctx context.Context) error {
	var counted time.Time
	var fetches sync.WaitGroup
	defer fetches.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		quorum, directory := n.quorum.Changed(), n.mesh.Directory().CoreChanged()
		var recount <-chan time.Time
		if n.quorum.Status().Role != consensus.NonMember {
			every := n.peers.RecountInterval()
			if time.Since(counted) >= every {
				n.reaches, counted = n.mesh.Directory().CountResponding(0, time.Now()), time.Now()
			}
			recount = time.After(every - time.Since(counted))
		}
		if _, term := n.master.Leading(); term != 0 {
			n.admin.Announce(ctx)
			n.network.Invalidate() // also expires idle virtual IPs, and picks up new addresses of members
		}
		n.users.Follow(ctx, &fetches)
		n.updateViewRetention()
		if l, ok := n.mesh.Directory().Leadership(); ok && l.Leader != n.mesh.ID() {
			if l.Epoch > n.epoch { // the cluster has been recovered, so this node's Raft log is obsolete
				n.log.Warn("the cluster was recovered without this node; moving its obsolete Raft log aside", "epoch", l.Epoch, "leader", l.Leader)
				return ErrNewEpoch
			}
			voters := make([]string, len(l.Voters))
			for i, v := range l.Voters {
				voters[i] = string(v)
			}
			n.quorum.ObserveLeader(l.Term, string(l.Leader), voters)
		}
		if r := n.record(); !maps.Equal(r.Labels, n.labels) {
			if err := n.mesh.Publish(r); err != nil {
				return err
			}
			n.labels = r.Labels
		}
		select {
		case <-ctx.Done():
			return nil
		case <-quorum:
		case <-directory:
		case <-recount:
		case <-n.users.Changed():
		case <-n.reannounce:
		}
	}
}

// maxNodesForViewRetention is the largest cluster size at which voters always replicate the leader's view. A voter that
// becomes the leader can then report the tasks of agents that have not re-registered yet. In larger clusters, constant
// replication would put too much load on the leader.
const maxNodesForViewRetention = 1000

// updateViewRetention starts or stops replicating the leader's view, depending on this node's Raft role and the size of
// the cluster. Only announceLoop may call it.
func (n *Node) updateViewRetention() {
	role := n.quorum.Status().Role
	keep := (role == consensus.Voter || role == consensus.Candidate) && n.mesh.Directory().Size() <= maxNodesForViewRetention
	switch {
	case keep && n.releaseView == nil:
		n.releaseView = n.views.KeepSynced()
	case !keep && n.releaseView != nil:
		n.releaseView()
		n.releaseView = nil
	}
}
