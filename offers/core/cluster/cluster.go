package cluster

import (
	"cmp"
	"hash/maphash"
	"time"

	"muster/offers/allocator"
	"muster/offers/lib/timers"
	"muster/offers/mesos"
	"muster/offers/operation"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/tenant"
)

// Cluster is the leader's in-memory state for one term. It is not safe for concurrent use.
type Cluster struct {
	Config              Config
	Now                 time.Time // time of the latest input
	Timers              timers.Queue
	Effects             []Effect              // effects produced by the current Step
	Registry            *registry.State       // this leader's copy of the committed replicated state
	proposals           map[string][]proposal // pending proposals, by the operation's subject
	IDs                 idGenerator
	seed                maphash.Seed               // random seed; use only for hashes that do not affect any ordering
	Agents              map[string]*Agent          // agents registered with this leader, whether connected or not
	Recovered           map[string]*RecoveredAgent // agents in the replicated state that have not yet re-registered
	RecoveredAgentsLost bool                       // an agent from the previous term was removed before it re-registered
	RevocableInDemand   bool                       // a framework has recently accepted revocable resources, or a task has used them
	PendingChanges      map[string]agentChange     // uncommitted changes, by agent ID
	Frameworks          map[string]*Framework
	Sessions            *sessions
	Removed             map[string]bool // frameworks removed by this leader whose removal may not be committed yet
	Offers              map[string]*Offer
	InverseOffers       *inverseOffers
	QueuedCalls         callQueue
	Operations          *operations
	UnreachableTasks    unreachableTasks
	ExecutorAgents      Index[string, *Agent]      // agents that have executors, by framework ID
	GroupFrameworks     Index[string, *Framework]  // the frameworks that belong to a group, by group
	ResumableSessions   Index[string, *Framework]  // frameworks by their stored session ID at election time
	AwaitingTaskStatus  Index[string, string]      // IDs of frameworks that have a PendingTask, by agent ID
	OnWorkRemoved       func(*Agent)               // called after a task or operation is removed from an agent
	CloseAgentLink      func(a *Agent, why string) // closes an agent's link, if it has one
	Tenants             tenant.Directory
	Allocator           *allocator.Allocator
	Dirty               dirty
}

// New returns a Cluster that contains only the given replicated state. Defaults must already be applied to cfg.
func New(cfg Config, state *registry.State) *Cluster {
	c := &Cluster{
		Config:             cfg,
		Registry:           state,
		proposals:          map[string][]proposal{},
		seed:               maphash.MakeSeed(),
		IDs:                idGenerator{master: cfg.MasterID},
		Agents:             map[string]*Agent{},
		Recovered:          map[string]*RecoveredAgent{},
		PendingChanges:     map[string]agentChange{},
		Frameworks:         map[string]*Framework{},
		Removed:            map[string]bool{},
		Offers:             map[string]*Offer{},
		ExecutorAgents:     Index[string, *Agent]{},
		GroupFrameworks:    Index[string, *Framework]{},
		ResumableSessions:  Index[string, *Framework]{},
		AwaitingTaskStatus: Index[string, string]{},
		Allocator: allocator.New(allocator.Config{
			AllocationInterval: cfg.AllocationInterval, Seed: cfg.Seed, MinAllocatable: cfg.MinAllocatable, MinSplit: cfg.Split,
			ExcludeFromFairness: cfg.UnfairNames, GPUsForAll: cfg.GPUsForAll,
			RecoveryFactor: cfg.RecoveryFactor, RecoveryTimeout: cfg.RecoveryTimeout,
			Region: cmp.Or(cfg.HomeRegion, state.Cluster().GetHomeRegion(), cfg.Info.GetDomain().GetFaultDomain().GetRegion().GetName()),
		}),
	}
	c.Operations = &operations{Cluster: c, ByFramework: Index[string, *operation.Operation]{}, unwritten: map[string]*OperationReply{}}
	c.InverseOffers = &inverseOffers{Cluster: c, Open: map[string]*inverseOffer{}, Due: map[string]*Agent{}, Agents: map[string]*Agent{}, ByFramework: Index[string, *Agent]{}}
	c.Sessions = &sessions{Cluster: c, Open: map[string]*Session{}}
	c.QueuedCalls, c.UnreachableTasks = callQueue{c, Index[Link, *Framework]{}}, unreachableTasks{c,
		Index[string, *task.Task]{}}
	return c
}

// UnixSeconds returns t as seconds since the Unix epoch, the timestamp format of Mesos.
func UnixSeconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixNano()) / 1e9
}

func TimeInfo(t time.Time) *mesos.TimeInfo {
	if t.IsZero() {
		return nil
	}
	return &mesos.TimeInfo{Nanoseconds: new(t.UnixNano())}
}

func AgentID(id string) *mesos.AgentID { return &mesos.AgentID{Value: new(id)} }

func FrameworkID(id string) *mesos.FrameworkID { return &mesos.FrameworkID{Value: new(id)} }

func TaskID(id string) *mesos.TaskID { return &mesos.TaskID{Value: new(id)} }

func ExecutorID(id string) *mesos.ExecutorID { return &mesos.ExecutorID{Value: new(id)} }

func OfferID(id string) *mesos.OfferID { return &mesos.OfferID{Value: new(id)} }

// After schedules fire to run after d.
func (c *Cluster) After(d time.Duration, fire func()) *timers.Timer {
	return c.Timers.Schedule(c.Now.Add(d), fire)
}

// RecoverOffered is like RecoverResources for the unused resources of an offer.
func (c *Cluster) RecoverOffered(o *Offer, r resource.Set, refuse *time.Duration) {
	if !r.Empty() {
		unused := allocator.Offer{Framework: o.Framework.ID, Agent: o.Agent.ID, Resources: r, Group: o.Group}
		c.Allocator.RecoverOffer(c.Now, unused, refuse)
	}
}

// RecoverResources returns a framework's offered or used resources on an agent to the allocator. If refuse is not nil,
// the resources are not offered to the same framework again for that duration.
func (c *Cluster) RecoverResources(framework, agent string, r resource.Set, refuse *time.Duration) {
	if !r.Empty() {
		c.Allocator.RecoverResources(c.Now, framework, agent, r, refuse)
	}
}
