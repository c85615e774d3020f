package services

import (
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/offers/mesos"
)

// adoptSightings makes instances of a service's undecided sightings, as far as they are provably current. The catalog
// decides about those with volumes.
func (rec *recoverer) adoptSightings(now time.Time, sv *Service) {
	if rec.current == nil || sv.App == nil || sv.Active == nil {
		return
	}
	sv.volume.SettleDisputes(now)

	launchedSince := func(i *Instance) bool { return i.Staged.After(rec.current.Time) }
	for _, f := range rec.current.SightingsOf(sv.id, recovery.Undecided) {
		switch {
		case f.Resident():
			continue
		case f.Index == instance.NoIndex || sv.Active.IsResident() ||
			slices.ContainsFunc(sv.instancesAt(f.Index), launchedSince):
			rec.dismissSighting(now, f)
		default: // it is replaced later if its index has a better instance
			rec.adoptSighting(now, sv, f, f.Index, func(i *Instance) {
				sv.index(i)
				rec.storeInstance(i)
			})
		}
	}
	rec.adoptImages(sv)
}

// adoptSighting gives an index to a sighting. install adds the instance to the service.
func (rec *recoverer) adoptSighting(
	now time.Time, sv *Service, f *recovery.Sighting, index int, install func(*Instance),
) {
	i := new(*f.Instance)
	// A task does not tell its definition. Restarting it could run an older program on newer data.
	i.Version, i.Config = sv.Active.Version, sv.Active.VersionInfo.LastConfigChange
	i.Index, i.Spare, i.Members = index, !f.InUse, slices.Clone(f.Members)
	if i.Dormant {
		i.State = mesos.TaskState_TASK_KILLED.String()
	}
	indexes := map[int]bool{index: true}
	for _, other := range sv.sortedInstances() {
		if !other.Spare {
			indexes[other.Index], i.Spare = true, i.Spare && other.Index != index
		}
		if other.Resident() {
			continue // the catalog takes the index from it
		}
		isAbsent := other.Vacant() || (rec.driver.Unconfirmed(other.TaskIDs()[0]) && !rec.current.Running[other.Task])
		if other.ID() == i.ID() || (other.Index == index && isAbsent) {
			sv.deleteInstance(other)
			if !other.Dormant { // its task may be running after all, and is killed when its status arrives
				rec.track(other, other.LiveTasks())
			}
		}
	}
	rec.adoptLayer(sv, i)
	sv.forgetLeftBehind(i.TaskIDs()...)
	install(i)
	rec.pollTasks(now, i)
	if !i.Dormant {
		rec.expectResult(i)
	}
	if f.InUse && len(indexes) > sv.Active.Instances && sv.App.Version <= rec.current.Version {
		sv.resumeGlobalMode()
		sv.setCount(len(indexes)) // the service was scaled up, and no user has changed it since the recovery
	}
	if !f.Resident() { // the catalog has stored its verdict on any other
		f.Verdict = recovery.Decided
	}
	f.Adopted = true
	f.Unmatched = sv.Active.IsGlobal()
	rec.storeSighting(f)
}

// resumeGlobalMode gives a stopped global service its mode back. As replicas, its instances could leave the nodes whose
// data they have.
func (sv *Service) resumeGlobalMode() {
	stopped, before := sv.Active, sv.definitionBeforeStop()
	if stopped.IsGlobal() || stopped.Instances > 0 || !before.IsGlobal() {
		return
	}

	resumed := *stopped
	resumed.Replication = before.Replication
	resumed.UpgradeStrategy = before.UpgradeStrategy
	sv.Active = &resumed
	if sv.App == stopped {
		sv.App = sv.Active
	}
}

// dismissSighting stops considering a sighting. Its tasks are killed, and its volumes stay on their node.
func (rec *recoverer) dismissSighting(now time.Time, f *recovery.Sighting) {
	if f.Resident() {
		rec.storage.Dismiss(f)
		return
	}
	f.Verdict = recovery.Decided
	rec.storeSighting(f)
	rec.pollTasks(now, f.Instance)
}

// awaitTasks returns why a service without volumes must not start yet, or "". A node may still run its instances.
func (rec *recoverer) awaitTasks(sv *Service) string {
	r := rec.current
	if r == nil || sv.Active == nil || sv.Active.IsResident() {
		return ""
	}
	if !r.Discovered && sv.Active.Version <= r.Version && len(r.Awaited) > 0 {
		return "not all nodes have reported their instances since the recovery: see `muster cluster recovery`"
	}
	return ""
}

