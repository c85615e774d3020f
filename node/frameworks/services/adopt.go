package services

import (
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/recovery"
	"muster/offers/mesos"
)

// adoptSightings makes instances of a service's undecided sightings, as far as they are provably current.
func (rec *recoverer) adoptSightings(now time.Time, sv *Service) {
	if rec.current == nil || sv.App == nil || sv.Active == nil {
		return
	}
	for _, f := range rec.current.SightingsOf(sv.id, recovery.Unreported) {
		if !f.Displaced {
			continue
		}
		if i := rec.instance(f.ID()); i != nil && i.Spare && rec.current.VolumesMissing(i) {
			rec.dropMissing(i)
		}
	}
	for _, f := range rec.current.SightingsOf(sv.id, recovery.Undecided) {
		switch action, index := rec.current.Judge(sv.recoveryView(), f, rec.policy.IsConfined); action {
		case recovery.Adopt:
			rec.adoptSighting(now, sv, f, index)
		case recovery.Dismiss:
			rec.dismissSighting(now, f)
		}
	}
	rec.adoptImages(sv)
}

// recoveryView returns what package recovery may read of a service.
func (sv *Service) recoveryView() recovery.Service {
	return recovery.Service{Active: sv.Active, ByID: sv.instance, AtIndex: sv.instancesAt, ResidentAt: sv.residentAt}
}

// adoptSighting gives an index to a sighting. Volumes that had the index become orphans.
func (rec *recoverer) adoptSighting(now time.Time, sv *Service, f *recovery.Sighting, index int) {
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
		switch {
		case other.ID() == i.ID():
			i.Generation = max(i.Generation, other.Generation)
			sv.deleteInstance(other)
		case other.Index == index && (other.Resident() || other.Vacant() || rec.driver.Unconfirmed(other.TaskIDs()[0])):
			sv.deleteInstance(other)
			if h := rec.current.SightingOf(other.ID()); h != nil && h.Resident() && h.Verdict == recovery.Decided {
				h.Verdict, h.Index = recovery.Undecided, instance.NoIndex // the volumes may have been given to another index
				rec.storeSighting(h)
			}
		}
	}
	rec.adoptLayer(sv, i)
	sv.forgetLeftBehind(i.TaskIDs()...)
	sv.index(i)
	rec.storeInstance(i)
	rec.pollTasks(now, i)
	if !i.Dormant {
		rec.expectResult(i)
	}
	f.Verdict, f.Adopted, f.Unmatched = recovery.Decided, true, sv.Active.IsGlobal()
	rec.storeSighting(f)
	if f.InUse && len(indexes) > sv.Active.Instances && sv.App.Version <= rec.current.Version {
		sv.setCount(len(indexes)) // the service was scaled up, and no user has changed it since the recovery
	}
}

// dismissSighting stops considering a sighting. Its tasks are killed, and its volumes stay on their node.
func (rec *recoverer) dismissSighting(now time.Time, f *recovery.Sighting) {
	f.Verdict = recovery.Decided
	rec.storeSighting(f)
	rec.pollTasks(now, f.Instance)
}

// acceptVolumes records that a user has decided what happens to an instance's volumes.
func (rec *recoverer) acceptVolumes(now time.Time, i *Instance) {
	if f := rec.current.SightingOf(i.ID()); f != nil && f.Verdict != recovery.Unreported {
		f.InUse, i.Generation = true, max(i.Generation, f.Generation)
		rec.dismissSighting(now, f)
	}
}

// prepareAttach is called before a user's choice of volumes displaces those of an index.
func (rec *recoverer) prepareAttach(now time.Time, sv *Service, chosen *Instance, index int) {
	rec.acceptVolumes(now, chosen)
	switch holder := sv.residentAt(index); {
	case holder == nil:
	case rec.current.VolumesMissing(holder):
		rec.dropMissing(holder)
	default:
		rec.acceptVolumes(now, holder)
		if f := rec.current.SightingOf(holder.ID()); f != nil && f.Verdict == recovery.Unreported {
			f.Displaced = true
			rec.storeSighting(f)
		}
	}
}

// dropMissing frees the index of an instance whose volumes are missing.
func (rec *recoverer) dropMissing(i *Instance) {
	rec.services[i.Service].deleteInstance(i)
	rec.services[i.Service].keepIndex(i)
}

// recoveryHold returns why an index must not start, be copied or be backed up yet, or "".
func (rec *recoverer) recoveryHold(sv *Service, index int) string {
	if rec.current == nil || sv.Active == nil {
		return ""
	}
	var why string
	if sv.volume != nil {
		why = rec.doubtAboutCopy(sv, index)
	} else {
		why = rec.current.DoubtAbout(sv.recoveryView(), index)
	}
	if why != "" {
		return why + ": see `muster cluster recovery`"
	}
	return ""
}

// refuseForRecovery reports whether an index must not start yet, and records why.
func (rec *recoverer) refuseForRecovery(now time.Time, sv *Service, index int, agent, host string) bool {
	why := rec.recoveryHold(sv, index)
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
	if sv.Active == nil || !sv.Active.IsResident() || sv.Active.IsGlobal() || sv.residentAt(index) != nil {
		return ""
	}
	names := rec.policy.AwaitedNodes()
	if len(names) == 0 {
		return ""
	}
	if rec.awaitTimer == nil {
		rec.awaitTimer = rec.timers.Schedule(now.Add(agentPollInterval), func() {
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

// markLaunched records that an instance's volumes may get new writes, so that no sighting replaces them by itself.
func (rec *recoverer) markLaunched(i *Instance) {
	if f := rec.current.SightingOf(i.ID()); f != nil && !f.InUse {
		f.InUse = true
		rec.write(sightingKeys+f.ID(), f)
	}
}

// A recovered state can lack the pool, label or approved attribute for which a global service was started on a node. An
// adopted task therefore keeps running until its node has matched once, or a user decides. It is never restarted there.

// holdUnmatched reports whether an instance stays on a node that does not match. It records the first match.
func (rec *recoverer) holdUnmatched(sv *Service, i *Instance, m member, matches bool) bool {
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

func (rec *recoverer) describeUnmatched(sv *Service) []Difference {
	held := slices.DeleteFunc(rec.current.SightingsOf(sv.id, recovery.Decided), func(f *recovery.Sighting) bool {
		_, admitted := rec.agentTable.byID[f.Agent]
		return !admitted || !f.RunsUnmatched(sv.Instances[f.Task])
	})
	if len(held) == 0 || !sv.App.IsGlobal() {
		return nil
	}
	d := NewDifference(UnmatchedNode, sv.id, "%s runs on nodes that its pools or constraints exclude, and will not "+
		"restart there: %s", sv.id, hostsOf(held))
	d.Remedy = "repeat your later changes to pools, labels, node settings or constraints"
	d.Discard, d.discard = "stop these instances, and keep their volumes", func(time.Time) {
		for _, f := range held {
			f.Unmatched = false
			rec.storeSighting(f)
		}
	}
	return []Difference{d}
}
