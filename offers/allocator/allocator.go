package allocator

import (
	"cmp"
	"math/rand/v2"
	"time"

	"muster/offers/capability"
	"muster/offers/constraints"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Config is the allocation policy. A zero field selects the default that is shown in brackets.
type Config struct {
	MinAllocatable      []resource.Quantities // minimum offer sizes, of which one must be met; empty but non-nil allows any offer [cpus:0.01 or mem:32]
	AllocationInterval  time.Duration         // interval between batch runs, which consider all agents [1s]
	Seed                uint64                // random seed for the order in which agents are visited
	ExcludeFromFairness []string              // scalar resources that do not count towards shares, such as gpus
	GPUsForAll          bool                  // also offer agents with GPUs to frameworks that lack the GPU capability
	MinSplit            resource.Quantities   // minimum part size when an agent is split among frameworks that have no resources [no splitting]
	Region              string                // home region; agents in other regions are offered only to region-aware frameworks [no region is remote]
	RecoveryFactor      float64               // fraction of the agents that PauseForRecovery waits for [0.8]
	RecoveryTimeout     time.Duration         // maximum time for which PauseForRecovery delays offers [10m]
}

// FrameworkOptions describes a framework to the allocator.
type FrameworkOptions struct {
	Roles          []string
	Suppressed     []string // the subset of Roles for which offers are suppressed
	Capabilities   capability.Set
	MinAllocatable map[string][]resource.Quantities // overrides Config.MinAllocatable, by role
	Constraints    constraints.ByRole               // offer constraints, by role
	Pools          pool.Selector                    // the node pools that may be offered
	Confined       bool                             // the framework belongs to a group; see SetBudget
	Group          string                           // see tenant.Directory.ShareOf
	Kind           TaskKind
	Active         bool // the framework is connected
}

// TaskKind says how long a framework's tasks run. Only the built-in schedulers are known to have one kind.
type TaskKind int8

// The kinds of tasks.
const (
	OtherTasks TaskKind = iota
	FiniteTasks
	LongRunningTasks
)

// AgentOptions describes an agent to the allocator.
type AgentOptions struct {
	Hostname   string
	Total      resource.Set
	Duplicated resource.Quantities // revocable part of Total that is a copy of its non-revocable part
	Attributes []*mesos.Attribute
	Domain     *mesos.DomainInfo

	NoMultiRole         bool // an old agent without the MULTI_ROLE capability
	NoHierarchicalRoles bool // an old agent without the HIERARCHICAL_ROLE capability
}

// forShares returns the agent's contribution to the total against which shares are computed.
func (o *AgentOptions) forShares() resource.Quantities { return o.Total.Quantities().Sub(o.Duplicated) }

// Offer is a set of resources on one agent for one framework and role. The resources count as allocated until the
// caller passes them to RecoverResources.
type Offer struct {
	Framework, Role, Agent string
	Resources              resource.Set // allocated to Role
	Group                  string       // the group whose queue gets the offer, if any; see SetNeeds
}

// Allocator tracks allocations and decides which resources to offer. Use New to create one.
type Allocator struct {
	cfg  Config
	rand *rand.Rand

	frameworks     map[string]*framework
	agents         map[string]*agent
	list           []*agent // all agents, in arbitrary order
	open           []*agent // active agents that have available resources
	touched        []*agent // agents to consider in the next allocation run
	fresh          []*client
	all            bool // the next run considers all open agents, except quiet agents
	includeQuiet   bool // the next run also rechecks agents that no framework wanted
	resuming       bool // the last run stopped early and postponed some agents
	runs           uint64
	maxChecks      int // maxChecksPerRun, or less in tests
	root           *role
	roles          map[string]*role
	slots          slots
	mutedCount     int // number of frameworks that get offers only after all others; see SetLowPriority
	constraintSets constraintSets

	waiting        []*client // clients that have needs
	nextHoldUpdate moment

	demanding       []*client      // clients that have resource requests
	requestedAgents map[string]int // number of requests that name each agent, by agent ID
	revision        uint64         // incremented when the set of satisfiable requests may have changed
	searchBudget    int            // request comparisons left until the next batch; see maxSearchBudget
	nextDemand      int            // index of the next entry of demanding to check
	viewCount       uint64         // source of unique IDs for the computed views of agents

	total     resource.Quantities // sum of the resources of all agents
	ordinary  resource.Quantities // non-revocable part of total
	shareBase resource.Quantities // value of total when the shares were last recomputed
	shares    resource.Quantities // denominator of DRF shares: shareBase without ExcludeFromFairness
	version   uint64              // incremented whenever the shares field changes

	quotas       int                 // number of roles that have a quota
	headroom     resource.Quantities // available unreserved non-revocable scalars on active agents
	minSurplus   resource.Limits     // smallest headroom surplus at which resources were withheld for quotas
	eased        []*role             // roles that were at their quota limit and can now be allocated more
	quotaChanged bool                // a quota has changed since the last run

	origin        time.Time // time of the first event; the zero point of type moment
	now           moment
	lastBatch     moment
	awaited       int    // number of agents passed to PauseForRecovery; 0 if offers are not delayed
	awaitDeadline moment // when PauseForRecovery stops delaying offers
	expiries      expiries
	filters       int // number of active filters
	staleFilters  int // number of cleared filters that are still stored; see clearFilters
	scratch       scratch
	held          []resource.Set // reusable buffer for recompute
}

// moment is a point in time, in nanoseconds since Allocator.origin.
type moment int64

// New returns an allocator without agents and frameworks.
func New(cfg Config) *Allocator {
	if cfg.MinAllocatable == nil {
		cfg.MinAllocatable = defaultMinimum()
	}
	cfg.AllocationInterval = cmp.Or(cfg.AllocationInterval, time.Second)
	cfg.RecoveryFactor = cmp.Or(cfg.RecoveryFactor, 0.8)
	cfg.RecoveryTimeout = cmp.Or(cfg.RecoveryTimeout, 10*time.Minute)
	a := &Allocator{
		cfg:             cfg,
		rand:            rand.New(rand.NewPCG(cfg.Seed, 0)),
		frameworks:      make(map[string]*framework),
		agents:          make(map[string]*agent),
		roles:           make(map[string]*role),
		requestedAgents: make(map[string]int),
		searchBudget:    maxSearchBudget,
		maxChecks:       maxChecksPerRun,
	}
	a.root = newRole("", nil)
	return a
}

func defaultMinimum() []resource.Quantities {
	least := func(name string, amount float64) resource.Quantities {
		return resource.QuantitiesOf(map[string]*mesos.Value_Scalar{name: {Value: &amount}})
	}
	return []resource.Quantities{least("cpus", 0.01), least("mem", 32)}
}

// advanceClock moves the allocator's clock forward to now.
func (a *Allocator) advanceClock(now time.Time) {
	if a.origin.IsZero() {
		a.origin = now
	}
	a.now = max(a.now, moment(now.Sub(a.origin)))
}

// PauseForRecovery delays all offers until enough agents have been added, or RecoveryTimeout has passed. The required
// number is RecoveryFactor times the given number of agents. The delay is needed because enforcing quotas against only
// a part of the cluster would starve the roles that have no quota.
//
// PauseForRecovery does nothing if there are no quotas, so call SetQuota first. Mesos:
// src/master/allocator/mesos/hierarchical.cpp, recover.
func (a *Allocator) PauseForRecovery(now time.Time, agents int) {
	a.advanceClock(now)
	if a.quotas > 0 {
		a.awaited = agents
		a.awaitDeadline = a.now + moment(a.cfg.RecoveryTimeout)
	}
}

// DecrementExpectedAgents reduces the number of agents that PauseForRecovery expects by one, after an agent has been
// removed.
func (a *Allocator) DecrementExpectedAgents() { a.awaited = max(0, a.awaited-1) }

// missingAgents returns how many more agents must be added before offers resume.
func (a *Allocator) missingAgents() int {
	return int(float64(a.awaited)*a.cfg.RecoveryFactor) - len(a.list)
}

// awaiting reports whether PauseForRecovery is still delaying offers.
func (a *Allocator) awaiting() bool {
	if a.missingAgents() <= 0 || a.now >= a.awaitDeadline {
		a.awaited = 0
	}
	return a.awaited > 0
}

// Runs returns the number of allocation runs so far.
func (a *Allocator) Runs() uint64 { return a.runs }

// NextRun returns the time at which Allocate should be called again: immediately after an event, and otherwise at the
// next filter expiry or batch. It returns the zero time if no run is needed until another event occurs.
func (a *Allocator) NextRun() time.Time {
	if a.awaiting() {
		return a.origin.Add(time.Duration(a.awaitDeadline))
	}
	if len(a.touched) > 0 || a.all {
		return a.origin.Add(time.Duration(a.now))
	}
	if (len(a.open) == 0 || len(a.frameworks) == 0) && len(a.waiting) == 0 {
		return time.Time{}
	}
	next := a.lastBatch + moment(a.cfg.AllocationInterval)
	if len(a.waiting) > 0 {
		next = min(next, a.nextHoldUpdate)
	}
	if at, some := a.expiries.first(); some {
		next = min(next, at)
	}
	return a.origin.Add(time.Duration(max(next, a.now)))
}

// setTotal updates the sum of all agents' resources. Shares are still computed from the old sum until the next periodic
// allocation, unless the sum has changed by more than an eighth. Without this delay, every agent that re-registers
// would cause all shares to be recomputed and sorted, which is too slow with 10,000 agents.
func (a *Allocator) setTotal(total resource.Quantities) {
	a.total = total
	if !withinEighth(a.shareBase, total) {
		a.renewShares()
	}
}

// renewShares invalidates all DRF shares if the cluster's total resources have changed. The shares are recomputed when
// they are next needed.
func (a *Allocator) renewShares() {
	if a.shareBase.Equal(a.total) {
		return
	}
	a.shareBase, a.shares = a.total, a.total
	if len(a.cfg.ExcludeFromFairness) > 0 {
		a.shares = a.total.Without(a.cfg.ExcludeFromFairness...)
	}
	a.version++
}

// withinEighth reports whether every quantity in b is within an eighth of its value in a.
func withinEighth(a, b resource.Quantities) bool {
	for name, v := range a.All {
		if w := b.Get(name); w < v-v/8 || w > v+v/8 {
			return false
		}
	}
	for name := range b.All {
		if a.Get(name) == 0 {
			return false
		}
	}
	return true
}
