package storage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
	"muster/offers/mesos"
)

// States of a VolumeSet.
const (
	InUse    = "in use"   // the volume's instance has a task
	Waiting  = "waiting"  // the volume's instance is waiting to start
	Spare    = "spare"    // the volume's instance was removed by scaling down
	Wiping   = "wiping"   // the volume will be destroyed when its agent next offers it
	Orphaned = "orphaned" // the volume exists on an agent, but no instance owns it
	Incoming = "incoming" // a move or restore is filling the volume
	Lost     = "lost"     // the volume's node is gone; its instance waits for a restore or a wipe
	Retained = "retained" // the instance has moved to other volumes; this one is kept until a user deletes it
	Standby  = "standby"  // the volume is a copy that follows an instance on another node
)

// VolumeSet describes one copy of an instance's persistent volumes, with its reservation.
type VolumeSet struct {
	placement.Reservation
	Service string
	Index   int // instance index; -1 if no instance uses the volumes
	State   string

	CopyOf      int       // the index whose data it has or had; -1 if unknown
	Live        bool      // it is of the live lineage: the data of that index, or an earlier state of it
	Diverged    bool      // it may have writes that the live volumes lack, so confirming a later move keeps it
	Damage      string    // see protection.Condition
	AsOf        time.Time // of the data in a standby or retained copy; zero before the first complete pass
	CopyLineage string    // of a standby copy; only the nodes know the others

	// These are set only in lists, for a copy of a group volume.
	GroupVolume     string // its path
	Shared, PerNode bool
	Users           []string // the IDs of the services that mount it, if it is live

	HasGroupBackups bool // set by VolumesAt if the service's group volumes have scheduled backups

	record *Copy // nil for an orphan, unless findCopy has returned it
}

// ShortIDLength is the length of the ID by which users name a copy.
const ShortIDLength = 8

// CopyID returns the ID by which users name the volumes of an instance ID: the beginning of its UUID.
func CopyID(instance string) string {
	const infix = ".instance-"
	return fmt.Sprintf("%.*s", ShortIDLength, instance[min(strings.LastIndex(instance, infix)+len(infix), len(instance)):])
}

// volumeSetOf describes a copy that has an index, or is being deleted.
func volumeSetOf(c *Copy) VolumeSet {
	v := VolumeSet{
		Reservation: c.Reservation(), Service: c.Service, Index: c.Index, State: InUse, CopyOf: c.Index,
		Live: c.hasIndex(), Diverged: c.isDisplaced(), record: c,
	}
	switch {
	case c.state == stateDeleting:
		v.State = Wiping
		v.Index = instance.NoIndex
	case c.IsLost():
		v.State = Lost
	case c.isSpare():
		v.State = Spare
	case c.isIdle():
		v.State = Waiting
	}
	return v
}

// Describe returns the report of an instance's volumes.
func (vol *Volume) Describe(i *instance.Instance) VolumeSet { return volumeSetOf(vol.copyOf(i)) }

func unusedSet(c *Copy, state string, index int) VolumeSet {
	return VolumeSet{
		Reservation: c.Reservation(), Service: c.Service, Index: instance.NoIndex, State: state, CopyOf: index, record: c,
	}
}

// unusedCopies returns a service's standby, retained and incoming volumes.
func (vol *Volume) unusedCopies() (out []VolumeSet) {
	ofMoves := vol.copiesOfMoves()
	for _, id := range slices.Sorted(maps.Keys(vol.passive)) {
		c := vol.passive[id]
		set := unusedSet(c, Retained, c.Index)
		set.Damage = c.Condition.Damage
		if !c.Undated {
			set.AsOf, set.CopyLineage = c.Time, c.Lineage
		}
		if vol.sourceOf(c) != nil {
			set.State, set.Live = Standby, true
		} else { // it has no other writes than the volumes that it has followed
			at := slices.IndexFunc(ofMoves, func(v VolumeSet) bool { return v.Instance == c.Source })
			set.Diverged = c.Complete() && (at < 0 || ofMoves[at].Diverged)
		}
		out = append(out, set)
	}
	return append(out, ofMoves...)
}

