package services

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// scope limits the reconciliation of a global service to the nodes that have changed or still need attention. A node
// with a ready, current instance affects no decision, except by being counted.
type scope struct {
	agents map[string]bool // nil for all of them
	slots  *slotScope      // replaces agents for a replicated service
	basis  scopeBasis
}

// scopeBasis holds the inputs that affect all nodes.
type scopeBasis struct {
	latest, active         *definition.App
	neverHealthy, hasQuota bool
}

func (sc *scope) add(agent string) {
	if sc.agents != nil {
		sc.agents[agent] = true
	}
}

func (u updater) currentBasis() scopeBasis {
	return scopeBasis{u.App, u.Active, u.neverHealthy, u.policy.HasQuota(u.id)}
}

// touch records that an instance or layer has entered or left a location, or has changed there.
func (sv *Service) touch(at instance.Location) {
	sv.usage.invalidate(at.Index)
	sv.occupancies[sv.id].invalidate(at.Index)
	sv.scope.addIndex(at.Index)
	sv.scope.add(at.Agent)
	for _, other := range sv.placed.AtIndex[at.Index] {
		sv.scope.add(other.Agent)
	}
}

// inScope returns the items on the agents in a scope, in no particular order.
func inScope[T comparable](sc scope, l instance.Locations[T]) (items []T) {
	if sc.slots != nil {
		return atIndexes(sc.slots.indexes, l)
	}
	if sc.agents == nil {
		return slices.AppendSeq(make([]T, 0, len(l.Of)), maps.Keys(l.Of))
	}
	for agent := range sc.agents {
		items = append(items, l.OnAgent[agent]...)
	}
	return items
}

// instancesInScope is like sortedInstances for the nodes in the scope.
func (sv *Service) instancesInScope() []*Instance { return sortByIndex(inScope(sv.scope, sv.placed)) }

// nodesInScope returns the agents in the scope, sorted by ID.
func (u updater) nodesInScope() (nodes []agents.Member) {
	if u.scope.agents == nil {
		return u.agentTable.List()
	}
	for _, agent := range slices.Sorted(maps.Keys(u.scope.agents)) {
		if m, known := u.agentTable.ByID[agent]; known {
			nodes = append(nodes, m)
		}
	}
	return nodes
}

// narrowScope drops the nodes that need no attention after a reconciliation. Waves and recoveries compare all nodes.
func (u updater) narrowScope() {
	if u.stage() == stageReplicated {
		u.narrowSlotScope()
		return
	}
	if u.global == nil || u.App == nil || u.problem != "" || u.inCanary() || u.recoverer.current != nil {
		u.scope = scope{}
		return
	}
	matches, next := placement.Matcher(u.Active), map[string]bool{}
	for _, m := range u.nodesInScope() {
		if here := u.placed.OnAgent[m.Agent]; len(here) == 0 && matches(m.Node) {
			next[m.Agent] = true
		}
	}
	for _, i := range inScope(u.scope, u.placed) {
		if u.agentTable.ByID[i.Agent].State != agents.Active || u.needsAttention(i) {
			next[i.Agent] = true
		}
	}
	for _, l := range inScope(u.scope, u.placedLayers) {
		if !u.usesLayer(l) {
			next[l.Agent] = true
		}
	}
	u.scope = scope{agents: next, basis: u.global.basis}
}

func (sv *Service) needsAttention(i *Instance) bool {
	return !sv.stable(i) || sv.reasonToReplace(i) != noReason || i.Evacuation != driver.NoEvacuation ||
		sv.global.held[i.Index] != nil || sv.global.unresolved[i.Agent] != "" || len(sv.placed.AtIndex[i.Index]) > 1
}

// These constants control how status updates are batched. The converge method visits all instances in the scope, so
// calling it for every status update would take quadratic time when a large service is updated. Instead, converge runs
// after 5% of the instances have reported, or after a delay that is proportional to the number of instances.
const (
	largeService     = 200
	delayPerInstance = 50 * time.Microsecond
)

func (sv *Service) scopeSize() int {
	if sv.scope.slots != nil {
		return len(sv.scope.slots.indexes)
	}
	if sv.scope.agents == nil {
		return len(sv.Instances)
	}
	return len(sv.scope.agents)
}

func (sv *Service) batchDelay() time.Duration {
	if size := sv.scopeSize(); size >= largeService {
		return time.Duration(size) * delayPerInstance
	}
	return 0
}

// convergeSoon schedules a deferred reconciliation. Use it only for changes after which the open slots are still valid.
func (sv *Service) convergeSoon(now time.Time) {
	sv.deferred++
	if sv.batchDelay() == 0 || sv.deferred >= sv.scopeSize()/20 {
		sv.changed[sv.id] = true
	} else if sv.deferred == 1 { // converge sets the timer again
		sv.timers.Stop(sv.timer)
		sv.timer = sv.timers.Schedule(now.Add(sv.batchDelay()), func() { sv.changed[sv.id] = true })
	}
}

// batchChanges applies convergeSoon to the changes that are made until its result is called.
func (sv *Service) batchChanges(now time.Time) (end func()) {
	due := sv.changed[sv.id]
	return func() {
		if !due && sv.changed[sv.id] {
			delete(sv.changed, sv.id)
			sv.convergeSoon(now)
		}
	}
}
