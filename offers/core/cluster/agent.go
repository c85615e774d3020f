package cluster

import (
	"slices"
	"strings"
	"time"

	"muster/offers/allocator"
	"muster/offers/extension/pool"
	"muster/offers/lib/timers"
	"muster/offers/mesos"
	"muster/offers/operation"
	"muster/offers/protocol"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/validate"
)

// Agent is an agent that has registered with this leader and is not unreachable.
type Agent struct {
	ID              string
	Info            *mesos.AgentInfo // includes the agent ID, and the node's pool and trusted labels
	Reported        *mesos.AgentInfo // as the agent sent it; used only to recompute Info
	Peer            string
	Incarnation     string // identifies the current run of the agent's daemon
	Version         string
	Address         string     // ip:port of the agent's API
	TLSOnly         bool       // the agent's API requires TLS
	URL             *mesos.URL // Address as a URL; nil until an offer needs it
	Caps            mesos.AgentCapabilities
	Withheld        []string // reasons why the agent has fewer resources than configured
	DiskFull        bool     // the agent cannot start tasks because its disk is full
	DiskFailed      bool     // its disk is read-only, broken or hung; implies DiskFull
	HistoryReceived bool     // the agent has sent the tasks that completed before this leader was elected

	Link        *Connection // nil while the agent is disconnected
	Silence     *timers.Timer
	Absence     *timers.Timer // re-registration timeout; runs while the agent is disconnected
	Evacuation  *timers.Timer // runs while the built-in schedulers' tasks are exempt from a drain
	DiskNotice  *timers.Timer // runs while DiskFailed is set
	LastContact time.Time
	Maintenance *AgentMaintenance // nil if no maintenance is scheduled for the agent's machine
	Stale       staleness

	Total         resource.Set  // non-revocable resources, after the conversions by operations
	Revocable     resource.Set  // Lending.Estimate, while that is offered
	MarginOffsets MarginOffsets // the agent's learned corrections to its usage predictions
	Allocated     resource.Set  // resources used by tasks and executors
	Offered       resource.Set
	published     publishedCapacity

	Lending Lending

	Tasks               task.List
	completedTaskHashes []uint64                             // hashes of the tasks that finished before registration
	Executors           map[string]map[string]*task.Executor // by framework ID and executor ID; allocated lazily
	Offers              map[string]*Offer
	Operations          map[string]*operation.Operation // operations by UUID

	Registered   time.Time
	Reregistered time.Time
}

// Lending holds the sources of an agent's revocable resources.
type Lending struct {
	// The agent reports these.
	Mode               protocol.Oversubscribed_Mode
	Estimate           resource.Set        // allocated, but predicted to stay unused
	UnallocatedLimit   resource.Quantities // of CPUs and memory
	AcceptsUnallocated bool                // false while its CPUs are contended

	Unallocated resource.Set        // revocable copy of resources that no non-revocable task uses
	Owned       resource.Quantities // what non-revocable tasks used at the last check
}

// RecoveredAgent is an agent from the replicated state that has not yet re-registered with this leader.
type RecoveredAgent struct {
	Info    *mesos.AgentInfo
	Peer    string
	Absence *timers.Timer
}

// Capacity returns the agent's total resources, including revocable ones.
func (a *Agent) Capacity() resource.Set { return a.Total.Add(a.Revocable).Add(a.Lending.Unallocated) }

// CapacityMessage returns Capacity as immutable messages, which stay the same until the capacity changes.
func (a *Agent) CapacityMessage() []*mesos.Resource {
	if c := a.Capacity(); a.published.message == nil || !c.Equal(a.published.set) {
		a.published = publishedCapacity{c, c.ProtoLike(a.Info.GetResources())}
	}
	return a.published.message
}

// publishedCapacity is a result of CapacityMessage.
type publishedCapacity struct {
	set     resource.Set
	message []*mesos.Resource
}

// HasCapability reports whether the agent has capability t.
func (a *Agent) HasCapability(t mesos.AgentInfo_Capability_Type) bool { return a.Caps.Has(t) }

func (a *Agent) SortedOffers() []*Offer { return SortOffers(a.Offers) }

// addUsage accounts for the resources of a task or executor on an agent. f may be nil.
func (c *Cluster) addUsage(a *Agent, f *Framework, r resource.Set) {
	a.Allocated = a.Allocated.Add(r)
	c.InverseOffers.Schedule(a)
	if f != nil {
		f.Used = f.Used.Add(r.Totals())
	}
	c.Dirty.MarkUsage(f, a)
}

// subtractUsage reverses addUsage.
func (c *Cluster) subtractUsage(a *Agent, f *Framework, r resource.Set) {
	a.Allocated = a.Allocated.Sub(r)
	if f != nil {
		f.Used = f.Used.Sub(r.Totals())
	}
	c.Dirty.MarkUsage(f, a)
}

// UsedBy returns the resources that each framework uses on the agent, sorted by framework ID. The result is appended to
// the buffer used, which must be empty.
func (a *Agent) UsedBy(used []allocator.Usage) []allocator.Usage {
	for _, t := range a.Tasks { // a.Tasks is sorted by framework ID
		if t.Freed {
			continue
		}
		if n := len(used); n == 0 || used[n-1].Framework != t.Framework {
			used = append(used, allocator.Usage{Framework: t.Framework})
		}
		u := &used[len(used)-1]
		u.Resources = u.Resources.Add(*t.Resources)
	}
	for f, es := range a.Executors {
		i, found := slices.BinarySearchFunc(used, f, func(u allocator.Usage, f string) int { return strings.Compare(u.Framework, f) })
		if !found {
			used = slices.Insert(used, i, allocator.Usage{Framework: f})
		}
		for _, e := range es {
			used[i].Resources = used[i].Resources.Add(e.Resources)
		}
	}
	return used
}

// ValidationState returns the agent state that is needed to validate an operation.
func (a *Agent) ValidationState() *validate.Agent {
	return &validate.Agent{
		ID: a.ID, Capabilities: a.Caps, Total: a.Total, Allocated: a.Allocated,
		Temporary: pool.IsTemporary(a.Info.GetAttributes()),
	}
}

// Available returns the agent's resources that are neither used nor offered.
func (a *Agent) Available() resource.Set {
	return a.Capacity().Sub(a.Allocated.Unallocate()).Sub(a.Offered.Unallocate())
}