// copiesOfMoves returns the volumes that a service's moves are filling or have retained.
func (vol *Volume) copiesOfMoves() (out []VolumeSet) {
	ancestors := map[string]bool{} // of the volumes in use
	for _, m := range slices.Backward(vol.moves) {
		i := vol.liveAt(m.Index)
		live := m.Phase == Switched && m.KeepsLineage() && (ancestors[m.Successor] || i != nil && i.ID() == m.Successor)
		ancestors[m.Source] = ancestors[m.Source] || live
		switch {
		case m.Secondary == nil || m.InPlace():
		case m.Active() && !m.Reverting:
			out = append(out, unusedSet(m.Secondary, Incoming, m.Index))
		default:
			set := unusedSet(m.Secondary, Retained, m.Index)
			set.AsOf, set.Live, set.Diverged = m.Stopped, live, vol.retainsOtherWrites(m, live)
			out = append(out, set)
		}
	}
	return out
}

// linksRetainedCopy reports whether a finished move has continued the data of a copy that an earlier move retains.
// Without its record, copiesOfMoves could not tell that the retained copy is an ancestor of the live one.
func (vol *Volume) linksRetainedCopy(m *Move) bool {
	if m.Phase != Switched || !m.KeepsLineage() {
		return false
	}
	return slices.ContainsFunc(vol.moves, func(earlier *Move) bool {
		precedes := ByStart(earlier, m) < 0 && earlier.Successor == m.Source && earlier.KeepsLineage()
		return precedes && (earlier.Secondary != nil || vol.linksRetainedCopy(earlier))
	})
}

// retainsOtherWrites reports whether the volumes that a finished move has retained may have writes that no user has
// chosen to give up. live tells whether the current volumes descend from them.
func (vol *Volume) retainsOtherWrites(m *Move, live bool) bool {
	switch i := vol.liveAt(m.Index); {
	case m.Kind == Recovery, m.Kind == Attachment:
		return true
	case m.Successor == "": // no other volumes are known to have replaced them
		return false
	case m.Kind == Relocation: // its successor has all the writes, as long as that exists
		return !live && vol.liveWithID(m.Successor) == nil && !slices.ContainsFunc(vol.moves, func(later *Move) bool {
			return later.Secondary != nil && later.Secondary.ID() == m.Successor
		})
	default: // a user has replaced the data deliberately, but does not expect a later move to delete it
		return i == nil || i.ID() != m.Successor
	}
}

// isLastSwitch reports whether a move is the service's last, and its instance still has the move's volumes.
// Clients confirm all moves of a service in turn, so only this one is certain to be the one that the user means.
func (vol *Volume) isLastSwitch(m *Move) bool {
	live := vol.liveAt(m.Index)
	return m == vol.moves[len(vol.moves)-1] && live != nil && live.ID() == m.Successor
}

// IsDiverged reports whether an instance ID belongs to a retained copy with VolumeSet.Diverged.
func (cat *Catalog) IsDiverged(id string) bool {
	vol := cat.volumes[placement.ServiceOf(id)]
	return vol != nil && slices.ContainsFunc(vol.unusedCopies(),
		func(v VolumeSet) bool { return v.Instance == id && v.Diverged })
}

// DivergedCopies returns the retained and spare copies with VolumeSet.Diverged, in no particular order.
func (cat *Catalog) DivergedCopies() (out []VolumeSet) {
	for _, vol := range cat.volumes {
		out = append(out, slices.DeleteFunc(vol.unusedCopies(), func(v VolumeSet) bool {
			return !v.Diverged || vol.isUndecided(v.Instance) // a conflict reports those
		})...)
		for _, live := range vol.liveCopies() {
			if live.isDisplaced() {
				v := volumeSetOf(live)
				v.CopyOf, v.AsOf = live.displaced.Index, live.displaced.Time
				out = append(out, v)
			}
		}
	}
	return out
}

