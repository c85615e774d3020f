package placement

import (
	"cmp"
	"maps"
	"time"

	"muster/node/frameworks/definition"
)

// Request holds the parameters for placing the instances of one definition on a Batch of offers. Only App is required.
// Call Add for each existing instance before the first call of Choose.
type Request struct {
	App      *definition.App
	Nodes    map[string]*Node // all agents from which offers have been received, by agent ID
	Failures Failures         // recent failures of this definition's tasks
	Since    time.Time        // when the definition began to wait for offers

	Images ImageSupport // the architectures that can run App's images

	HomeRegion  string      // region to prefer among otherwise equal agents; "" for none
	CheckVolume VolumeCheck // may be nil
	// Exclude returns why an agent must not be used, or "". It may be nil.
	Exclude func(agent string) string
	// Companions are definitions that must be able to run on the same node.
	Companions []*definition.App
	// Patterns may be shared with other requests, so that they compile the constraints only once.
	Patterns Patterns

	Refusals    map[string]Refusal // receives the reasons for skipping offers, by agent ID
	MaxRefusals int                // maximum number of refusals that one call of Choose may add

	perAgent     map[string]int            // number of instances by agent ID
	perValue     map[string]map[string]int // number of instances by constraint field and value
	smallest     map[string]int            // cached results of smallestGroup
	spares       []spareVolume
	csiVolumes   *[]*definition.CSIVolume // cached result of App.CSIVolumes
	bestPossible rank                     // lower bound on the rank of any suitable offer
}

// Add records an existing instance on an agent. The argument values holds the agent's value for each constraint field.
// Pass nil for an instance that is being replaced, so that constraints allow the replacement to run on the same agent.
func (r *Request) Add(agent string, values map[string]string) {
	if r.perAgent == nil {
		r.perAgent, r.perValue = map[string]int{}, map[string]map[string]int{}
	}
	r.perAgent[agent]++
	for field, value := range values {
		if r.perValue[field] == nil {
			r.perValue[field] = map[string]int{}
		}
		r.perValue[field][value]++
		r.smallest = nil
	}
}

// ShareCounts makes a new request use the instances that were added to another one. Add and Remove then change both.
func (r *Request) ShareCounts(other *Request) {
	if other.perAgent == nil {
		other.perAgent = map[string]int{}
		other.perValue = map[string]map[string]int{}
	}
	r.perAgent = other.perAgent
	r.perValue = other.perValue
}

// InstancesOn returns how many instances have been added on an agent.
func (r *Request) InstancesOn(agent string) int { return r.perAgent[agent] }

// Remove is the inverse of Add.
func (r *Request) Remove(agent string, values map[string]string) {
	r.perAgent[agent]--
	if r.perAgent[agent] == 0 {
		delete(r.perAgent, agent)
	}
	for field, value := range values {
		if r.perValue[field][value]--; r.perValue[field][value] == 0 {
			delete(r.perValue[field], value)
		}
		r.smallest = nil
	}
}

// refuse records why an agent was skipped, and reports whether the reason was recorded. A role mismatch does not
// overwrite an existing reason. Mismatches are routine, because each agent is offered to each role in turn.
func (r *Request) refuse(now time.Time, n *Node, refusal Refusal) bool {
	if _, known := r.Refusals[n.Agent]; r.Refusals == nil || known && refusal.Reason == UnfulfilledRole {
		return false
	}
	refusal.Agent, refusal.Host, refusal.Time = n.Agent, n.Host, now
	r.Refusals[n.Agent] = refusal
	return true
}

// rank orders suitable agents; lower is better.
type rank struct {
	failures, instances int
	replicas            int // equal to instances if they have persistent volumes, otherwise 0
	evicts              int // 1 if the instance would displace a revocable task, otherwise 0
	remote              int // 1 if the agent is outside the home region, otherwise 0
}

func (a rank) compare(b rank) int {
	return cmp.Or(
		cmp.Compare(a.failures, b.failures), cmp.Compare(a.replicas, b.replicas), cmp.Compare(a.evicts, b.evicts),
		cmp.Compare(a.instances, b.instances), cmp.Compare(a.remote, b.remote),
	)
}

func (r *Request) rank(now time.Time, n *Node) rank {
	failures := r.Failures.count(now, n.Agent)
	if failures == 1 {
		failures = 0 // a single crash is no evidence of a bad node
	}
	out := rank{failures: failures, instances: r.perAgent[n.Agent]}
	// Rank agents in remote regions last, so that a cluster that spans regions can replace the instances of a lost
	// region. Marathon instead excludes such agents unless a constraint names a region or zone.
	if r.HomeRegion != "" && n.Region != "" && n.Region != r.HomeRegion {
		out.remote = 1
	}
	return out
}

// betterAgentWait is how long placement waits for an agent with fewer failures. It is longer than declineSeconds, so
// that every agent with free resources is offered again in that time.
const betterAgentWait = (declineSeconds + 2) * time.Second

// awaitsBetterAgent reports whether placement should skip an agent and wait for a better offer. It waits if tasks have
// failed repeatedly on this agent, and another known agent has clearly fewer failures but no offer in this batch.
func (r *Request) awaitsBetterAgent(now time.Time, failures int) bool {
	if waited := now.Sub(r.Since); failures < 2 || waited < 0 || waited >= betterAgentWait {
		return false
	}
	for agent, n := range r.Nodes {
		if r.Failures.count(now, agent) <= failures-2 && r.ExclusionReason(n) == "" {
			return true
		}
	}
	return false
}

// failureMemory is how long a task failure counts against an agent.
const failureMemory = 30 * time.Minute

// Failures counts the recent task failures of one definition by agent ID. The zero value is empty.
type Failures map[string]failureCount

type failureCount struct {
	count int
	last  time.Time
}

// Add records a failure on an agent.
func (f *Failures) Add(now time.Time, agent string) {
	if *f == nil {
		*f = Failures{}
	}
	maps.DeleteFunc(*f, func(agent string, _ failureCount) bool { return f.count(now, agent) == 0 })
	(*f)[agent] = failureCount{(*f)[agent].count + 1, now}
}

func (f Failures) count(now time.Time, agent string) int {
	if c, ok := f[agent]; ok && now.Sub(c.last).Abs() < failureMemory {
		return c.count
	}
	return 0
}
