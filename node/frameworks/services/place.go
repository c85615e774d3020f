package services

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/imagepin"
	"muster/offers/layerid"
	"muster/offers/mesos"
	"muster/offers/registry/gate"
)

// Limits on how many refusals are recorded for one batch of offers.
const (
	maxRefusals           = 10_000
	minRefusalsPerService = 10
)

// place starts tasks on offers, the longest-waiting service first, and declines the remaining offers.
func (s *Scheduler) place(now time.Time, offers []*mesos.Offer) {
	b := placement.NewBatch(now, offers, s.driver.Rand())
	b.ExcludeOutdated(s.policy)
	b.AvoidNodePorts(s.policy)
	s.evictGoneAgents()
	for _, o := range b.Offers() {
		s.agents[o.Node.Agent] = o.Node
	}
	s.placeStandbys(now, b)
	waiting := slices.SortedFunc(maps.Values(s.starting), func(a, b *Service) int {
		// Global services come first, because they cannot use any other node.
		// Services with moves may need the resources that placeStandbys has just unreserved.
		return cmp.Or(
			compareBool(a.global == nil, b.global == nil), cmp.Compare(len(b.moves), len(a.moves)),
			a.since.Compare(b.since), cmp.Compare(a.id, b.id),
		)
	})
	for _, sv := range waiting {
		if err := s.placeService(now, sv, b, max(minRefusalsPerService, maxRefusals/len(waiting))); err != nil {
			s.quarantine(sv, err)
			s.changed[sv.id] = true
		}
	}
	s.placeMoves(now, b)
	s.releaseReservations(now, b)
	s.driver.Call(b.Calls()...)
}

// placeService starts as many of a service's tasks as the offers allow. An error means that no task can be built from
// its definition.
func (s *Scheduler) placeService(now time.Time, sv *Service, b *placement.Batch, maxRefusals int) error {
	defer s.quarantineOnPanic(sv)
	if sv.global != nil {
		return s.placeGlobal(now, sv, b)
	}
	var empty, occupied, cutOff, canaries []*slot
	for _, sl := range sv.open {
		if moved, err := s.placeMoved(now, sv, sl, b); err != nil {
			return err
		} else if moved {
			continue
		}
		switch {
		case sl.dormant != nil && sl.dormant.resident():
			if err := s.relaunch(now, sv, sl.dormant, b); err != nil {
				return err
			}
		case sl.canary:
			canaries = append(canaries, sl)
		case sl.alive == 0 && sl.cutOff():
			cutOff = append(cutOff, sl)
		case sl.alive == 0:
			empty = append(empty, sl)
		default:
			occupied = append(occupied, sl)
		}
	}
	if len(cutOff) > 0 {
		r := s.request(now, sv, sv.Active, maxRefusals, true)
		if err := s.fillSlots(now, sv, b, r, func() []*slot { return cutOff }); err != nil {
			return err
		}
	}
	if len(canaries) > 0 {
		r := s.request(now, sv, sv.App, maxRefusals, false)
		if err := s.fillSlots(now, sv, b, r, func() []*slot { return canaries }); err != nil {
			return err
		}
	}
	if len(empty)+sv.missing+len(occupied) == 0 {
		return nil
	}
	return s.fillSlots(now, sv, b, s.request(now, sv, sv.Active, maxRefusals, false), func() []*slot {
		for _, index := range sv.unusedIndexes(sv.missing) {
			empty = append(empty, &slot{index: index})
		}
		return slices.Concat(empty, occupied)
	})
}

// fillSlots starts a task in each slot until no offer is suitable. It lists the slots only if necessary.
func (s *Scheduler) fillSlots(
	now time.Time, sv *Service, b *placement.Batch, r *placement.Request, slots func() []*slot,
) error {
	if len(sv.layers) > 0 && !r.App.IsResident() {
		rest, err := s.placeOnLayers(now, sv, b, r, slots())
		if len(rest) == 0 {
			return err
		}
		slots = func() []*slot { return rest }
	}
	o := b.Choose(r)
	if o == nil {
		return nil
	}
	for n, sl := range slots() {
		if n > 0 {
			if o = b.Choose(r); o == nil {
				break
			}
		}
		if err := s.launchOn(now, sv, b, r, o, sl); err != nil {
			return err
		}
	}
	return nil
}