// IsOnRemovedNode reports whether the node on which a copy is recorded has been declared gone, or was replaced.
func (cat *Catalog) IsOnRemovedNode(v VolumeSet) bool {
	return v.record != nil && cat.isNodeGone(v.record)
}

// DescribeDiverged explains why a copy was not deleted, in few enough bytes for a Warning header.
func DescribeDiverged(id string) string {
	return fmt.Sprintf("the copy %s is kept, because it may have writes that the live volume lacks: "+
		"to delete it, run `muster volume rm %[1]s`", CopyID(id))
}

// CopyToRead returns a copy of a service's volumes whose data can be read, whether or not its source exists.
func (cat *Catalog) CopyToRead(service, id string, machines []placement.Machine) (VolumeSet, error) {
	if placement.ServiceOf(id) != service {
		return VolumeSet{}, invalid("/copy", "%.200q is not a copy of %s: see `muster volume show %[2]s`", id, service)
	}
	v, err := cat.findCopy(id, machines)
	switch _, standby := cat.standbyByID(id); {
	case err != nil:
		return v, err
	case v.State == Incoming || standby != nil && !standby.Complete():
		return v, invalid("/copy", "the copy %s on %s is not complete yet", CopyID(id), v.Host)
	case v.State == Lost:
		return v, invalid("/copy", "%s was lost with %s: `muster volume show %s` lists the other copies",
			CopyID(id), v.Host, service)
	}
	return v, nil
}

// IsPassive reports whether the volumes were filled by passes, and no task has used them.
func (v VolumeSet) IsPassive() bool { return v.CopyLineage != "" || v.State == Standby }

// WithGeneration returns the copy as its node knows it. If tasks have used it since its record was stored, it is no
// standby copy, and its age is unknown.
func (v VolumeSet) WithGeneration(reported uint64) VolumeSet {
	if reported == 0 || (reported <= v.Generation && !v.IsPassive()) {
		return v
	}
	if v.State == Standby {
		v.State = Retained
	}
	v.Generation = reported
	v.AsOf = time.Time{}
	v.CopyLineage = ""
	return v
}

// FallbackCopy returns an instance's volumes in any state, and the standby copy that can be read in their place, or the
// zero value. A retained copy can be months old, so it must not replace a user's previous backup unless it is named.
func (cat *Catalog) FallbackCopy(service string, index *int) (current, newest VolumeSet) {
	if current, _ = cat.CurrentVolumes(service, index); current.record != nil { // VolumesAt reports the error
		newest, _ = cat.volumes[service].newestCopy(current.record)
	}
	if newest.State != Standby {
		return current, VolumeSet{}
	}
	return current, newest
}

// newestCopy returns the newest copy of an instance's live lineage on another node of the cluster. It returns a damaged
// one only if there is no other.
func (vol *Volume) newestCopy(live *Copy) (newest VolumeSet, found bool) {
	return vol.chooseCopy(live, protection.AvoidDamage)
}

func (vol *Volume) chooseCopy(live *Copy, policy protection.DamagePolicy) (newest VolumeSet, found bool) {
	vol.agents.Refresh()
	copies := slices.DeleteFunc(vol.unusedCopies(), func(v VolumeSet) bool { return v.CopyOf != live.Index })
	candidates := make([]protection.Candidate, len(copies))
	for n, v := range copies {
		copies[n].Agent = vol.currentAgent(v.record)
		_, known := vol.agents.ByID[copies[n].Agent]
		candidates[n] = protection.Candidate{
			Live: v.Live, AsOf: v.AsOf, Agent: copies[n].Agent, InCluster: known,
			Damaged: v.Damage != "" && policy == protection.AvoidDamage,
		}
	}
	if at := protection.NewestCopy(candidates, live.Agent); at >= 0 {
		return copies[at], true
	}
	return VolumeSet{}, false
}

