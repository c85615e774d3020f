package cluster

import (
	"slices"
	"strings"
	"time"

	"muster/offers/allocator"
	"muster/offers/mesos"
	"muster/offers/operation"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/timers"
	"muster/offers/validate"
)

// Agent is one agent that has registered in this leadership and is not unreachable.
type Agent struct {
	ID          string
	Info        *mesos.AgentInfo // with its ID
	Peer        string
	Incarnation string // names the start of its daemon
	Version     string
	Address     string     // ip:port of its API
	TLSOnly     bool       // its API requires TLS
	URL         *mesos.URL // of address; nil until an offer carries it
	Caps        mesos.AgentCapabilities
	Withheld    []string // why it has less than its settings say
	DiskFull    bool     // it can start no task
	HistoryTold bool     // what ended on it before this leader led

	Link        *Connection // nil while it is disconnected
	Silence     *timers.Timer
	Absence     *timers.Timer // armed while it is disconnected
	Evacuation  *timers.Timer // armed while a drain spares the built-in schedulers' tasks
	Heard       time.Time
	Maintenance *AgentMaintenance // nil: no maintenance of its machine is planned
	Stale       staleness

	Total         resource.Set  // what is its own, as operations have converted it
	Revocable     resource.Set  // what it lends
	MarginOffsets MarginOffsets // what it learned of its predictions
	Allocated     resource.Set  // to tasks and executors
	Offered       resource.Set

	Tasks      task.List
	ended      []uint64                             // hashes of tasks, see EndedBefore
	Executors  map[string]map[string]*task.Executor // by framework and ID; like the others nil until there is one
	Offers     map[string]*Offer
	Operations map[string]*operation.Operation // by UUID

	Registered   time.Time
	Reregistered time.Time
}

// Recovered is an agent known from the registry that has not come back.
type Recovered struct {
	Info    *mesos.AgentInfo
	Peer    string
	Absence *timers.Timer
}

// Capacity is all that can be offered of an agent.
func (a *Agent) Capacity() resource.Set { return a.Total.Add(a.Revocable) }

// Can reports whether an agent has a capability.
func (a *Agent) Can(t mesos.AgentInfo_Capability_Type) bool { return a.Caps.Has(t) }

func (a *Agent) SortedOffers() []*Offer { return ByNumber(a.Offers) }

// use counts resources of a task or an executor; f may be nil.
func (c *Cluster) use(a *Agent, f *Framework, r resource.Set) {
	a.Allocated = a.Allocated.Add(r)
	c.Inverse.Schedule(a)
	if f != nil {
		f.Used = f.Used.Add(r.Scalars())
	}
	c.Dirty.Usage(f, a)
}

// free is the end of use.
func (c *Cluster) free(a *Agent, f *Framework, r resource.Set) {
	a.Allocated = a.Allocated.Sub(r)
	if f != nil {
		f.Used = f.Used.Sub(r.Scalars())
	}
	c.Dirty.Usage(f, a)
}

// UsedBy appends to used, which is empty, what each framework uses of an agent, by
// framework.
func (a *Agent) UsedBy(used []allocator.Use) []allocator.Use {
	for _, t := range a.Tasks { // which come by framework
		if t.Freed {
			continue
		}
		if n := len(used); n == 0 || used[n-1].Framework != t.Framework {
			used = append(used, allocator.Use{Framework: t.Framework})
		}
		u := &used[len(used)-1]
		u.Resources = u.Resources.Add(*t.Resources)
	}
	for f, es := range a.Executors {
		i, found := slices.BinarySearchFunc(used, f, func(u allocator.Use, f string) int { return strings.Compare(u.Framework, f) })
		if !found {
			used = slices.Insert(used, i, allocator.Use{Framework: f})
		}
		for _, e := range es {
			used[i].Resources = used[i].Resources.Add(e.Resources)
		}
	}
	return used
}

// ForOperations is what operations have to fit of an agent.
func (a *Agent) ForOperations() *validate.Agent {
	return &validate.Agent{ID: a.ID, Capabilities: a.Caps, Total: a.Total, Allocated: a.Allocated}
}

// Left is what of an agent is neither used nor offered.
func (a *Agent) Left() resource.Set {
	return a.Capacity().Sub(a.Allocated.Unallocate()).Sub(a.Offered.Unallocate())
}