// launchOn starts a task of the requested definition in a slot, on an offer that is suitable for it.
func (s *Scheduler) launchOn(
	now time.Time, sv *Service, b *placement.Batch, r *placement.Request, o *placement.Offer, sl *slot,
) error {
	if s.refuseForRecovery(now, sv, sl.index, o.Node.Agent, o.Node.Host) || s.refuseForBackupSearch(now, sv, o.Node) ||
		s.refuseForQuota(now, sv, r.App, sl.index, o.Node) {
		return nil
	}
	launch := s.nextLaunch(r.App, sl.index, sl.dormant)
	s.addGroupVolumeLabel(sv, launch.Labels, r.App, o.Node.Host)
	s.addLayerLabel(launch.Labels, r.App, sl.index, o.Node.Agent)
	if err := b.Launch(r, o, launch); err != nil {
		return err
	}
	s.addInstance(now, r.App, sl.index, sl.dormant, o, launch)
	return nil
}

// request builds the placement request for a service. Constraints ignore instances that are being replaced, so that a
// replacement can be placed on the same node as the instance that it replaces.
//
// That does not apply to the replacement of an unreachable instance (forCutOff). In a service with one instance per
// site it would take another site's place during an update, and the unreachable one would be killed when it returns.
func (s *Scheduler) request(
	now time.Time, sv *Service, a *app.App, maxRefusals int, forCutOff bool,
) *placement.Request {
	r := &placement.Request{
		App: a, Nodes: s.agents, Failures: sv.failures, Since: sv.since,
		Refusals: sv.refusals, MaxRefusals: maxRefusals, HomeRegion: s.policy.HomeRegion,
		CheckVolume: s.policy.CheckVolume,
	}
	for _, i := range sv.Instances {
		config := a.VersionInfo.LastConfigChange
		if sv.canaryIndexes != nil { // canaries that replace instances count like the other instances
			config = sv.definitionFor(i.Index).VersionInfo.LastConfigChange
		}
		switch {
		case i.resident(): // the instance's volumes stay on the agent, even while no task runs
			r.Add(i.Agent, s.constraintValues(sv, i))
		case forCutOff && !i.cutOff() && !i.Spare && i.Agent != "" && (i.Dormant || i.Config != config):
			r.Add(i.Agent, s.constraintValues(sv, i))
		case i.Dormant || !i.Killed.IsZero():
		case i.Failing || i.evacuation != driver.NoEvacuation || i.MoveTo != "" ||
			i.Inactive(now, sv.Active), i.Config != config:
			r.Add(i.Agent, nil)
		default:
			r.Add(i.Agent, s.constraintValues(sv, i))
		}
	}
	return r
}

// constraintValues returns the value of each constraint field on an instance's agent. It prefers the values from the
// agent's offers, because constraints can change without a restart. The values stored at launch are used only if no
// offer has been received from the agent yet.
func (s *Scheduler) constraintValues(sv *Service, i *Instance) map[string]string {
	if n := s.agents[i.Agent]; n != nil {
		return n.ConstraintValues(sv.Active.Constraints)
	}
	return placement.KnownValues(sv.Active.Constraints, placement.Node{Host: i.Host, Region: i.Region, Zone: i.Zone}, i.At)
}