// Volumes returns every copy of all services' volumes, sorted by service and index. It finds orphaned volumes by
// searching the reservations of the given machines.
func (cat *Catalog) Volumes(machines []placement.Machine) (out []VolumeSet) {
	for _, r := range cat.releases.byID {
		if !r.destroyed {
			out = append(out, volumeSetOf(r.Copy))
		}
	}
	for _, vol := range cat.volumes {
		for live := range vol.live.Of {
			set := volumeSetOf(live)
			set.Live = !vol.displaced(live)
			out = append(out, set)
		}
		out = append(out, vol.unusedCopies()...)
	}
	owned := make(map[string]int, len(out)) // maps an instance ID to its index in out
	for at, v := range out {
		out[at], owned[v.Instance] = cat.describeGroupCopy(v), at
	}
	for _, m := range machines {
		for _, r := range m.Reservations() {
			switch at, known := owned[r.Instance]; {
			case !known && cat.releases.byID[r.Instance] != nil: // the attempt to destroy the reservation has failed
				out = append(out, volumeSetOf(cat.releases.byID[r.Instance].Copy))
			case !known:
				out = append(out, cat.orphanedSet(r))
			case len(r.Volumes) > 0:
				out[at].Volumes = r.Volumes // report the volumes with their current sizes
			}
		}
	}
	slices.SortFunc(out, func(a, b VolumeSet) int {
		return cmp.Or(
			cmp.Compare(a.Service, b.Service), cmp.Compare(uint(a.Index), uint(b.Index)), // NoIndex sorts last
			cmp.Compare(a.Instance, b.Instance),
		)
	})
	return out
}

func (cat *Catalog) orphanedSet(r placement.Reservation) VolumeSet {
	pass := cat.orphanedCopies[r.Instance]
	v := VolumeSet{
		Reservation: r, Service: placement.ServiceOf(r.Instance), Index: instance.NoIndex, State: Orphaned,
		CopyOf: *cmp.Or(r.UndeletedIndex, new(instance.NoIndex)), AsOf: pass.AsOf, CopyLineage: pass.CopyLineage,
	}
	v.Diverged = cat.mayHaveNewerData(v)
	return v
}

// findCopy returns the volumes with an instance ID. An orphan gets a new record, which has no task and belongs to no
// service yet.
func (cat *Catalog) findCopy(id string, machines []placement.Machine) (VolumeSet, error) {
	if live := cat.liveByID(id); live != nil {
		return volumeSetOf(live), nil
	}
	if cat.releases.byID[id] != nil {
		return VolumeSet{}, invalid("/", "the volumes of %s are being wiped", id)
	}
	if vol := cat.volumes[placement.ServiceOf(id)]; vol != nil {
		for _, v := range vol.unusedCopies() {
			if v.Instance == id {
				v.Agent = cat.currentAgent(v.record)
				return v, nil
			}
		}
	}
	_, r, found := placement.FindReservation(machines, id)
	if !found {
		return VolumeSet{}, fmt.Errorf("volume '%s' %w", id, definition.ErrUnknown)
	}
	// The real incarnation is unknown, and task IDs must not repeat. See lastIncarnation.
	v, unusedIncarnation := cat.orphanedSet(r), int(max(cat.now.Unix(), 0))
	v.record = copyOfInstance(&instance.Instance{
		Service: v.Service, Task: placement.TaskID(id, unusedIncarnation), Dormant: true,
		Agent: r.Agent, Host: r.Host, Role: r.Role, Ports: r.Ports, Volumes: r.Volumes,
		State: mesos.TaskState_TASK_KILLED.String(),
	})
	if reported := max(r.Generation, cat.releases.canceled[id]); reported > v.record.Generation() {
		v.record.generation = reported
	}
	return v, nil
}

// outlivesSource reports whether volumes are the standby copy of data that was wiped or lost.
func (cat *Catalog) outlivesSource(v VolumeSet) bool {
	_, c := cat.standbyByID(v.Instance)
	if c == nil || c.trust == disputed || v.State != Retained {
		return false
	}
	_, retaining := cat.mover.withSecondary(c.Source)
	return retaining == nil
}
