package services

import (
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/offers/generation"
	"muster/offers/mesos"
)

// adoptSightings makes instances of a service's undecided sightings, as far as they are provably current.
func (s *Scheduler) adoptSightings(now time.Time, sv *Service) {
	if s.recovery == nil || sv.App == nil || sv.Active == nil {
		return
	}
	for _, f := range s.sightingsOf(sv.id, unreported) {
		if !f.Displaced {
			continue
		}
		if i := s.instance(f.ID()); i != nil && i.Spare && s.volumesMissing(i) {
			s.dropMissing(i)
		}
	}
	for _, f := range s.sightingsOf(sv.id, undecided) {
		relative := s.ownedRelative(f)
		index := f.Index
		if index == noIndex && relative != nil && s.onlyMovedSince(relative, f) {
			index = relative.Index
		}
		switch {
		case !f.resident():
			s.adoptTask(now, sv, f)
		case f.Unused:
			if relative != nil && s.sightingOf(relative.ID()).Verdict == decided {
				s.dismissSighting(now, f) // the target of a move that has not switched
			}
		case f.switchedAway() && !f.InUse:
			if relative != nil && relative.generation() > f.generation() && s.instance(f.ID()) == nil {
				s.dismissSighting(now, f) // the source of a move
			}
		case index != noIndex && declaresVolumes(sv.Active, f.Volumes) && s.supersedes(f, sv.residentAt(index)):
			s.adoptSighting(now, sv, f, index)
		}
	}
	s.adoptImages(sv)
}

// ownedRelative returns the only other instance whose volumes have the lineage of a sighting, or nil.
func (s *Scheduler) ownedRelative(f *sighting) (found *Instance) {
	if f.History == "" {
		return nil
	}
	for id, other := range s.recovery.sightings[f.Service] {
		if other != f && other.History == f.History && s.instance(id) != nil {
			if found != nil {
				return nil
			}
			found = s.instance(id)
		}
	}
	return found
}

// onlyMovedSince reports whether moves explain all generations between an instance's record and a sighting of its
// lineage. Each move leaves a fenced source behind. A gap may be an attach, which gives the data to another index.
func (s *Scheduler) onlyMovedSince(record *Instance, f *sighting) bool {
	sources := map[uint64]bool{generation.Fenced(record.generation()): true}
	for id, other := range s.recovery.sightings[f.Service] {
		if other.History == f.History && id != record.ID() {
			sources[other.generation()] = true
		}
	}
	for g := generation.Fenced(record.generation()); g < f.generation(); g += 2 {
		if !sources[g] {
			return false
		}
	}
	return true
}

func declaresVolumes(a *app.App, volumes []placement.Volume) bool {
	declared := placement.DeclaredVolumes(a)
	return len(declared) == len(volumes) && !slices.ContainsFunc(volumes, func(v placement.Volume) bool {
		_, ok := declared[v.Path]
		return !ok
	})
}

// supersedes reports whether a sighting is provably newer than the instance that has its index, which may be nil.
func (s *Scheduler) supersedes(f *sighting, holder *Instance) bool {
	switch {
	case !f.InUse && s.recovery.incomplete():
		return false
	case !f.InUse && (holder == nil || holder.ID() != f.ID()) && s.policy.IsConfined != nil && s.policy.IsConfined(f.Peer):
		return false // the node can prove a running task, but not the generation of a volume
	case holder == nil || holder.ID() == f.ID():
		return true
	}
	switch h := s.sightingOf(holder.ID()); {
	case h == nil || h.InUse && (h.Verdict == decided || h.Index == holder.Index):
		return false // both may have acknowledged writes
	case h.Verdict == unreported:
		return s.recovery.awaited[h.Peer] == nil
	case h.History == "" || f.History == "":
		return f.InUse
	default:
		return f.generation() > h.generation() || f.InUse && h.Verdict == undecided
	}
}

// adoptTask adopts an instance without volumes. The census removes it again if its index has a better one.
func (s *Scheduler) adoptTask(now time.Time, sv *Service, f *sighting) {
	superseded := f.Index == noIndex || sv.Active.IsResident()
	for _, i := range sv.Instances {
		superseded = superseded || i.Index == f.Index && i.Staged.After(s.recovery.Time)
	}
	if superseded {
		s.dismissSighting(now, f)
	} else {
		s.adoptSighting(now, sv, f, f.Index)
	}
}

// adoptSighting gives an index to a sighting. Volumes that had the index become orphans.
func (s *Scheduler) adoptSighting(now time.Time, sv *Service, f *sighting, index int) {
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
			s.deleteInstance(sv, other)
		case other.Index == index && (other.resident() || other.vacant() || s.driver.Unconfirmed(other.taskIDs()[0])):
			s.deleteInstance(sv, other)
			if h := s.sightingOf(other.ID()); h != nil && h.resident() && h.Verdict == decided {
				h.Verdict, h.Index = undecided, noIndex // the volumes may have been given to another index
				s.storeSighting(h)
			}
		}
	}
	s.adoptLayer(sv, i)
	s.index(sv, i)
	s.storeInstance(i)
	if s.pollTasks(now, i); !i.Dormant {
		s.expectResult(i)
	}
	f.Verdict, f.Adopted, f.Unmatched = decided, true, sv.Active.IsGlobal()
	s.storeSighting(f)
	if f.InUse && len(indexes) > sv.Active.Instances && sv.App.Version <= s.recovery.Version {
		s.setCount(sv, len(indexes)) // the service was scaled up, and no user has changed it since the recovery
	}
}

