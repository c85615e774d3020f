package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// A global service has one slot for each matching agent. Its instances never move: they are replaced in place, and the
// old task terminates before the new one starts.

// fullNodeWait is how long a deployment of a global service waits for a node that has no room for it. The instance
// still starts when the node has room.
const fullNodeWait = 15 * time.Second

// globalState is the result of the last reconciliation of a global service.
type globalState struct {
	settledFor *definition.App         // the active definition, if a deployment of it may finish
	waiting    map[string]*slot        // open slots by agent ID
	skipped    map[string][]string     // see skippedHosts, which adds the unresponsive nodes
	blocked    bool                    // an update waits for unavailable instances
	held       map[int]*definition.App // the earlier definitions that instances keep for now, by index
	unresolved map[string]string       // why a node lacks one of its NodeValues, by agent ID
	wave       waveProgress

	staleValues  map[string]bool // the agents whose NodeValues have changed
	outOfScope   int             // number of instances that were not visited
	slots        []*slot         // those that were visited, until narrowScope has read them
	agentChanges int             // state.agentChanges at the start
	basis        scopeBasis
	images       placement.ImageSupport
	predecessors map[string]*Instance // the result of that method
	unawaited    map[string]*Instance // like predecessors, for the volumes that nothing waits for
}

// instance returns the instance in a slot of a global service, or nil.
func (sl *slot) instance() *Instance {
	if len(sl.all) == 0 {
		return nil
	}
	return sl.all[0]
}

func (g *globalState) skip(host, reason string) {
	setKey(&g.skipped, reason, append(g.skipped[reason], host))
}

// constraintCache holds the compiled constraints of the active definition.
type constraintCache struct {
	app      *definition.App
	matches  func(*placement.Node) bool
	patterns placement.Patterns
}

func (sv *Service) constraints() *constraintCache {
	if c := &sv.constraintCache; c.app != sv.Active {
		*c = constraintCache{app: sv.Active, matches: placement.Matcher(sv.Active)}
		if len(sv.Active.Constraints) > 0 {
			c.patterns = placement.Patterns{}
		}
	}
	return &sv.constraintCache
}

// matches reports whether the constraints of the active definition allow a node.
func (sv *Service) matches(n *placement.Node) bool { return sv.constraints().matches(n) }

// convergeGlobal is the part of converge for a global service.
func (u updater) convergeGlobal() {
	u.agentTable.Refresh()
	g := u.enterScope()
	u.global = g
	g.agentChanges = u.agentChanges
	u.skippedAgents = u.agentTable.Unresponsive()
	nodes, instances := u.nodesInScope(), u.instancesInScope()
	g.outOfScope = len(u.Instances) - len(instances)
	g.images = u.imageSupport(u.Active)
	byAgent := u.assignAgents(instances)
	slots := make([]*slot, 0, len(nodes)) // the slots on active agents
	emptyInBacklog := len(u.scope.backlog.nodes) - u.scope.backlog.sums.instances
	count := g.outOfScope + emptyInBacklog + len(byAgent)
	for _, m := range nodes {
		i := byAgent[m.Agent]
		obstacle := launchObstacle(u.Active, g.images, m.Node)
		switch {
		case i == nil && !u.matches(m.Node):
		case m.State != agents.Active:
			g.skip(m.Host, string(m.State))
		case obstacle != "" && (i == nil || i.Dormant && !u.exited(i)):
			g.skip(m.Host, obstacle)
		case i == nil:
			slots, count = append(slots, &slot{index: instance.NoIndex, agent: m.Agent}), count+1
		case i.CutOff() && !i.Dormant:
			g.skip(m.Host, string(agents.Unreachable))
		case i.Evacuation == driver.DiskFailure && i.Phase() == instance.Active:
			g.skip(m.Host, "with a failed disk")
		case i.Evacuation != driver.NoEvacuation && i.Phase() == instance.Active: // a replacement could not start
			g.skip(m.Host, "in maintenance")
		default:
			slots = append(slots, &slot{index: i.Index, agent: m.Agent, all: []*Instance{i}})
		}
	}
	u.setCount(count)
	g.basis, g.predecessors, g.unawaited = u.currentBasis(), u.predecessors(), u.onMissingNodes(false)
	u.holdUnresolved(slots)
	switch {
	case u.rollout == nil:
		u.chooseGlobalCanaries(slots)
	case u.inRollout() && u.scope.agents != nil:
		u.followWavePlan()
	default:
		u.planRollout(byAgent, slots)
	}
	slots = u.compareNodeValues(slots)
	g.slots = slots
	if u.problem == "" {
		c := u.globalCensus(u.now, slots)
		u.addQueued(c)
		u.replace(c)
		u.openGlobalSlots(u.now, slots)
	}
	delete(u.changed, u.id) // everything that this function changed is already accounted for
	u.updateWaiting()
	u.explainWaitingNodes()
	if u.globalSettled(u.now, slots) {
		g.settledFor = u.Active
	}
}