// relaunch starts a new task for an instance that has no task, provided that an offer contains the instance's volumes.
// Otherwise it records why the task cannot start.
func (s *Scheduler) relaunch(now time.Time, sv *Service, i *Instance, b *placement.Batch) error {
	if s.refuseForRecovery(now, sv, i.Index, i.Agent, i.Host) || s.awaitsRestore(now, sv, i, b) {
		return nil
	}
	o := b.OfferWithReservation(i.ID(), i.Agent)
	if o == nil {
		if i.neverCreated(now, b) {
			s.abandon(sv, i) // if the volumes exist after all, they are listed as orphaned
		}
		return nil
	}
	a, err := s.forNode(sv.definitionFor(i.Index), o.Node.Agent, i)
	if err != nil {
		s.changed[sv.id] = true // converge reports the error
		return nil
	}
	if s.refuseForQuota(now, sv, a, i.Index, o.Node) {
		return nil
	}
	launch := s.nextLaunch(a, i.Index, i)
	s.addGroupVolumeLabel(sv, launch.Labels, a, o.Node.Host)
	s.addLayerLabel(launch.Labels, a, i.Index, o.Node.Agent)
	refusal, err := b.Relaunch(a, o, launch)
	switch {
	case err != nil:
		return err
	case refusal.Reason == placement.NoReservation && i.neverCreated(now, b):
		s.wipe(sv, i) // the resources were reserved, but CREATE failed
	case refusal.Reason != "":
		if sv.refuseVolume(now, i, refusal); refusal.Resizing {
			i.cost = i.cost.Max(placement.QuotaCost(a))
			sv.locate(i)
			sv.revive(s.driver, o)
		}
	default:
		delete(sv.refusals, i.Agent)
		s.markLaunched(i)
		s.addInstance(now, a, i.Index, i, o, launch)
	}
	return nil
}

// nextLaunch returns the IDs for the next task with the given instance index. The argument previous is the stopped
// instance with that index, or nil. As in Marathon, an instance keeps its ID across restarts. It keeps its ID across
// updates only if it has volumes.
func (s *Scheduler) nextLaunch(a *app.App, index int, previous *Instance) *placement.Instance {
	var launch *placement.Instance
	if previous != nil && (previous.resident() || previous.Config == a.VersionInfo.LastConfigChange) {
		launch = placement.NewInstance(a, previous.ID(), s.lastIncarnation(previous)+1)
		launch.Ports, launch.Volumes, launch.Shrink = previous.Ports, previous.Volumes, previous.Shrink
	} else {
		launch = placement.NewInstance(a, placement.InstanceID(a.ID, s.driver.UUID()), 1)
	}
	launch.Env = map[string]string{IndexVariable: strconv.Itoa(index)}
	launch.Labels = maps.Clone(launch.Env)
	if a.IsResident() {
		addGenerationLabel(launch.Labels, previous)
	}
	addOfflineLabels(launch.Labels, a)
	if pins := s.services[a.ID].pinsOf(a).Encode(); pins != "" {
		launch.Labels[imagepin.Label] = pins
	}
	s.services[a.ID].addListeningLabel(launch.Labels, a)
	return launch
}

// addInstance records a task that was planned on an offer. It replaces previous, which may be nil.
func (s *Scheduler) addInstance(
	now time.Time, a *app.App, index int, previous *Instance, o *placement.Offer, launch *placement.Instance,
) {
	sv := s.services[a.ID]
	s.acceptImages(sv, index)
	if previous != nil {
		s.deleteInstance(sv, previous)
	}
	staging := mesos.TaskState_TASK_STAGING.String()
	i := &Instance{
		Service: sv.id, Index: index, Task: launch.Task, Version: a.Version, Config: a.VersionInfo.LastConfigChange,
		Agent: o.Node.Agent, Host: o.Node.Host, Region: o.Node.Region, Zone: o.Node.Zone, Role: o.Role,
		At: o.Node.ConstraintValues(a.Constraints), Ports: launch.Ports, Volumes: launch.Volumes, State: staging, Staged: now,
	}
	i.Shrink, i.Generation, i.cost = launch.Shrink, previous.resumedGeneration(), placement.QuotaCost(a)
	i.Unpinned = launch.Labels[imagepin.Label] != "" && s.pinsImages() && !s.policy.AgentSupports(i.Agent, gate.V4)
	i.NodeValues = a.NodeValues()
	if i.Layer = launch.Labels[layerid.Label]; i.Layer != "" {
		s.storeLayer(sv, a, i)
	}
	i.Provisional = i.resident() && (previous == nil || !previous.resident())
	i.Unverified = previous != nil && previous.Unverified // offered volumes may still be unconfirmed by their agent
	if previous != nil && previous.Config == i.Config {
		i.Backoff, i.FailedRuns = previous.Backoff, previous.FailedRuns
	}
	for n, task := range launch.Members {
		i.Members = append(i.Members, Member{Name: a.Pod.Containers[n].Name, Task: task, State: staging})
	}
	s.index(sv, i)
	s.storeInstance(i)
	s.changed[sv.id] = true
}
