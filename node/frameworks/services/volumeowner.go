package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/offers/tenant"
)

// This file is what package storage sees of the scheduler and of a service. storage/service.go documents the methods.

// catalogHost implements storage.Scheduler.
type catalogHost struct{ *Scheduler }

func (h catalogHost) Settle(now time.Time) { h.settle(now) }

func (h catalogHost) StoreSighting(f *recovery.Sighting) {
	h.recoverer.storeSighting(f)
	h.pollTasks(h.lastSettled, f.Instance)
}

func (h catalogHost) MissingImage(id string, n *placement.Node) (obstacle, remedy string) {
	return h.images.missingImage(id, n)
}

func (h catalogHost) CountOrphans(machines []placement.Machine) { h.quotas.countOrphans(machines) }

func (h catalogHost) ReplaceHost(group, volume, from, to string) {
	h.replaceGroupVolumeHost(groupVolumeCopy{Group: group, Volume: volume, Host: from}, to)
}

// volumeOwner implements storage.Service.
type volumeOwner struct {
	*Service
	*parts
}

func (o volumeOwner) Latest() *definition.App                { return o.App }
func (o volumeOwner) InEffect() *definition.App              { return o.Active }
func (o volumeOwner) OfInstance(i *Instance) *definition.App { return o.definitionOf(i) }
func (o volumeOwner) IsQuarantined() bool                    { return o.problem != "" }

// ForMove considers that a rollout may already have enlarged the instance's volumes.
func (o volumeOwner) ForMove(index int) *definition.App {
	if i := o.volume.InstanceAt(index); i != nil && o.inRollout() {
		return o.definitionOf(i)
	}
	return o.Active
}

func (o volumeOwner) WasGlobal() bool {
	a := o.definitionBeforeStop()
	return a != nil && a.IsGlobal()
}

func (o volumeOwner) AllInstances() []*Instance         { return o.sortedInstances() }
func (o volumeOwner) InstancesAt(index int) []*Instance { return o.instancesAt(index) }
func (o volumeOwner) InstancesOn(agent string) []*Instance {
	return slices.Clone(o.placed.OnAgent[agent])
}
func (o volumeOwner) UnusedIndex() int { return o.unusedIndexes(1)[0] }

func (o volumeOwner) Add(i *Instance)                            { o.index(i) }
func (o volumeOwner) Store(i *Instance)                          { o.storeInstance(i) }
func (o volumeOwner) Remove(i *Instance)                         { o.deleteInstance(i) }
func (o volumeOwner) KeepIndex(removed *Instance, neverRan bool) { o.keepIndex(removed, neverRan) }

func (o volumeOwner) Inherit(next, previous *Instance, index int) {
	if previous != nil && !o.isLost(previous) {
		next.Cost = previous.Cost
	}
	if previous != nil && o.rollout != nil { // only its wave changes a node's version
		next.Version = previous.Version
		next.Config = previous.Config
		next.NodeValues = previous.NodeValues
	}
	next.KillPending = false
	next.Failing = false
	next.AgentMissing = false
	o.forgetLeftBehind(next.TaskIDs()...)

	// An index that was scaled away stays so, and one that has exited does not start again.
	next.Spare = true
	for _, other := range o.instancesAt(index) {
		next.Spare = next.Spare && other.Spare
		next.Exit = other.Exit
		if other.Vacant() {
			o.deleteInstance(other)
		}
	}
}

func (o volumeOwner) Retire(now time.Time, i *Instance, index int) {
	i.Index = index
	o.retire(now, i)
}

func (o volumeOwner) Adopt(now time.Time, f *recovery.Sighting, index int, install func(*Instance)) {
	o.recoverer.adoptSighting(now, o.Service, f, index, install)
}

func (o volumeOwner) ObstacleToStop(now time.Time, i *Instance, agent, host string) string {
	if !o.ready(i) && !o.isBehind(i) {
		return "" // stopping it makes the service no less available
	}
	if why := o.PullImages(agent, host); why != "" {
		return why
	}
	return o.newBudget(o.takeCensus(now)).obstacle(i, switching)
}

