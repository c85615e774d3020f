package cluster

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/acl"
	"muster/offers/capability"
	"muster/offers/constraints"
	"muster/offers/lib/ratelimit"
	"muster/offers/lib/recent"
	"muster/offers/lib/timers"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
	"muster/offers/operation"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/tenant"
)

// Framework is a framework that has not been removed. It may be subscribed, disconnected, or known only from the
// replicated state or from an agent.
type Framework struct {
	ID                string
	Info              *mesos.FrameworkInfo // includes the framework ID
	Group             string               // see acl.GroupOf
	Share             string               // the group whose fair share the whole framework counts toward, if any
	Caps              capability.Set
	Roles             []string
	State             frameworkState // changed only by SetFrameworkState
	Session           *Session       // nil while the framework is not connected
	ResumableSession  string         // ID of the session in the replicated state; if empty, any session may resume
	BrokenSession     string         // ID of a session that has missed events and therefore must not resume
	FromEarlierLeader bool           // an earlier leader may have served this framework
	closedByClient    bool           // the last stream was closed by the client, not by a failure
	Deadline          *timers.Timer  // grace period or failover timeout; runs while the framework is not connected
	DisconnectedAt    time.Time      // zero if the framework disconnected under an earlier leader
	Weight            int            // estimated memory use in bytes; see EstimateSize
	NextInfoUpdate    time.Time      // earliest time to send Info to agents again; see sendFrameworkInfo in package offers
	InfoUpdateTimer   *timers.Timer  // set while a send of Info is waiting for NextInfoUpdate

	OfferPreferences
	Streams                int              // number of times the framework has resubscribed with a new stream
	Requests               []*mesos.Request // from the framework's latest REQUEST call
	Tasks                  task.Table
	DuplicateTasks         []*task.Task          // tasks whose ID was found on two agents; see duplicateTasks
	TaskUse                task.Interner         // deduplicates the resources of the framework's tasks
	Unreachable            map[string]*task.Task // tasks on unreachable agents, by task ID
	Lost                   []string              // keys of the Unreachable map, oldest first
	Offers                 map[string]*Offer
	Silence                unresponsiveness
	Ignoring               time.Time                         // when the framework began to ignore offers; not reset by other calls or new streams
	LastHeld               time.Time                         // when one of the framework's offers was last removed
	RequestedOffersAt      time.Time                         // time of the last SUBSCRIBE, REVIVE or UPDATE_FRAMEWORK; zero once an offer is used
	Operations             map[string][]*operation.Operation // by framework-assigned ID, which may not be unique; see operations.add
	Ends                   pendingKills
	Done                   recent.Hashes                      // IDs of tasks whose terminal status the framework has acknowledged
	acknowledgedOperations recent.Set[string]                 // IDs of operations whose terminal status the framework has acknowledged
	Calls                  ratelimit.Bucket                   // rate limiter for this framework's calls
	QueuedCalls            []queuedCall                       // calls that wait for the framework's session to resume
	Unanswered             map[string]map[string]*PendingTask // tasks that have no status yet, by agent ID and task ID
	Used                   resource.Set                       // Totals of the resources used by tasks and executors
	Offered                resource.Set                       // Totals of the resources in outstanding offers
	Burst                  tenant.Usage                       // by how much the limits of the tasks exceed Used
	Stale                  staleness
	Registered             time.Time
	Reregistered           time.Time
}

// OfferPreferences holds the parts of a subscription that restrict which offers a framework receives.
type OfferPreferences struct {
	Suppressed  []string // roles for which offers are suppressed
	Constraints *scheduler.OfferConstraints
	Compiled    constraints.ByRole
}

// MinRetainedIDs is the minimum number of finished tasks whose IDs are retained per framework, after their terminal
// status has been acknowledged. The same number of finished operations and pending kills is retained.
const MinRetainedIDs = 2000

// AddFramework adds a framework to the cluster, but not to the allocator. The caller must add the framework to the
// allocator after its admission has been committed.
func (c *Cluster) AddFramework(info *mesos.FrameworkInfo) *Framework {
	f := &Framework{
		ID:          info.GetId().GetValue(),
		Group:       acl.GroupOf(info),
		Unreachable: map[string]*task.Task{},
		Offers:      map[string]*Offer{},
		Operations:  map[string][]*operation.Operation{},
		Unanswered:  map[string]map[string]*PendingTask{},
	}
	f.SetInfo(info)
	f.Share, c.Frameworks[f.ID] = c.frameworkShare(f), f
	if f.Group != "" {
		c.GroupFrameworks.Add(f.Group, f)
	}
	c.Operations.attachToFramework(f)
	return f
}

// CompareFrameworks orders frameworks by ID.
func CompareFrameworks(a, b *Framework) int { return strings.Compare(a.ID, b.ID) }

// UnlistFramework reverses AddFramework.
func (c *Cluster) UnlistFramework(f *Framework) {
	delete(c.Frameworks, f.ID)
	c.GroupFrameworks.Remove(f.Group, f)
}

func (f *Framework) SetInfo(info *mesos.FrameworkInfo) {
	f.Info, f.Weight = info, EstimateSize(info)
	f.Caps = capability.Of(info)
	f.Roles = capability.Roles(info)
}

// Subscribed reports whether the framework has an event stream that is recorded in the replicated state. The calls of a
// subscribed framework are served, even while the stream's gateway is disconnected.
func (f *Framework) Subscribed() bool { return f.Session != nil && f.Session.Established }

// View returns the framework's representation in the view. The parameter ended is the time at which the framework was
// removed, or zero.
func (f *Framework) View(ended time.Time) *master.Response_GetFrameworks_Framework {
	return &master.Response_GetFrameworks_Framework{
		FrameworkInfo:      f.Info,
		Active:             new(f.Active()),
		Connected:          new(f.Subscribed()),
		Recovered:          new(f.Recovered()),
		RegisteredTime:     TimeInfo(f.Registered),
		ReregisteredTime:   TimeInfo(f.Reregistered),
		UnregisteredTime:   TimeInfo(ended),
		AllocatedResources: f.Used.Proto(),
		OfferedResources:   f.Offered.Proto(),
		OfferConstraints:   f.Constraints,
	}
}

// Estimates, in bytes, of the memory that a framework needs in addition to its FrameworkInfo.
const (
	minFrameworkWeight = 4 << 10 // minimum memory estimate for a framework, in bytes
	roleLevelWeight    = 512     // bytes added for each path level of each role
)

func EstimateSize(info *mesos.FrameworkInfo) int {
	levels := 0
	for _, role := range capability.Roles(info) {
		levels += 1 + strings.Count(role, "/")
	}
	return max(minFrameworkWeight, proto.Size(info)+levels*roleLevelWeight)
}

// FirstRole returns the role to assume for the framework's resources that have no allocation info.
func (f *Framework) FirstRole() string {
	if len(f.Roles) == 0 {
		return "*"
	}
	return f.Roles[0]
}

// BuiltIn reports whether the framework is one of muster's own schedulers.
func (f *Framework) BuiltIn() bool { return f.Info.GetPrincipal() == acl.BuiltInPrincipal }
