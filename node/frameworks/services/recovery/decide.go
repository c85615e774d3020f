package recovery

import (
	"fmt"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/offers/extension/generation"
)

// Service gives read access to a service's records.
type Service struct {
	Active     *definition.App
	ByID       func(id string) *instance.Instance
	AtIndex    func(index int) []*instance.Instance
	ResidentAt func(index int) *instance.Instance
}

// Action is what the scheduler must do about a sighting.
type Action int

// The actions.
const (
	None        Action = iota
	Adopt              // make it the instance of an index
	Dismiss            // kill its tasks, and leave its volumes as orphans
	CancelWipe         // the user has decided on the basis of outdated records
	ChangeAgent        // the machine of the stored instance has a new agent ID
)

// Compare sets the verdict of a new sighting, if that does not depend on other nodes. own and wiping are the instance
// and the pending release with its ID, or nil.
func (r *State) Compare(f *Sighting, own, wiping *instance.Instance) Action {
	wiped := slices.ContainsFunc(r.Held, func(h HeldOperation) bool {
		return h.Wiped != nil && h.Wiped.ID() == f.ID() && !f.UsedSince(h.Wiped)
	})
	switch {
	case wiping != nil && f.UsedSince(wiping):
		return CancelWipe
	case wiping != nil, own == nil && wiped:
		f.Verdict, f.InUse = Decided, false
	case own == nil || !own.Resident():
	case own.Task == f.Task && !f.Dormant:
		f.Verdict = Decided
	case f.Index != instance.NoIndex && f.Index != own.Index: // the volumes were attached to another index
	case !f.InUse && !f.switchedAway() && f.ExpectedGeneration() <= own.ExpectedGeneration():
		f.Verdict = Decided
		if own.Agent != f.Agent {
			return ChangeAgent
		}
	case f.InUse && f.Index == instance.NoIndex: // its task has no index label
		f.Index = own.Index
	}
	return None
}

// Judge decides about an undecided sighting. The index applies to Adopt.
func (r *State) Judge(sv Service, f *Sighting, isConfined func(peer string) bool) (_ Action, index int) {
	relatives := r.ownedRelatives(sv, f)
	var relative *instance.Instance // if there is only one
	if len(relatives) == 1 {
		relative = relatives[0]
	}

	index = f.Index
	if index == instance.NoIndex && relative != nil && r.onlyMovedSince(relative, f) {
		index = relative.Index
	}
	switch {
	case !f.Resident():
		launchedSince := func(i *instance.Instance) bool { return i.Staged.After(r.Time) }
		if f.Index == instance.NoIndex || sv.Active.IsResident() || slices.ContainsFunc(sv.AtIndex(index), launchedSince) {
			return Dismiss, index
		}
		return Adopt, index // it is replaced later if its index has a better instance
	case f.Unused:
		isOpen := func(i *instance.Instance) bool { return r.SightingOf(i.ID()).Verdict != Decided }
		if len(relatives) > 0 && !slices.ContainsFunc(relatives, isOpen) {
			return Dismiss, index // a standby copy, or the target of a move that has not switched
		}
	case f.switchedAway() && !f.InUse:
		if relative != nil && relative.ExpectedGeneration() > f.ExpectedGeneration() && sv.ByID(f.ID()) == nil {
			return Dismiss, index // the source of a move
		}
	case index != instance.NoIndex && DeclaresVolumes(sv.Active, f.Volumes) &&
		r.supersedes(f, sv.ResidentAt(index), isConfined):
		return Adopt, index
	}
	return None, index
}

// ownedRelatives returns the other instances whose volumes have the lineage of a sighting, in any order.
func (r *State) ownedRelatives(sv Service, f *Sighting) (found []*instance.Instance) {
	if f.History == "" {
		return nil
	}
	for id, other := range r.Sightings[f.Service] {
		if other != f && other.History == f.History && sv.ByID(id) != nil {
			found = append(found, sv.ByID(id))
		}
	}
	return found
}

// onlyMovedSince reports whether moves explain all generations between an instance's record and a sighting of its
// lineage. Each move leaves a fenced source behind. A gap may be an attach, which gives the data to another index.
func (r *State) onlyMovedSince(record *instance.Instance, f *Sighting) bool {
	sources := map[uint64]bool{generation.Fenced(record.ExpectedGeneration()): true}
	for id, other := range r.Sightings[f.Service] {
		if other.History == f.History && id != record.ID() {
			sources[other.ExpectedGeneration()] = true
		}
	}
	for g := generation.Fenced(record.ExpectedGeneration()); g < f.ExpectedGeneration(); g += 2 {
		if !sources[g] {
			return false
		}
	}
	return true
}

// DeclaresVolumes reports whether a definition has exactly the paths of the volumes.
func DeclaresVolumes(a *definition.App, volumes []placement.Volume) bool {
	declared := placement.DeclaredVolumes(a)
	return len(declared) == len(volumes) && !slices.ContainsFunc(volumes, func(v placement.Volume) bool {
		_, ok := declared[v.Path]
		return !ok
	})
}

// supersedes reports whether a sighting is provably newer than the instance that has its index, which may be nil.
func (r *State) supersedes(f *Sighting, holder *instance.Instance, isConfined func(string) bool) bool {
	switch {
	case !f.InUse && r.Incomplete():
		return false
	case !f.InUse && (holder == nil || holder.ID() != f.ID()) && isConfined(f.Peer):
		return false // the node can prove a running task, but not the generation of a volume
	case holder == nil || holder.ID() == f.ID():
		return true
	}
	switch h := r.SightingOf(holder.ID()); {
	case h == nil || h.InUse && (h.Verdict == Decided || h.Index == holder.Index):
		return false // both may have acknowledged writes
	case h.Verdict == Unreported:
		return r.Awaited[h.Peer] == nil
	case h.History == "" || f.History == "":
		return f.InUse
	default:
		return f.ExpectedGeneration() > h.ExpectedGeneration() || f.InUse && h.Verdict == Undecided
	}
}

// DoubtAbout returns why an index may not have its current data, or "".
func (r *State) DoubtAbout(sv Service, index int) string {
	const waiting = "not all nodes have reported their instances since the recovery"
	if !sv.Active.IsResident() {
		if !r.Discovered && sv.Active.Version <= r.Version && len(r.Awaited) > 0 {
			return waiting
		}
		for _, f := range r.Sightings[sv.Active.ID] {
			if f.Verdict == Undecided && f.Resident() && f.InUse {
				return "newer instances have volumes that the recovered definition lacks"
			}
		}
		return ""
	}
	holder, trusted := sv.ResidentAt(index), false
	if holder != nil && holder.Agent != instance.UnknownAgent {
		switch f := r.SightingOf(holder.ID()); {
		case r.VolumesMissing(holder):
			return fmt.Sprintf("the volume of instance %d no longer exists on %s", index, holder.Host)
		case f != nil && f.Verdict == Undecided:
			return fmt.Sprintf("instance %d has switched volumes since the recovered state was saved", index)
		default:
			trusted = f == nil || f.InUse
		}
	}
	for _, f := range r.SightingsOf(sv.Active.ID, Undecided) {
		if f.Index == index && !f.Dormant || !trusted && (f.Index == index || f.Index == instance.NoIndex) {
			return fmt.Sprintf("%s may have the current data of instance %d", f.Host, index)
		}
	}
	if !trusted && r.Incomplete() {
		return waiting
	}
	return ""
}
