package cluster

import (
	"cmp"
	"hash/maphash"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/allocator"
	"muster/offers/mesos"
	"muster/offers/operation"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/timers"
)

// Cluster is what one leadership knows. One goroutine may use it at a time.
type Cluster struct {
	Config              Config
	Now                 time.Time // as the last input said
	Timers              timers.Queue
	Out                 []Effect                 // what is to be done, of this Step
	Registry            *registry.State          // what is committed, as far as this core knows
	callbacks           map[string][]func(error) // who waits for the answer to a proposal, by the operation's subject
	IDs                 ids
	seed                maphash.Seed           // of hashes that no order comes of
	Agents              map[string]*Agent      // registered in this leadership, linked or not
	Recovered           map[string]*Recovered  // known from the registry and not back yet
	RecoveredAgentsLost bool                   // some of these were given up: see closeInheritedStreams
	Changing            map[string]agentChange // what of agents is on its way into the registry
	Frameworks          map[string]*Framework
	Sessions            *sessions
	Removed             map[string]bool // frameworks torn down here, maybe not yet so in the registry
	Offers              map[string]*Offer
	Inverse             *inverseOffers
	QueuedCalls         callQueue
	Operations          *operations
	Lost                lostTasks
	Executing           Index[string, *Agent]      // agents with executors, by framework
	ResumableSessions   Index[string, *Framework]  // those that may be resumed, by session, as the registry had them at the start
	AwaitingTaskStatus  Index[string, string]      // frameworks with tasks that pending_tasks.go is about, by the agent of these
	LessOn              func(*Agent)               // hears that an agent has a task or an operation less
	CutLink             func(a *Agent, why string) // ends an agent's link, if it has one
	Allocator           *allocator.Allocator
	Dirty               dirty
}

// New returns a cluster of which nothing is known but what the registry holds. cfg has its defaults.
func New(cfg Config, state *registry.State) *Cluster {
	c := &Cluster{
		Config:             cfg,
		Registry:           state,
		callbacks:          map[string][]func(error){},
		seed:               maphash.MakeSeed(),
		IDs:                ids{master: cfg.MasterID},
		Agents:             map[string]*Agent{},
		Recovered:          map[string]*Recovered{},
		Changing:           map[string]agentChange{},
		Frameworks:         map[string]*Framework{},
		Removed:            map[string]bool{},
		Offers:             map[string]*Offer{},
		Executing:          Index[string, *Agent]{},
		ResumableSessions:  Index[string, *Framework]{},
		AwaitingTaskStatus: Index[string, string]{},
		Allocator: allocator.New(allocator.Config{
			AllocationInterval: cfg.AllocationInterval, Seed: cfg.Seed, MinAllocatable: cfg.MinAllocatable, Split: cfg.Split,
			ExcludeFromFairness: cfg.UnfairNames, GPUsForAll: cfg.GPUsForAll,
			RecoveryFactor: cfg.RecoveryFactor, RecoveryTimeout: cfg.RecoveryTimeout,
			Region: cmp.Or(cfg.HomeRegion, state.Cluster().GetHomeRegion(), cfg.Info.GetDomain().GetFaultDomain().GetRegion().GetName()),
		}),
	}
	c.Operations = &operations{Cluster: c, ByFramework: Index[string, *operation.Operation]{}, unwritten: map[string]*OperationReply{}}
	c.Inverse = &inverseOffers{Cluster: c, Open: map[string]*inverseOffer{}, Due: map[string]*Agent{}, Agents: map[string]*Agent{}, ByFramework: Index[string, *Agent]{}}
	c.Sessions = &sessions{Cluster: c, Open: map[string]*Session{}}
	c.QueuedCalls, c.Lost = callQueue{c, Index[Link, *Framework]{}}, lostTasks{c, Index[string, *task.Task]{}}
	return c
}

// Seconds returns t as Mesos writes points in time: seconds since the Unix epoch.
func Seconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixNano()) / 1e9
}

func TimeInfo(t time.Time) *mesos.TimeInfo {
	if t.IsZero() {
		return nil
	}
	return &mesos.TimeInfo{Nanoseconds: proto.Int64(t.UnixNano())}
}

func AgentID(id string) *mesos.AgentID { return &mesos.AgentID{Value: proto.String(id)} }

func FrameworkID(id string) *mesos.FrameworkID { return &mesos.FrameworkID{Value: proto.String(id)} }

func TaskID(id string) *mesos.TaskID { return &mesos.TaskID{Value: proto.String(id)} }

func ExecutorID(id string) *mesos.ExecutorID { return &mesos.ExecutorID{Value: proto.String(id)} }

func OfferID(id string) *mesos.OfferID { return &mesos.OfferID{Value: proto.String(id)} }

// After arms a timer that fires when d has passed.
func (c *Cluster) After(d time.Duration, fire func()) *timers.Timer {
	return c.Timers.Set(c.Now.Add(d), fire)
}

// Recover gives back what a framework was offered or used on an agent; refuse is
// for how long the framework does not want it again.
func (c *Cluster) Recover(framework, agent string, r resource.Set, refuse *time.Duration) {
	if !r.Empty() {
		c.Allocator.Recover(c.Now, framework, agent, r, refuse)
	}
}