// assignAgents keeps at most one instance on each matching agent, and retires all others. It returns the instances that
// stay, by agent ID.
func (u updater) assignAgents(instances []*Instance) map[string]*Instance {
	byAgent, indexes := make(map[string]*Instance, len(instances)), make(map[int]bool, len(instances))
	hasRival := func(i *Instance) bool { return len(u.placed.OnAgent[i.Agent])+len(u.placed.AtIndex[i.Index]) > 2 }
	if slices.ContainsFunc(instances, hasRival) {
		slices.SortStableFunc(instances, func(a, b *Instance) int { // the instance to keep comes first
			return cmp.Or(compareBool(a.Spare, b.Spare), compareBool(b.Resident(), a.Resident()),
				cmp.Compare(u.availability(b), u.availability(a)),
				cmp.Compare(u.volume.StatusOf(b).Generation, u.volume.StatusOf(a).Generation))
		})
	}
	for _, i := range instances {
		m, known := u.agentTable.ByID[i.Agent]
		eligible := known && u.matches(m.Node) && !u.cannotStartUpdate(i, m) ||
			!known && u.recoverer.current.RunsAdopted(i) // adoption precedes the agent's admission
		if known && u.recoverer.holdUnmatched(u.Service, i, m, eligible) {
			eligible = true
		}
		stays := eligible && byAgent[i.Agent] == nil && !indexes[i.Index]
		switch {
		case !stays || m.State == agents.Active || u.exited(i):
		case i.Spare:
			stays = false
		case m.State == agents.Deactivated:
			stays = !i.Dormant
		case m.State == agents.Draining:
			stays = !i.Dormant && u.runsReplicas(i.Agent)
			u.recheck = u.now.Add(agents.PollInterval)
		}
		if !known && i.Dormant && i.Resident() && !i.AgentMissing && !u.isLost(i) && u.protectsVolumes() {
			u.track(i, i.TaskIDs()) // finds out whether a drained node has been removed
		}
		switch {
		case stays:
			byAgent[i.Agent], indexes[i.Index] = i, true
			u.reuse(i)
		case i.Vacant():
			u.deleteInstance(i)
		case !i.Spare:
			u.retire(u.now, i)
		}
	}
	return byAgent
}

// cannotStartUpdate reports whether an instance has stopped for a definition that its node cannot start.
func (u updater) cannotStartUpdate(i *Instance, m agents.Member) bool {
	return i.Dormant && !i.Resident() && !u.upToDate(i) && launchObstacle(u.Active, u.global.images, m.Node) != ""
}