// dismissSighting stops considering a sighting. Its tasks are killed, and its volumes stay on their node.
func (s *Scheduler) dismissSighting(now time.Time, f *sighting) {
	f.Verdict = decided
	s.storeSighting(f)
	s.pollTasks(now, f.Instance)
}

// acceptVolumes records that a user has decided what happens to an instance's volumes.
func (s *Scheduler) acceptVolumes(now time.Time, i *Instance) {
	if f := s.sightingOf(i.ID()); f != nil && f.Verdict != unreported {
		f.InUse, i.Generation = true, max(i.Generation, f.Generation)
		s.dismissSighting(now, f)
	}
}

// prepareAttach is called before a user's choice of volumes displaces those of an index.
func (s *Scheduler) prepareAttach(now time.Time, sv *Service, chosen *Instance, index int) {
	s.acceptVolumes(now, chosen)
	switch holder := sv.residentAt(index); {
	case holder == nil:
	case s.volumesMissing(holder):
		s.dropMissing(holder)
	default:
		s.acceptVolumes(now, holder)
		if f := s.sightingOf(holder.ID()); f != nil && f.Verdict == unreported {
			f.Displaced = true
			s.storeSighting(f)
		}
	}
}

// volumesMissing reports whether an instance's node has reported that it does not have the instance's volumes.
func (s *Scheduler) volumesMissing(i *Instance) bool {
	f := s.sightingOf(i.ID())
	return f != nil && f.Verdict == unreported && s.recovery.surveyed[f.Peer]
}

// dropMissing frees the index of an instance whose volumes are missing.
func (s *Scheduler) dropMissing(i *Instance) {
	s.deleteInstance(s.services[i.Service], i)
	s.keepIndex(s.services[i.Service], i)
}

// recoveryHold returns why an index must not start, be copied or be backed up yet, or "".
func (s *Scheduler) recoveryHold(sv *Service, index int) string {
	if s.recovery == nil || sv.Active == nil {
		return ""
	}
	if why := s.doubtAbout(sv, index); why != "" {
		return why + ": see `muster recovery`"
	}
	return ""
}

func (s *Scheduler) doubtAbout(sv *Service, index int) string {
	const waiting = "not all nodes have reported their instances since the recovery"
	r := s.recovery
	if !sv.Active.IsResident() {
		if !r.Discovered && sv.Active.Version <= r.Version && len(r.awaited) > 0 {
			return waiting
		}
		for _, f := range r.sightings[sv.id] {
			if f.Verdict == undecided && f.resident() && f.InUse {
				return "newer instances have volumes that the recovered definition lacks"
			}
		}
		return ""
	}
	holder, trusted := sv.residentAt(index), false
	if holder != nil && holder.Agent != unknownAgent {
		switch f := s.sightingOf(holder.ID()); {
		case s.volumesMissing(holder):
			return fmt.Sprintf("the volume of instance %d no longer exists on %s", index, holder.Host)
		case f != nil && f.Verdict == undecided:
			return fmt.Sprintf("instance %d has switched volumes since the recovered state was saved", index)
		default:
			trusted = f == nil || f.InUse
		}
	}
	for _, f := range s.sightingsOf(sv.id, undecided) {
		if f.Index == index && !f.Dormant || !trusted && (f.Index == index || f.Index == noIndex) {
			return fmt.Sprintf("%s may have the current data of instance %d", f.Host, index)
		}
	}
	if !trusted && r.incomplete() {
		return waiting
	}
	return ""
}

// refuseForRecovery reports whether an index must not start yet, and records why.
func (s *Scheduler) refuseForRecovery(now time.Time, sv *Service, index int, agent, host string) bool {
	why := s.recoveryHold(sv, index)
	if why == "" && s.mayHaveCompleted(sv, index) {
		why = fmt.Sprintf("instance %d may have completed before the recovery: see `muster recovery`", index)
	}
	if why == "" && s.hasImageConflict(sv, index) {
		why = fmt.Sprintf("instance %d may have run a newer image before the recovery: see `muster recovery`", index)
	}
	if why != "" && sv.refusals != nil {
		sv.refusals[agent] = placement.Refusal{
			Agent: agent, Host: host, Time: now, Reason: placement.NoReservation, Text: why,
		}
	}
	return why != ""
}

// refuseBesideConflict reports whether a global service must not create volumes on a node, because the node may already
// have its data. It records why.
func (s *Scheduler) refuseBesideConflict(now time.Time, sv *Service, n *placement.Node) bool {
	onNode := func(f *sighting) bool { return f.resident() && f.Host == n.Host }
	if s.recovery == nil || !sv.Active.IsResident() || !slices.ContainsFunc(s.sightingsOf(sv.id, undecided), onNode) {
		return false
	}
	if sv.refusals != nil {
		sv.refusals[n.Agent] = placement.Refusal{
			Agent: n.Agent, Host: n.Host, Time: now, Reason: placement.NoReservation,
			Text: "it has volumes of this service that may be current: see `muster recovery`",
		}
	}
	return true
}

// runsAdopted reports whether an instance still runs the task that its node has reported after a recovery.
func (s *Scheduler) runsAdopted(i *Instance) bool {
	f := s.sightingOf(i.ID())
	return f != nil && f.Adopted && f.Task == i.Task && !i.Dormant && !i.cutOff()
}

// markLaunched records that an instance's volumes may get new writes, so that no sighting replaces them by itself.
func (s *Scheduler) markLaunched(i *Instance) {
	if f := s.sightingOf(i.ID()); f != nil && !f.InUse {
		f.InUse = true
		s.write(sightingKeys+f.ID(), f)
	}
}
