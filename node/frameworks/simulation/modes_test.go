package simulation

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/offers/registry"
)

// This file holds the moves and invariants for global services, canaries, rebalancing and autoscaling.

var appModes = option{
	`"mode":"global"`, `"mode":"global"`, `"mode":"global","constraints":[["rack","IS","r0"]]`,
	`"mode":"global","upgradeStrategy":{"canary":1}`,
	`"upgradeStrategy":{"canary":1}`, `"upgradeStrategy":{"canary":2,"autoPromote":true}`,
	`"upgradeStrategy":{"canary":1,"minimumHealthCapacity":0.5,"maximumOverCapacity":0}`,
	`"autoscale":{"min":1,"max":4,"cpu":0.5,"mem":0.8,"scaleDownDelaySeconds":10}`,
	`"autoscale":{"min":2,"max":3,"cpu":0.5,"demand":true},"upgradeStrategy":{"canary":1}`,
}

var modeMoves = []move{
	template(3, "promote $service"),
	template(2, "wait 6s; restart $service; wait $short; crash $service $n; wait $short; promote $service"),
	template(2, "wait 6s; restart $service; wait $short; scale $service $count"),
	template(2, "rebalance $service"),
	template(2, "drain $node; scale $service 5; wait 15s; reactivate n0; reactivate n1; reactivate n2; "+
		"wait 3s; rebalance $service"),
	template(3, "wait 30s; load $service $load; wait 12s; load $service $load"),
}

func (w *world) promote(st step) {
	w.request(func(s *services.Scheduler, now time.Time) error {
		_, err := s.Promote(now, st.args[0], true)
		if err == nil {
			w.serviceModels[st.args[0]].promoted = s.App(st.args[0]).Version
			for _, a := range w.byOwner[st.args[0]] { // a forced wave does not wait for the nodes that are down
				a.updated = a.updated && !s.App(st.args[0]).UpdatesInWaves()
			}
		}
		return err
	})
}

func (w *world) rebalance(st step) {
	w.request(func(s *services.Scheduler, now time.Time) error { return s.Rebalance(now, st.args[0]) })
}

// reportLoad tells the autoscaler that each process of a service uses the given fraction of its CPUs.
func (w *world) reportLoad(st step) {
	w.request(func(s *services.Scheduler, now time.Time) error {
		id, usage := st.args[0], map[string]services.Usage{}
		s.Tick(now)
		w.recordDefinitions()
		before, versions := s.App(id), len(s.Versions(id))
		if before == nil {
			return definition.ErrUnknown
		}
		load := must(strconv.ParseFloat(st.args[1], 64))
		for _, p := range w.processesOf(id) {
			usage[p.id] = services.Usage{CPUs: before.CPUs * load, Demand: &services.ReportedDemand{Instances: 4 * load}}
		}
		s.Autoscale(now, usage)
		switch a := s.App(id); {
		case a == nil:
		case len(s.Versions(id)) != versions || a.Version != before.Version:
			w.fail("autoscale", "scaling %s has created a version", id)
		case a.Autoscale != nil && a.Autoscale.Clamp(a.Instances) != a.Instances:
			w.fail("autoscale", "%s has %d instances, outside of its limits", id, a.Instances)
		}
		return nil
	})
}

// live reports whether the scheduler has no reason to believe that an attempt has terminated or is lost.
func (a *attempt) live() bool {
	return !a.wasLost && !slices.ContainsFunc(a.reports, func(r report) bool { return r.state.Terminal() })
}

func (w *world) definitionOf(a *attempt) *definition.App {
	return w.serviceModels[a.owner].versions[a.version()]
}

func (w *world) hasVolumes(a *attempt) bool {
	return w.serviceModels[a.owner] != nil && w.definitionOf(a) != nil && w.definitionOf(a).IsResident()
}

func (w *world) isGlobal(a *attempt) bool {
	return w.definitionOf(a) != nil && w.definitionOf(a).IsGlobal()
}

// checkGlobalLaunch checks that a global service starts a task only where it has none.
func (w *world) checkGlobalLaunch(next *attempt) {
	for _, a := range w.byOwner[next.owner] {
		if w.isGlobal(next) && w.isGlobal(a) && a.agent == next.agent && a.live() && !a.killAllowed {
			w.fail("global", "%s starts on the node of %s", next.id, a.id)
		}
	}
}