// launchMatcher is like placement.Matcher, but also requires the definition's devices and architecture.
func (u updater) launchMatcher(a *definition.App) func(*placement.Node) bool {
	matches := placement.Matcher(a)
	images := u.imageSupport(a)
	return func(n *placement.Node) bool { return matches(n) && launchObstacle(a, images, n) == "" }
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// runsReplicas reports whether an agent runs an instance of a replicated service. Global instances leave a draining
// node last, because the other instances may need them, for example to ship logs or to unmount volumes.
func (s *state) runsReplicas(agent string) bool {
	hasTask := func(i *Instance) bool { return !i.Dormant }
	for _, other := range s.services {
		if a := other.Active; a != nil && !a.IsGlobal() && slices.ContainsFunc(other.placed.OnAgent[agent], hasTask) {
			return true
		}
	}
	return false
}

// globalCensus is like takeCensus for the slots on active agents. It leaves out the tasks on nodes that do not respond.
func (sv *Service) globalCensus(now time.Time, slots []*slot) *census {
	c := &census{slots: slots, unvisited: sv.scope.backlog.sums}
	for _, sl := range slots {
		switch i := sl.instance(); {
		case i == nil || i.Dormant:
		case i.Phase() == instance.Stopping:
			c.stopping = append(c.stopping, i)
		case sv.agentTable.Responds(i.Agent):
			c.classify(now, sv, sl, i)
		}
		if sl.current != nil {
			c.current = append(c.current, sl.current)
		}
	}
	return c
}

func (sv *Service) openGlobalSlots(now time.Time, slots []*slot) {
	for _, sl := range slots {
		if slices.ContainsFunc(sv.placed.OnAgent[sl.agent], (*Instance).Retiring) ||
			sv.isSwitching(sl.index) || slices.ContainsFunc(sl.all, sv.exited) {
			continue
		}
		sl.canary = sv.canaryIndexes[sl.index]
		if len(sl.all) > 0 {
			sl.dormant = sl.all[0]
			if !sl.dormant.Dormant || sl.dormant.BackingOff(now, sv.definitionFor(sl.index)) {
				continue
			}
		}
		setKey(&sv.global.waiting, sl.agent, sl)
	}
}

// endWait closes the slot of a node, until the next reconciliation visits it.
func (sv *Service) endWait(agent string) {
	delete(sv.global.waiting, agent)
	sv.scope.add(agent)
}

// explainWaitingNodes records a refusal for each node that the service waits for, and for no other node.
func (u updater) explainWaitingNodes() {
	if u.refusals == nil {
		return
	}
	for agent := range u.scope.agents {
		u.explainNode(agent)
	}
	if u.scope.agents != nil && len(u.refusals) == len(u.global.waiting) {
		return
	}

	for agent := range u.refusals {
		if u.global.waiting[agent] == nil {
			delete(u.refusals, agent)
		}
	}
	for agent := range u.global.waiting {
		u.explainNode(agent)
	}
}

func (u updater) explainNode(agent string) {
	sl := u.global.waiting[agent]
	if sl == nil {
		delete(u.refusals, agent)
		return
	}

	u.explainResident(sl)
	if _, known := u.refusals[agent]; !known { // a node without any free resources sends no offer that could be refused
		u.refusals[agent] = placement.Refusal{
			Agent: agent, Host: u.agentTable.ByID[agent].Host, Time: u.now,
			Reason: placement.InsufficientCPUs, Text: "it has offered no free resources",
		}
	}
}

// A nodeProgress tells whether the deployment of a global service waits for a node.
type nodeProgress uint8

const (
	nodeUnfinished nodeProgress = iota
	nodeUpdated
	nodeLeftBehind
	nodeAwaitsRoom // the deployment waits for up to fullNodeWait
)

type progressCounts [nodeAwaitsRoom + 1]int

func (sv *Service) progressOf(sl *slot) nodeProgress {
	switch i := sl.instance(); {
	case sv.global.held[sl.index] != nil:
		return nodeLeftBehind
	case i != nil && sv.upToDate(i) && sv.stable(i), sv.exited(i):
		return nodeUpdated
	case sv.rolloutSkips(sl.agent), i != nil && sv.isStillBroken(i):
		return nodeLeftBehind
	case sv.global.waiting[sl.agent] == nil:
		return nodeUnfinished
	case sl.dormant != nil && sv.upToDate(sl.dormant) && !sl.dormant.AgentMissing: // the new version has failed
		return nodeUnfinished
	}
	return nodeAwaitsRoom
}

// globalSettled reports whether a deployment may finish. Nodes that are unreachable, out of service or full are left
// behind, provided that the definition runs somewhere.
func (sv *Service) globalSettled(now time.Time, slots []*slot) bool {
	counts := sv.scope.backlog.sums.progress
	counts[nodeUpdated] += sv.global.outOfScope - sv.scope.backlog.sums.instances
	for _, sl := range slots {
		counts[sv.progressOf(sl)]++
	}
	if counts[nodeUnfinished] > 0 || (counts[nodeAwaitsRoom] > 0 && sv.since.IsZero()) {
		return false
	}
	if deadline := sv.fullNodeDeadline(); counts[nodeAwaitsRoom] > 0 && now.Before(deadline) {
		sv.recheck = driver.Earliest(sv.recheck, deadline)
		return false
	}
	retiring := slices.ContainsFunc(inScope(sv.scope, sv.placed), (*Instance).Retiring)
	return !retiring && (counts[nodeUpdated] > 0 || sv.Active.Instances == 0)
}

// placeGlobal starts an instance on each offered node that lacks one.
func (p placer) placeGlobal() error {
	defer p.batchChanges(p.now)()
	requests := map[*definition.App]*placement.Request{}
	var unused []int
	if p.volume.ResolveHosts(p.now, func(agent string) bool { return p.global.waiting[agent] != nil }) {
		p.global.predecessors = p.predecessors()
	}
	for _, o := range p.batch.Offers() {
		sl := p.global.waiting[o.Node.Agent]
		if sl == nil || sl.dormant == nil && p.adoptVolumes(o) {
			continue
		}
		if i := sl.dormant; i != nil && i.Resident() {
			if p.batch.OfferWithReservation(i.ID(), i.Agent) == o || p.batch.OfferWithReservation(i.ID(), i.Agent) == nil {
				if err := p.relaunch(i); err != nil {
					return err
				}
			}
			if p.Instances[i.Task] != i {
				p.endWait(o.Node.Agent)
			}
			continue
		}
		if i := p.global.predecessors[o.Node.Host]; i != nil {
			p.holdReplacement(i, o)
			continue
		}
		if p.recoverer.refuseBesideConflict(p.now, p.Service, o.Node) {
			continue
		}
		a, err := p.forNode(p.definitionFor(sl.index), sl.agent, sl.dormant)
		if err != nil {
			p.scope.add(sl.agent)
			p.changed[p.id] = true // converge reports the error
			continue
		}
		if requests[a] == nil {
			requests[a] = &placement.Request{
				App: a, Images: p.imageSupport(a), Refusals: p.refusals, CheckVolume: p.policy.CheckVolume,
				Patterns: p.constraints().patterns,
			}
		}
		if !p.batch.Fits(requests[a], o) {
			continue
		}
		target := *sl
		if sl.index == instance.NoIndex {
			if unused == nil {
				unused = p.unusedIndexes(len(p.batch.Offers()))
			}
			target.index, unused = unused[0], unused[1:]
		}
		if err := p.launchOn(requests[a], o, &target); err != nil {
			return err
		}
		if slices.ContainsFunc(p.placed.AtIndex[target.index],
			func(i *Instance) bool { return i.Phase() == instance.Active }) {
			p.endWait(o.Node.Agent) // otherwise the launch was refused, as for the quota
		}
	}
	return nil
}

// adoptVolumes handles a machine that has registered under a new agent ID, and still has volumes of the service. It
// reports whether the offer holds any. It adopts all of them, so that assignAgents can choose the newest.
func (p placer) adoptVolumes(o *placement.Offer) (found bool) {
	for _, id := range o.Reservations() {
		if p.volume.ObserveOffered(id, o.Node.Agent) {
			p.endWait(o.Node.Agent)
			p.changed[p.id] = true
			p.driver.Revive()
			found = true
		}
	}
	return found
}