// refuseForRecovery reports whether an index must not start yet, and records why.
func (rec *recoverer) refuseForRecovery(now time.Time, sv *Service, index int, agent, host string) bool {
	why := rec.awaitTasks(sv)
	if why == "" && rec.mayHaveCompleted(sv, index) {
		why = fmt.Sprintf("instance %d may have completed before the recovery: see `muster cluster recovery`", index)
	}
	if next, held := rec.current.SuccessorOf(sv.id); why == "" && held {
		why = "it may have been replaced by " + next.Service + " before the recovery: see `muster cluster recovery`"
	}
	if why == "" && rec.hasImageConflict(sv, index) {
		why = fmt.Sprintf("instance %d may have run a newer image before the recovery: see `muster cluster recovery`", index)
	}
	if why == "" {
		why = rec.awaitNodes(now, sv, index)
	}
	return sv.refuse(now, agent, host, why)
}

// awaitNodes returns why an index must not get new volumes yet, or "". A node may have its data without a record.
func (rec *recoverer) awaitNodes(now time.Time, sv *Service, index int) string {
	if sv.Active == nil || !sv.Active.IsResident() || sv.Active.IsGlobal() || sv.volume.InstanceAt(index) != nil {
		return ""
	}
	names := rec.policy.AwaitedNodes()
	if len(names) == 0 {
		return ""
	}
	if rec.awaitTimer == nil {
		rec.awaitTimer = rec.timers.Schedule(now.Add(agents.PollInterval), func() {
			rec.awaitTimer = nil
			rec.reconsiderServices()
		})
	}
	return "new volumes wait for " + ListNames(names) + ", which may have data that the leader does not know of"
}

// refuseBesideConflict reports whether a global service must not create volumes on a node, because the node may already
// have its data. It records why.
func (rec *recoverer) refuseBesideConflict(now time.Time, sv *Service, n *placement.Node) bool {
	onNode := func(f *recovery.Sighting) bool { return f.Resident() && f.Host == n.Host }
	return rec.current != nil && sv.Active.IsResident() &&
		slices.ContainsFunc(rec.current.SightingsOf(sv.id, recovery.Undecided), onNode) &&
		sv.refuse(now, n.Agent, n.Host, "it has volumes of this service that may be current: see `muster cluster recovery`")
}

// A recovered state can lack the pool, label or approved attribute for which a global service was started on a node. An
// adopted task therefore keeps running until its node has matched once, or a user decides. It is never restarted there.

// holdUnmatched reports whether an instance stays on a node that does not match. It records the first match.
func (rec *recoverer) holdUnmatched(sv *Service, i *Instance, m agents.Member, matches bool) bool {
	f := rec.current.SightingOf(i.ID())
	if !f.RunsUnmatched(i) {
		return false
	}
	switch inPool := m.PoolMismatch(sv.Active) == ""; {
	case matches, f.InPool && !inPool: // a change of pools after the recovery is deliberate
		f.Unmatched = false
		rec.write(sightingKeys+f.ID(), f)
	case inPool && !f.InPool:
		f.InPool = true
		rec.write(sightingKeys+f.ID(), f)
	}
	return f.Unmatched
}

func (rec *recoverer) describeUnmatched(sv *Service) []recovery.Difference {
	held := slices.DeleteFunc(rec.current.SightingsOf(sv.id, recovery.Decided), func(f *recovery.Sighting) bool {
		_, admitted := rec.agentTable.ByID[f.Agent]
		return !admitted || !f.RunsUnmatched(sv.Instances[f.Task])
	})
	if len(held) == 0 || !sv.App.IsGlobal() {
		return nil
	}
	d := recovery.NewDifference(recovery.UnmatchedNode, sv.id,
		"%s runs on nodes that its pools or constraints exclude, and will not "+
			"restart there: %s", sv.id, hostsOf(held))
	d.Remedy = "repeat your later changes to pools, labels, node settings or constraints"
	d.Discard, d.OnDiscard = "stop these instances, and keep their volumes", func(time.Time) {
		for _, f := range held {
			f.Unmatched = false
			rec.storeSighting(f)
		}
	}
	return []recovery.Difference{d}
}
