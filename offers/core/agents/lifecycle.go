package agents

import (
	"time"

	"muster/offers/allocator"
	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/registry"
)

// Lifecycle manages the agents of a cluster. It is not safe for concurrent use.
type Lifecycle struct {
	*cluster.Cluster
	Links         map[cluster.Link]*cluster.Connection
	peers         map[string]string              // agent IDs by peer ID
	waiting       map[string]*cluster.Connection // registrations deferred until a commit completes, by agent ID
	removedPeers  map[string]bool                // nodes removed during this term, until evictRemovedMembers
	references    map[string]time.Time           // by agent ID; see RecordReference
	Windows       registry.Windows               // the windows of the maintenance schedule
	hostnames     hostnames
	removals      removalLimiter
	returns       recentReturns
	held          heldTimeouts
	outage        outageState
	census        census
	releasedAt    time.Time             // when an admin last ended an outage under an earlier leader
	InputLag      time.Duration         // at the latest Tick, the age of the oldest agent input that was still queued
	MarginOffsets cluster.MarginOffsets // learned corrections to the usage predictions, summed over all agents
	uses          []allocator.Usage     // reusable buffer for Agent.UsedBy
}

// New returns a Lifecycle for the agents of c.
func New(c *cluster.Cluster) *Lifecycle {
	m := &Lifecycle{
		Cluster:      c,
		Links:        map[cluster.Link]*cluster.Connection{},
		peers:        map[string]string{},
		waiting:      map[string]*cluster.Connection{},
		removedPeers: map[string]bool{},
		references:   map[string]time.Time{},
		Windows:      registry.WindowsOf(c.Registry.MaintenanceSchedule()),
		hostnames:    indexHostnames(c.Registry),
		removals:     removalLimiter{every: c.Config.AgentRemovalInterval},
		held:         heldTimeouts{byAgent: map[string]*expiredTimeout{}},
		releasedAt:   lastRelease(c.Registry),
	}
	c.OnWorkRemoved, c.CloseAgentLink = m.checkDrained, m.closeLink
	return m
}

// dropAgent removes an agent with its offers, executors and operations. The caller must already have removed or updated
// the agent's tasks.
func (m *Lifecycle) dropAgent(a *cluster.Agent, unreachable bool) {
	for _, o := range a.SortedOffers() {
		m.RescindOffer(o, nil)
	}
	m.InverseOffers.Drop(a)
	m.MarginOffsets.Record(a, nil)
	for _, f := range cluster.SortedKeys(a.Executors) {
		m.RemoveExecutors(a, f)
	}
	m.Operations.RemoveAllOn(a, mesos.OperationState_OPERATION_UNKNOWN, "Agent was removed")
	m.Timers.Stop(a.Silence)
	m.Timers.Stop(a.Absence)
	m.Allocator.RemoveAgent(m.Now, a.ID)
	delete(m.Agents, a.ID)
	delete(m.PendingChanges, a.ID)
	if m.peers[a.Peer] == a.ID {
		delete(m.peers, a.Peer)
	}
	m.Dirty.ForgetAgent(a)
	m.publishRemoved(a.ID, unreachable)
}

// AgentView returns the agent's representation in the view.
func (m *Lifecycle) AgentView(a *cluster.Agent) *master.Response_GetAgents_Agent {
	was := m.Registry.Agent(a.ID)
	fact := &master.Response_GetAgents_Agent{
		AgentInfo:          a.Info,
		Active:             new(m.Offerable(a)),
		Deactivated:        new(was.GetDeactivated()),
		DrainInfo:          m.drainInfo(a),
		Version:            new(a.Version),
		Pid:                new("slave(1)@" + a.Address),
		RegisteredTime:     cluster.TimeInfo(a.Registered),
		ReregisteredTime:   cluster.TimeInfo(a.Reregistered),
		TotalResources:     a.CapacityMessage(),
		AllocatedResources: a.Allocated.Proto(),
		OfferedResources:   a.Offered.Proto(),
		Capabilities:       a.Caps,
		Withheld:           a.Withheld,
	}
	if was.GetDrainInfo() != nil {
		fact.EstimatedDrainStartTime = &mesos.TimeInfo{Nanoseconds: new(was.GetDrainStart())}
	}
	return fact
}
