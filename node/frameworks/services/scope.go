package services

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// scope limits the reconciliation of a global service to the nodes that have changed or are in an unusual state. A node
// with a ready, current instance affects no decision, except by being counted. The others are in the backlog.
type scope struct {
	// agents is nil for all of them. It is true for those that have changed since the last reconciliation.
	agents  map[string]bool
	backlog backlog
	slots   *slotScope // replaces agents for a replicated service

	basis         scopeBasis
	images        placement.ImageSupport // of the active definition; it is part of the basis
	global        *globalState           // the last result, which still applies to the nodes outside the scope
	canaryIndexes map[int]bool           // likewise
}

// scopeBasis holds the inputs that affect all nodes.
type scopeBasis struct {
	latest, active                                            *definition.App
	neverHealthy, hasQuota, quarantined, recovering, rejected bool

	wave, skipped int // of the rollout
	windowOpen    bool
}

func (sc *scope) add(agent string) {
	if sc.agents != nil {
		sc.agents[agent] = true
	}
}

func (u updater) currentBasis() scopeBasis {
	b := scopeBasis{
		latest: u.App, active: u.Active, neverHealthy: u.neverHealthy, hasQuota: u.policy.HasQuota(u.id),
		quarantined: u.problem != "", recovering: u.recoverer.current != nil, rejected: u.isRejected(),
	}
	if u.rollout != nil && u.App.UpdatesInWaves() {
		b.wave = u.rollout.Wave
		b.skipped = len(u.rollout.Skipped)
		b.windowOpen = u.App.UpgradeStrategy.Rollout.Window.Contains(u.now)
	}
	return b
}

// widenScope adds the nodes for which something has changed without an event.
func (u updater) widenScope() {
	sc := &u.scope
	if sc.slots != nil {
		u.widenSlotScope()
	}
	if sc.agents == nil {
		return
	}
	if sc.basis != u.currentBasis() || !sc.images.Equal(u.imageSupport(u.Active)) {
		*sc = scope{}
		return
	}
	if len(sc.backlog.nodes) == 0 {
		return
	}

	sc.backlog.timeouts.FireDue(u.now)
	unresponsive := u.agentTable.Unresponsive()
	for agent := range unresponsive {
		if !sc.backlog.unresponsive[agent] && sc.backlog.has(agent) {
			sc.add(agent)
		}
	}
	for agent := range sc.backlog.unresponsive {
		if !unresponsive[agent] {
			sc.add(agent)
		}
	}
	if u.volume.IsMoving() {
		for agent := range sc.backlog.nodes {
			sc.add(agent)
		}
	}
}

// enterScope returns the state that a reconciliation starts with: the last result, without the nodes in the scope.
func (u updater) enterScope() *globalState {
	sc := &u.scope
	if sc.agents != nil && u.inRollout() && !u.keepsWavePlan() {
		*sc = scope{}
	}
	g := &globalState{}
	if sc.agents == nil {
		return g
	}

	for agent := range sc.agents {
		sc.agents[agent] = false
		sc.backlog.remove(agent)
		delete(sc.global.waiting, agent)
		delete(sc.global.staleValues, agent)
	}
	if len(sc.backlog.nodes) > 0 {
		g.waiting = sc.global.waiting
		g.staleValues = sc.global.staleValues
	}
	if u.inRollout() {
		g.held = sc.global.held
		g.wave = sc.global.wave
		u.canaryIndexes = sc.canaryIndexes
	}
	return g
}

// touch records that an instance or layer has entered or left a location, or has changed there.
func (sv *Service) touch(at instance.Location) {
	sv.usage.invalidate(at.Index)
	sv.occupancies[sv.id].invalidate(at.Index)
	sv.scope.slots.add(at.Index)
	sv.scope.add(at.Agent)
	for _, other := range sv.placed.AtIndex[at.Index] {
		sv.scope.add(other.Agent)
	}
}