func (o volumeOwner) Kill(now time.Time, i *Instance) { o.kill(now, i) }
func (o volumeOwner) Suspend(i *Instance)             { o.suspend(i) }

// LeaveBehind also takes the task out of the network map, because clients can reach it before its node returns.
func (o volumeOwner) LeaveBehind(now time.Time, i *Instance) {
	if !i.Dormant {
		o.leftBehind = append(o.leftBehind, i.LiveTasks()...)
		o.store()
	}
	o.kill(now, i)
	if i.Resident() {
		o.suspend(i)
		return
	}
	o.deleteInstance(i)
	o.keepIndex(i, false)
	o.track(i, i.TaskIDs())
}

func (o volumeOwner) ResetBackoff(agent, replacedCopy string) {
	o.Delay = 0
	o.BackoffUntil = time.Time{}
	if f := o.LastFailure; f != nil && placement.InstanceOfTask(f.Task) == replacedCopy {
		o.LastFailure = nil
	}
	delete(o.nodeFailures, agent)
	o.store()
}

func (o volumeOwner) RequestFor(index int) *placement.Request {
	a := o.ForMove(index)
	r := &placement.Request{App: a, Images: o.imageSupport(a), Nodes: o.agents}
	for _, i := range slices.AppendSeq(o.volume.IncomingInstances(), maps.Values(o.Instances)) {
		if i.Resident() && i.Index != index {
			o.addResident(r, i)
		}
	}
	return r
}

func (o volumeOwner) ImageSupport(a *definition.App) placement.ImageSupport { return o.imageSupport(a) }

func (o volumeOwner) PullImages(agent, host string) string {
	// In a rollout, an instance restarts with the image that it already has.
	if o.inRollout() || o.images.hasImages(o.Service, agent, host) {
		return ""
	}
	return cmp.Or(o.describePulls(), "pulling the image of "+o.id+" on "+host)
}

func (o volumeOwner) ReplicaSet() (ids []string) {
	for _, sv := range o.replicaSet() {
		ids = append(ids, sv.id)
	}
	return ids
}

// BlocksMove allows restores during a rollout, which can take days. Other updates with canaries allow only the restore
// of a lost instance that ran the stable version.
func (o volumeOwner) BlocksMove(index int) bool {
	i := o.volume.InstanceAt(index)
	return o.inCanary() && !o.inRollout() && (!o.isLost(i) || o.isCanary(i))
}

func (o volumeOwner) QuotaAccount() tenant.Account { return quotaAccount(o.id) }
func (o volumeOwner) ChargeQuota(index int) error {
	return o.quotas.chargeQuota(o.Service, o.Active, index)
}

func (o volumeOwner) HostsOf(volume string) (all []string) {
	for _, dir := range slices.Sorted(maps.Keys(o.groupVolumeHosts)) {
		if o.groupVolumeOn("", dir).Volume == volume {
			all = append(all, o.groupVolumeHosts[dir]...)
		}
	}
	return all
}

func (o volumeOwner) MarkChanged() { o.changed[o.id] = true }

func (o volumeOwner) RetryLaunches() {
	o.changed[o.id] = true
	delete(o.starting, o.id) // discards the refusals, and revives the offers
}

func (o volumeOwner) InvalidateUsage(index int) { o.usage.invalidate(index) }

func (o volumeOwner) UpdateNeeds() {
	o.policy.Ledger.Set(quotaAccount(o.id), o.countUsage())
	o.updateDemand()
}

func (sv *Service) forgetLeftBehind(tasks ...string) {
	for _, task := range tasks {
		if at := slices.Index(sv.leftBehind, task); at >= 0 {
			sv.leftBehind = slices.Delete(sv.leftBehind, at, at+1)
			sv.store()
		}
	}
}