// checkGlobalKill checks that an update of a global service does not take down too many nodes at a time.
func (w *world) checkGlobalKill(victim *attempt) {
	m, agent := w.serviceModels[victim.owner], w.registry.Agent(victim.agent)
	allowed, nodes := 1, len(w.nodes)
	if registered := slices.DeleteFunc(slices.Clone(w.registry.Agents()), func(a *registry.Agent) bool {
		return a.GetStatus() == registry.Agent_UNREACHABLE || a.GetStatus() == registry.Agent_GONE
	}); len(registered) > nodes {
		nodes = len(registered) // a replaced machine counts until its loss is noticed
	}
	for _, a := range m.inForce {
		if a == nil || !a.IsGlobal() || !w.isGlobal(victim) || !placement.Matcher(a)(placement.NodeOf(agent.GetInfo())) {
			return
		}
		if a.UpdatesInWaves() && m.promoted >= a.VersionInfo.LastConfigChange { // see promote
			return
		}
		allowed = max(allowed, nodes-int(float64(nodes)*a.UpgradeStrategy.MinimumHealthCapacity))
	}
	if agent.GetDrainInfo() != nil || agent.GetStatus() == registry.Agent_GONE {
		return
	}
	victim.updated = true
	down := 1
	attempts := w.byOwner[victim.owner]
	for n, a := range attempts {
		// A wiped instance is replaced without waiting for its terminal status.
		replaced := a.killAllowed && slices.ContainsFunc(attempts[n+1:], func(next *attempt) bool {
			return next.agent == a.agent && next.process.ready()
		})
		// The scheduler can read that a node is lost before it gets the status of the node's task.
		status := w.registry.Agent(a.agent).GetStatus()
		if status == registry.Agent_UNREACHABLE || status == registry.Agent_GONE || w.mayBeSkipped(a, attempts[:n]) {
			continue
		}
		if a != victim && a.updated && a.live() && !replaced && (a.process == nil || !a.process.node.leaving()) {
			down++
		}
	}
	if down > allowed {
		w.fail("global", "killing %s stops %s on %d nodes at once; the limit is %d", victim.id, victim.owner, down, allowed)
	}
}

// awaitsPromotion reports whether a service's latest definition may run only on its canaries.
func (w *world) awaitsPromotion(id string) bool {
	a := w.scheduler().App(id)
	if a == nil || a.UpgradeStrategy.AutoPromote || w.serviceModels[id].promoted >= a.VersionInfo.LastConfigChange {
		return false
	}
	return slices.ContainsFunc(w.scheduler().Deployments(), func(d services.Deployment) bool {
		return slices.ContainsFunc(d.Steps[d.Current].Actions, func(x services.Action) bool { return x.App == id && x.Canary })
	})
}

func (w *world) isCanary(a *attempt) bool {
	st, _, _ := w.scheduler().Service(w.wallClock(), a.owner)
	return st.CanaryStatus != nil && w.runsConfiguration(a, st.App)
}

// checkCanaryLaunch checks that an update starts no more than its canaries before it is promoted.
func (w *world) checkCanaryLaunch(next *attempt) {
	def := w.scheduler().App(next.owner)
	if !w.awaitsPromotion(next.owner) || def.UpdatesInWaves() || !w.runsConfiguration(next, def) {
		return
	}
	indexes := map[string]bool{next.index(): true}
	for _, a := range w.byOwner[next.owner] {
		if a.live() && !a.killed && w.runsConfiguration(a, def) {
			indexes[a.index()] = true
		}
	}
	if len(indexes) > def.UpgradeStrategy.Canary {
		w.fail("canary", "%s is instance %d of an update that has not been promoted", next.id, len(indexes))
	}
}

// promoteAll promotes every update whose canaries are ready. An update that never gets there fails to converge.
func (w *world) promoteAll() {
	for _, id := range w.serviceIDs {
		if st, _, _ := w.scheduler().Service(w.wallClock(), id); st.CanaryStatus != nil && st.CanaryStatus.Promotable {
			w.promote(step{args: []string{id}})
		} else if st.CanaryStatus != nil && st.CanaryStatus.Rollout != nil {
			w.unblockRollout(id, st.CanaryStatus.Rollout.State)
		}
	}
}

// compareNodes checks that a global service runs once on each matching node.
func (w *world) compareNodes(a *definition.App, processes []*process) string {
	for _, n := range w.nodes {
		have, want := 0, 0
		for _, p := range processes {
			if p.node == n {
				have++
			}
		}
		if placement.Matcher(a)(placement.NodeOf(w.registry.Agent(n.id).GetInfo())) {
			want = 1
		}
		if have != want {
			return fmt.Sprintf("is global, but has %d processes on %s", have, n.name)
		}
	}
	return ""
}

// checkRebalance checks that rebalancing evens out the services that can run anywhere. It runs only in histories that
// use rebalancing, to keep the others fast.
func (w *world) checkRebalance() {
	if !slices.ContainsFunc(w.scenario.steps, func(s step) bool { return s.op == "rebalance" }) {
		return
	}
	w.advance(6 * time.Minute) // the offers of a lost DECLINE stay unavailable until they expire
	for _, id := range w.serviceIDs {
		st, _, exists := w.scheduler().Service(w.wallClock(), id)
		if !exists || w.mayBeStuck(id) || st.Deployment != "" || st.App.IsGlobal() || st.App.IsResident() ||
			len(st.App.Constraints) > 0 || st.App.CPUs > 1 {
			continue
		}
		w.rebalance(step{args: []string{id}})
		w.await("rebalance", func() string {
			if st, _, _ := w.scheduler().Service(w.wallClock(), id); st.Rebalancing {
				return id + " is still being rebalanced"
			}
			return w.compareInstances(id)
		})
		counts := make([]int, len(w.nodes))
		for _, p := range w.processesOf(id) {
			counts[slices.Index(w.nodes, p.node)]++
		}
		if slices.Max(counts)-slices.Min(counts) > 1 {
			w.fail("rebalance", "%s has %v instances on the nodes", id, counts)
		}
	}
}