// inScope returns the items on the agents in a scope, in no particular order.
func inScope[T comparable](sc scope, l instance.Locations[T]) []T {
	if sc.slots != nil {
		return atIndexes(sc.slots.indexes, l)
	}
	if sc.agents == nil {
		return slices.AppendSeq(make([]T, 0, len(l.Of)), maps.Keys(l.Of))
	}
	items := make([]T, 0, min(len(sc.agents), len(l.Of)))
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
	nodes = make([]agents.Member, 0, len(u.scope.agents))
	for agent := range u.scope.agents {
		if m, known := u.agentTable.ByID[agent]; known {
			nodes = append(nodes, m)
		}
	}
	slices.SortFunc(nodes, func(a, b agents.Member) int { return strings.Compare(a.Agent, b.Agent) })
	return nodes
}

// narrowScope drops the nodes that need no attention after a reconciliation, or can wait in the backlog. Canaries and
// recoveries compare all nodes.
func (u updater) narrowScope() {
	if u.stage() == stageReplicated {
		u.narrowSlotScope()
		return
	}
	g, sc := u.global, &u.scope
	if g == nil || u.App == nil || u.problem != "" || (u.inCanary() && !u.inRollout()) || u.recoverer.current != nil {
		*sc = scope{}
		return
	}
	if g.agentChanges != u.agentChanges { // a later step has read the agents again, as each pull does
		*sc = scope{}
		u.changed[u.id] = true
		return
	}

	next := map[string]bool{}
	for agent := range sc.agents {
		if sc.backlog.has(agent) { // it has changed during the reconciliation, which did not visit it
			next[agent] = true
		}
	}
	if !u.volume.IsMoving() {
		for _, sl := range g.slots {
			u.addToBacklog(sl)
		}
	}
	g.slots = nil

	keep := func(agent string) {
		if !sc.backlog.has(agent) {
			next[agent] = false
		}
	}
	for _, m := range u.nodesInScope() {
		if len(u.placed.OnAgent[m.Agent]) == 0 && !sc.backlog.has(m.Agent) && u.matches(m.Node) {
			keep(m.Agent)
		}
	}
	for _, i := range inScope(*sc, u.placed) {
		if u.agentTable.ByID[i.Agent].State != agents.Active || u.needsAttention(i) {
			keep(i.Agent)
		}
	}
	for _, l := range inScope(*sc, u.placedLayers) {
		if !u.usesLayer(l) {
			keep(l.Agent)
		}
	}
	*sc = scope{
		agents: next, backlog: sc.backlog, basis: g.basis, images: g.images, global: g, canaryIndexes: u.canaryIndexes,
	}
	if !sc.backlog.timeouts.Next().IsZero() { // enterScope may have discarded some after proveInstances relied on them
		u.armTimer()
	}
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

	// maxSharedDelay limits how much replicated services with large scopes delay each other; see batchDelay.
	maxSharedDelay = time.Second
)

func (sv *Service) scopeSize() int {
	if sv.scope.slots != nil {
		return len(sv.scope.slots.indexes)
	}
	if sv.scope.agents == nil {
		return len(sv.Instances)
	}
	return max(len(sv.scope.agents), len(sv.scope.backlog.nodes))
}

// batchDelay returns how long a deferred reconciliation may wait. Replicated services add up their scopes, so that many
// concurrent updates together take no larger share of the time than one.
func (sv *Service) batchDelay() time.Duration {
	size := sv.scopeSize()
	if size < largeService {
		return 0
	}
	delay := time.Duration(size) * delayPerInstance
	if sv.scope.slots != nil {
		delay = max(delay, min(time.Duration(sv.allBatchedSlots)*delayPerInstance, maxSharedDelay))
	}
	return delay
}

// recordBatchedSlots must be called after narrowScope.
func (sv *Service) recordBatchedSlots() {
	sv.allBatchedSlots -= sv.batchedSlots
	sv.batchedSlots = 0
	if sv.scope.slots != nil && sv.scopeSize() >= largeService {
		sv.batchedSlots = sv.scopeSize()
	}
	sv.allBatchedSlots += sv.batchedSlots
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
