package node

import (
	"context"
	"maps"
	"sync"
	"time"

	"muster/offers/registry"
)

// lead runs the master for as long as this node leads the quorum.
func (n *Node) lead(ctx context.Context, term uint64, facts *registry.State) {
	n.leader.Announce(ctx)
	defer n.mesh.Resign()
	ctx, end := context.WithCancel(ctx)
	var beside sync.WaitGroup
	beside.Go(func() { n.services.lead(ctx) })
	n.announcing.Go(func() { n.announceLeader(ctx) }) // the next leadership does not wait for ZooKeeper
	facts.DropVariables()                             // the core decides nothing by them, and would keep what is replaced meanwhile
	n.master.Lead(ctx, term, facts)
	end()
	beside.Wait()
}

// missed tells of the members that do not answer since when.
func (n *Node) missed() map[string]time.Time {
	out := map[string]time.Time{}
	for _, d := range n.mesh.Directory().Nodes() {
		if !d.Alive && !d.LastSeen.IsZero() {
			out[string(d.Peer)] = d.LastSeen
		}
	}
	return out
}

// herald announces this node's leadership anew at each change of the quorum, tells
// the quorum what others announce, and the others what this node cannot do now.
func (n *Node) herald(ctx context.Context) error {
	for {
		quorum, directory := n.quorum.Changed(), n.mesh.Directory().Changed()
		if _, term := n.master.Leading(); term != 0 {
			n.leader.Announce(ctx)
		}
		n.keepView()
		if l, ok := n.mesh.Directory().Leadership(); ok && l.Leader != n.mesh.ID() {
			if l.Epoch > n.epoch { // its log is worth nothing any more
				n.log.Warn("the cluster was recovered without this node's quorum, whose log is put aside", "epoch", l.Epoch, "leader", l.Leader)
				return ErrEpoch
			}
			voters := make([]string, len(l.Voters))
			for i, v := range l.Voters {
				voters[i] = string(v)
			}
			n.quorum.Heard(l.Term, string(l.Leader), voters)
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
		case <-n.enrolled:
		}
	}
}
