package workload

import (
	"context"
	"slices"
	"time"

	"muster/deploy/faults/history"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// Observer polls one node for its view of the leader and of the agents' allocations.
type Observer struct {
	Log          *history.Log
	Node         int
	At           *client.Client
	RestartCount func() int // returns the node's restart count

	Names []string // names of all nodes
}

const (
	glance         = 500 * time.Millisecond
	requestTimeout = 2 * time.Second // request timeout
	agentPollEvery = 4               // agents are queried on every fourth poll
)

// Run polls until ctx is done.
func (o *Observer) Run(ctx context.Context) error {
	tick := time.NewTicker(glance)
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		o.recordLeader(ctx)
		if n%agentPollEvery == 0 {
			o.loads(ctx)
		}
	}
}

// recordLeader asks the node who the leader is, and records the answer. It records nothing if the node does not respond
// or restarts during the request.
func (o *Observer) recordLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var m testbed.Members
	life := o.RestartCount()
	if err := o.At.GetJSON(ctx, "/muster/v1/nodes", &m); err != nil || o.RestartCount() != life {
		return
	}
	o.Log.Add(history.Record{Sight: &history.LeaderObservation{Node: o.Node, Life: life, Leader: m.Leader, Leads: slices.Index(o.Names, m.LeaderName()), Term: m.Term}})
}

func (o *Observer) loads(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answer, err := o.At.Get(ctx, master.Call_GET_AGENTS)
	if err != nil {
		return
	}
	for _, a := range answer.GetGetAgents().GetAgents() {
		o.Log.Add(history.Record{Load: &history.Load{
			Node: o.Node, Agent: a.GetAgentInfo().GetHostname(),
			Total: amounts(a.GetTotalResources()), Allocated: amounts(a.GetAllocatedResources()), Offered: amounts(a.GetOfferedResources()),
		}})
	}
}

// amounts sums the scalar resources by name, in thousandths. It skips revocable resources, which are oversubscribed by
// design.
func amounts(list []*mesos.Resource) map[string]int64 {
	out := map[string]int64{}
	for _, r := range list {
		if r.GetType() == mesos.Value_SCALAR && r.GetRevocable() == nil {
			out[r.GetName()] += int64(r.GetScalar().GetValue()*1000 + .5)
		}
	}
	return out
}
