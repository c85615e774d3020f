package node

import (
	"context"
	"time"

	"muster/node/frameworks/services"
	"muster/node/monitoring/servicemetrics"
	"muster/node/network/ingress/certapi"
	"muster/node/network/ingress/traffic"
)

func (n *Node) newServiceMetrics() *servicemetrics.Feature {
	return servicemetrics.New(servicemetrics.Config{
		Do: func(ctx context.Context, f func(servicemetrics.Scheduler, time.Time)) error {
			return n.services.Services.Do(ctx, func(s *services.Scheduler, now time.Time) error {
				f(s, now)
				return nil
			})
		},
		RequireIngressNode: certapi.RequireIngressNode(n.terms, n.mesh.Directory()),
		Sources:            []servicemetrics.Source{n.problems.ServiceMetrics, n.usage.ServiceMetrics},
		Map:                n.network.WholeMap,
		ACLs:               n.acls,
	})
}

// trafficLeader connects an ingress node's request metrics to the leader.
func (n *Node) trafficLeader() traffic.Leader {
	locator := leaderLocator{n.mesh.Directory()}
	return traffic.Leader{Client: n.forwarder, Term: func() (uint64, <-chan struct{}) {
		changed := locator.Changed()
		leader, _ := locator.Leader()
		return leader.Term, changed
	}}
}

// trackDeletions notifies the features that keep data about services.
func (n *Node) trackDeletions(c services.Change) {
	n.failures.TrackDeletions(c)
	n.serviceMetrics.TrackDeletions(c)
}
