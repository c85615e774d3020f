package cluster

import (
	"cmp"
	"time"

	"muster/offers/acl"
	"muster/offers/constraints"
	"muster/offers/lib/ratelimit"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/resource"
)

// Config holds the settings for one leader's term. A zero field selects the default that is shown in brackets.
type Config struct {
	MasterID string            // UUID of this leader's term; the prefix of all IDs that it generates
	Info     *mesos.MasterInfo // the MasterInfo sent to frameworks [ID only]
	Term     uint64            // sent with every message, so that receivers can reject a deposed leader
	Cluster  string            // name of the cluster
	Elected  time.Time         // when this leader was elected
	Seed     uint64            // random seed for the allocator's shuffles

	MinAllocatable     []resource.Quantities     // minimum offer sizes, of which one must be met; frameworks can override them; empty but non-nil allows any offer [cpus:0.01 or mem:32]
	Split              resource.Quantities       // minimum part size when an agent is split among frameworks that have no resources [no splitting]
	UnfairNames        []string                  // scalar resources excluded from fair sharing, such as gpus [none]
	GPUsForAll         bool                      // also offer agents with GPUs to frameworks that lack the GPU capability
	RecoveryFactor     float64                   // if quotas are set, the fraction of agents that must re-register with a new leader before it makes offers [0.8]
	RecoveryTimeout    time.Duration             // maximum time to wait for RecoveryFactor to be reached [10m]
	ConstraintPatterns constraints.PatternLimits // limits on the regular expressions in offer constraints

	AllocationInterval time.Duration // interval between allocation runs over all agents; events trigger additional runs [1s]
	OfferTimeout       time.Duration // how long a framework may hold an offer; negative means no limit [5m]
	HeartbeatInterval  time.Duration // heartbeat interval of framework streams, announced in SUBSCRIBED [15s]

	Reclaim      bool          // evict tasks for roles that wait for their quota guarantee
	ReclaimGrace time.Duration // time between SIGTERM and SIGKILL for an evicted task [30s]

	AgentHeartbeat     time.Duration // interval at which agents send heartbeats [15s]
	AgentTimeout       time.Duration // time without messages after which an agent is marked unreachable [75s]
	ReregisterTimeout  time.Duration // time that an agent has to re-register after a link failure or leader change [AgentTimeout]
	ResubscribeTimeout time.Duration // minimum time that a framework has to resubscribe after losing its gateway or leader [ReregisterTimeout if set, otherwise 10m]

	// LastHeard holds the time of the last contact with each node that the new leader cannot reach over the mesh.
	// Without it, the timeout of an unresponsive agent would restart at every leader change.
	LastHeard map[string]time.Time

	// GatewayGrace is how long the leader waits for a gateway to announce its sessions again after a link failure or
	// leader change. Gateways normally do so within seconds. [10s]
	GatewayGrace time.Duration

	// AgentRemovalInterval limits the rate at which agents are marked unreachable: at most one agent per interval. An
	// agent that responds during the resulting delay is not marked. [no limit]
	AgentRemovalInterval time.Duration

	// FrameworkRate is the call rate limit of each framework whose principal is not listed in PrincipalRates.
	// [ratelimit.Default]
	FrameworkRate ratelimit.Rate
	// PrincipalRates holds call rate limits by principal. All frameworks of a principal share its limit.
	PrincipalRates map[string]ratelimit.Rate
	// OthersRate is a call rate limit shared by all frameworks whose principal is not in PrincipalRates. [no limit]
	OthersRate ratelimit.Rate

	RegistryGCInterval time.Duration // interval between garbage collections of unreachable and gone agents [15m]
	AgentCount         int           // maximum number of unreachable and gone agents left after a collection [102400]

	// Weights holds the initial role weights. It applies only if the replicated state has no weights yet.
	Weights map[string]float64

	AgentAge  time.Duration // age at which the unused record of a non-member is deleted [2 weeks]
	MaxOutbox int           // maximum number of events queued for a session whose gateway is disconnected [1000]

	FrameworkMemory int // limit in bytes on all FrameworkInfos in the replicated state; each counts 512 extra bytes per role level, and at least 4 KB [64 MB]

	// Limits on stored history. A negative value stores none.
	MaxCompletedFrameworks int // [50]
	MaxCompletedTasks      int // per framework [1000]
	MaxUnreachableTasks    int // per framework [1000]

	Roles             []string   // roles that frameworks may subscribe to, in addition to "*" [any]
	ACLs              *acl.Rules // access control rules [allow everything]
	NoRootSubmissions bool       // reject frameworks whose user is root

	// HomeRegion is the cluster's local region. Agents in other regions are offered only to region-aware frameworks.
	//
	// Mesos uses the master's region instead. In muster, the leader can move to another region, and frameworks that are
	// not region-aware would then be offered a different set of agents. [the region where the cluster was founded,
	// otherwise this leader's region]
	HomeRegion string
}

// WithDefaults returns a copy of c in which every unset field has its default value.
func (c Config) WithDefaults() Config {
	c.AllocationInterval = cmp.Or(c.AllocationInterval, time.Second)
	c.OfferTimeout = cmp.Or(c.OfferTimeout, 5*time.Minute)
	c.ReclaimGrace = cmp.Or(c.ReclaimGrace, 30*time.Second)
	c.HeartbeatInterval = cmp.Or(c.HeartbeatInterval, 15*time.Second)
	c.AgentHeartbeat = cmp.Or(c.AgentHeartbeat, 15*time.Second)
	c.AgentTimeout = cmp.Or(c.AgentTimeout, 75*time.Second)
	c.ResubscribeTimeout = cmp.Or(c.ResubscribeTimeout, c.ReregisterTimeout, 10*time.Minute)
	c.ReregisterTimeout = cmp.Or(c.ReregisterTimeout, c.AgentTimeout)
	c.GatewayGrace = cmp.Or(c.GatewayGrace, 10*time.Second)
	c.AgentAge = cmp.Or(c.AgentAge, 14*24*time.Hour)
	c.RegistryGCInterval = cmp.Or(c.RegistryGCInterval, 15*time.Minute)
	c.FrameworkRate = cmp.Or(c.FrameworkRate, ratelimit.Default)
	c.AgentCount = cmp.Or(c.AgentCount, registry.MaxDepartedAgents)
	c.FrameworkMemory = cmp.Or(c.FrameworkMemory, registry.MaxFrameworkBytes)
	c.MaxOutbox = cmp.Or(c.MaxOutbox, 1000)
	c.MaxCompletedFrameworks = cmp.Or(c.MaxCompletedFrameworks, 50)
	c.MaxCompletedTasks = cmp.Or(c.MaxCompletedTasks, 1000)
	c.MaxUnreachableTasks = cmp.Or(c.MaxUnreachableTasks, 1000)
	return c
}
