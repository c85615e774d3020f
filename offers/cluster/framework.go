package cluster

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/acl"
	"muster/offers/capability"
	"muster/offers/constraints"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
	"muster/offers/operation"
	"muster/offers/ratelimit"
	"muster/offers/recent"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/timers"
)

// Framework is one framework that is not removed: subscribed, away, or known from
// the registry or an agent alone.
type Framework struct {
	ID                string
	Info              *mesos.FrameworkInfo // with its ID
	Caps              capability.Set
	Roles             []string
	State             frameworkState // changed by enter alone
	Session           *Session       // nil while not connected
	ResumableSession  string         // as the registry has it; empty: any
	BrokenSession     string         // the one that lost events and may not be resumed
	FromEarlierLeader bool           // which may have served it
	closedByClient    bool           // its last stream, and by no node or leader that was lost
	Deadline          *timers.Timer  // armed while not connected: what happens if it stays away
	DisconnectedAt    time.Time      // zero if an earlier leader saw it go
	Weight            int            // see WeightOf
	NextInfoUpdate    time.Time      // before then its agents are not told of it again, see tellAgents
	InfoUpdateTimer   *timers.Timer  // armed when they are to be

	OfferPreferences
	Streams        int              // how often it was taken up by a new one
	Requests       []*mesos.Request // what it asked for
	Tasks          task.Table
	DuplicateTasks []*task.Task          // found on two agents, see duplicates
	TaskUse        task.Interner         // what its tasks use
	Unreachable    map[string]*task.Task // of agents that are unreachable
	Lost           []string              // the unreachable ones, those lost first first
	Offers         map[string]*Offer
	Silence        silence
	Ignoring       time.Time                         // since when it was made offers and has answered none, whatever else it said and by whichever stream
	LastHeld       time.Time                         // when an offer of its ended last
	Asked          time.Time                         // for offers, by SUBSCRIBE, REVIVE or UPDATE_FRAMEWORK; zero once it has used one
	Operations     map[string][]*operation.Operation // by the ID it gave them; see addOperation
	Ends           awaitedEnds
	Done           recent.Set[string]                 // tasks whose end it has acknowledged
	ended          recent.Set[string]                 // operations, the same
	Calls          ratelimit.Bucket                   // of those it may make
	QueuedCalls    []queuedCall                       // calls that wait for its session to be announced again
	Unanswered     map[string]map[string]*PendingTask // by agent and task: see pending_tasks.go
	Used           resource.Set                       // scalars of tasks and executors
	Offered        resource.Set                       // scalars of offers
	Stale          staleness
	Registered     time.Time
	Reregistered   time.Time
}

// OfferPreferences are what a framework says with its subscription of the offers it wants.
type OfferPreferences struct {
	Suppressed  []string // roles
	Constraints *scheduler.OfferConstraints
	Compiled    constraints.ByRole
}

// EndsKept is how many tasks, and how many operations, of a framework are remembered at least
// whose end it has acknowledged.
const EndsKept = 2000

// AddFramework brings in a framework; the allocator is told once it is admitted.
func (c *Cluster) AddFramework(info *mesos.FrameworkInfo) *Framework {
	f := &Framework{
		ID:          info.GetId().GetValue(),
		Unreachable: map[string]*task.Task{},
		Offers:      map[string]*Offer{},
		Operations:  map[string][]*operation.Operation{},
		Unanswered:  map[string]map[string]*PendingTask{},
	}
	f.Set(info)
	c.Frameworks[f.ID] = f
	c.Operations.adopt(f)
	return f
}

func (f *Framework) Set(info *mesos.FrameworkInfo) {
	f.Info, f.Weight = info, WeightOf(info)
	f.Caps = capability.Of(info)
	f.Roles = capability.Roles(info)
}

// Subscribed reports whether the framework has an event stream that the registry knows of, be its
// gateway away or not: its calls are served.
func (f *Framework) Subscribed() bool { return f.Session != nil && f.Session.Established }

// Fact returns the framework as the view shows it; ended is when it was removed.
func (f *Framework) Fact(ended time.Time) *master.Response_GetFrameworks_Framework {
	return &master.Response_GetFrameworks_Framework{
		FrameworkInfo:      f.Info,
		Active:             proto.Bool(f.Active()),
		Connected:          proto.Bool(f.Subscribed()),
		Recovered:          proto.Bool(f.Recovered()),
		RegisteredTime:     TimeInfo(f.Registered),
		ReregisteredTime:   TimeInfo(f.Reregistered),
		UnregisteredTime:   TimeInfo(ended),
		AllocatedResources: f.Used.Proto(),
		OfferedResources:   f.Offered.Proto(),
		OfferConstraints:   f.Constraints,
	}
}

// More is kept of a framework than its info. In bytes:
const (
	leastFramework = 4 << 10 // what it counts for at least
	eachLevel      = 512     // what each level of each of its roles counts for, be its name a letter
)

func WeightOf(info *mesos.FrameworkInfo) int {
	levels := 0
	for _, role := range capability.Roles(info) {
		levels += 1 + strings.Count(role, "/")
	}
	return max(leastFramework, proto.Size(info)+levels*eachLevel)
}

// FirstRole is that of what a framework uses where nobody says of which role it is.
func (f *Framework) FirstRole() string {
	if len(f.Roles) == 0 {
		return "*"
	}
	return f.Roles[0]
}

// BuiltIn reports whether the framework is one of muster's own schedulers.
func (f *Framework) BuiltIn() bool { return f.Info.GetPrincipal() == acl.Services }
