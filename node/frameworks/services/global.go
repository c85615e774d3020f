package services

import (
	"cmp"
	"maps"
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
	outOfScope   int             // number of ready, current instances that were not visited
	basis        scopeBasis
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

// convergeGlobal is the part of converge for a global service.
func (u updater) convergeGlobal() {
	u.agentTable.Refresh()
	u.skippedAgents = u.agentTable.Unresponsive()
	g := &globalState{waiting: map[string]*slot{}, skipped: map[string][]string{}}
	u.global, g.held, g.unresolved = g, map[int]*definition.App{}, map[string]string{}
	nodes, instances := u.nodesInScope(), u.instancesInScope()
	g.outOfScope = len(u.Instances) - len(instances)
	byAgent := u.assignAgents(instances)
	matches := placement.Matcher(u.Active)
	obstacleOn := u.launchObstacle(u.Active)
	var slots []*slot // the slots on active agents
	count := g.outOfScope + len(byAgent)
	for _, m := range nodes {
		i := byAgent[m.Agent]
		obstacle := obstacleOn(m.Node)
		switch {
		case i == nil && !matches(m.Node):
		case m.State != agents.Active:
			g.skipped[string(m.State)] = append(g.skipped[string(m.State)], m.Host)
		case obstacle != "" && (i == nil || i.Dormant && !u.exited(i)):
			g.skipped[obstacle] = append(g.skipped[obstacle], m.Host)
		case i == nil:
			slots, count = append(slots, &slot{index: instance.NoIndex, agent: m.Agent}), count+1
		case i.CutOff() && !i.Dormant:
			g.skipped[string(agents.Unreachable)] = append(g.skipped[string(agents.Unreachable)], m.Host)
		case i.Evacuation == driver.DiskFailure && i.Phase() == instance.Active:
			g.skipped["with a failed disk"] = append(g.skipped["with a failed disk"], m.Host)
		case i.Evacuation != driver.NoEvacuation && i.Phase() == instance.Active: // a replacement could not start
			g.skipped["in maintenance"] = append(g.skipped["in maintenance"], m.Host)
		default:
			slots = append(slots, &slot{index: i.Index, agent: m.Agent, all: []*Instance{i}})
		}
	}
	u.setCount(count)
	g.basis, g.predecessors, g.unawaited = u.currentBasis(), u.predecessors(), u.onMissingNodes(false)
	u.holdUnresolved(slots)
	if u.rollout != nil {
		u.planRollout(byAgent, slots)
	} else {
		u.chooseGlobalCanaries(slots)
	}
	slots = u.compareNodeValues(slots)
	if u.problem == "" {
		u.replace(u.globalCensus(u.now, slots))
		u.openGlobalSlots(u.now, slots)
	}
	delete(u.changed, u.id) // everything that this function changed is already accounted for
	u.updateWaiting()
	u.explainFullNodes()
	if u.globalSettled(u.now, slots) {
		g.settledFor = u.Active
	}
}

// assignAgents keeps at most one instance on each matching agent, and retires all others. It returns the instances that
// stay, by agent ID.
func (u updater) assignAgents(instances []*Instance) map[string]*Instance {
	matches := placement.Matcher(u.Active)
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
		eligible := known && matches(m.Node) && !u.cannotStartUpdate(i, m) ||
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
	return i.Dormant && !i.Resident() && !u.upToDate(i) && u.launchObstacle(u.Active)(m.Node) != ""
}

// launchMatcher is like placement.Matcher, but also requires the definition's devices and architecture.
func (u updater) launchMatcher(a *definition.App) func(*placement.Node) bool {
	matches := placement.Matcher(a)
	obstacleOn := u.launchObstacle(a)
	return func(n *placement.Node) bool { return matches(n) && obstacleOn(n) == "" }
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
	c := &census{slots: slots}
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
		sv.open, sv.global.waiting[sl.agent] = append(sv.open, sl), sl
	}
}

// explainFullNodes records a refusal for each node that the service waits for, and for no other node. A node without
// any free resources sends no offer that could be refused.
func (u updater) explainFullNodes() {
	if u.refusals == nil {
		return
	}
	maps.DeleteFunc(u.refusals, func(agent string, _ placement.Refusal) bool {
		return u.global.waiting[agent] == nil
	})
	for agent := range u.global.waiting {
		if _, known := u.refusals[agent]; !known {
			u.refusals[agent] = placement.Refusal{
				Agent: agent, Host: u.agentTable.ByID[agent].Host, Time: u.now,
				Reason: placement.InsufficientCPUs, Text: "it has offered no free resources",
			}
		}
	}
}

// globalSettled reports whether a deployment may finish. Nodes that are unreachable, out of service or full are left
// behind, provided that the definition runs somewhere.
func (sv *Service) globalSettled(now time.Time, slots []*slot) bool {
	updated, deadline := sv.global.outOfScope, sv.since.Add(fullNodeWait)
	for _, sl := range slots {
		switch {
		case sv.global.held[sl.index] != nil:
		case len(sl.all) > 0 && sv.upToDate(sl.all[0]) && sv.stable(sl.all[0]), slices.ContainsFunc(sl.all, sv.exited):
			updated++
		case sv.rolloutSkips(sl.agent), slices.ContainsFunc(sl.all, sv.isStillBroken):
		case sv.global.waiting[sl.agent] == nil || sv.since.IsZero():
			return false
		case sl.dormant != nil && sv.upToDate(sl.dormant) && !sl.dormant.AgentMissing: // the new version has failed
			return false
		case now.Before(deadline):
			sv.recheck = driver.Earliest(sv.recheck, deadline)
			return false
		}
	}
	retiring := slices.ContainsFunc(inScope(sv.scope, sv.placed), (*Instance).Retiring)
	return !retiring && (updated > 0 || sv.Active.Instances == 0)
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
				delete(p.global.waiting, o.Node.Agent)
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
			p.changed[p.id] = true // converge reports the error
			continue
		}
		if requests[a] == nil {
			requests[a] = &placement.Request{
				App: a, Images: p.imageSupport(a), Refusals: p.refusals, CheckVolume: p.policy.CheckVolume,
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
			delete(p.global.waiting, o.Node.Agent) // otherwise the launch was refused, as for the quota
		}
	}
	return nil
}

// adoptVolumes handles a machine that has registered under a new agent ID, and still has volumes of the service. It
// reports whether the offer holds any. It adopts all of them, so that assignAgents can choose the newest.
func (p placer) adoptVolumes(o *placement.Offer) (found bool) {
	for _, id := range o.Reservations() {
		if p.volume.ObserveOffered(id, o.Node.Agent) {
			delete(p.global.waiting, o.Node.Agent)
			p.changed[p.id] = true
			p.driver.Revive()
			found = true
		}
	}
	return found
}
