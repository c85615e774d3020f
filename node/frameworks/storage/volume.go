package storage

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

// Volume holds all copies of the data of one service, or of one group volume. Each index has at most one live copy.
//
// A service's indexes are those of its instances, and its copies are reservations. Its Volume is empty if it declares no
// persistent volumes. The copies of a group volume are directories. It has one index, or one for each node.
//
// A Volume has neither an owner nor a group if only copies are left, which are being deleted or wait for a decision.
type Volume struct {
	*core
	id          string
	isDirectory bool
	owner       Service      // may be nil
	group       *groupVolume // may be nil

	copies  map[string]*Copy          // all, by ID
	live    instance.Locations[*Copy] // those that are live or lost
	passive map[string]*Copy          // those with a passRecord, by ID
	vacated map[int]uint64            // the generation from which the next copy of an index without one continues

	moves         []*Move // oldest first
	standby       standbyPlan
	searchFailure *SearchFailure          // may be nil
	mounts        []definition.GroupMount // see GroupMounts
}

// latest returns the definition from which the volume's placement and protection follow, or nil if it has none.
func (vol *Volume) latest() *definition.App {
	switch {
	case vol.owner != nil:
		return vol.owner.Latest()
	case vol.group != nil:
		return vol.group.settings
	}
	return nil
}

// active is like latest, but returns the definition that a deployment has put into effect.
func (vol *Volume) active() *definition.App {
	if vol.owner != nil {
		return vol.owner.InEffect()
	}
	return vol.latest()
}

// indexCount returns how many indexes the volume is meant to have.
func (vol *Volume) indexCount() int {
	if vol.isDirectory {
		return max(vol.live.Len(), 1)
	}
	return vol.latest().Instances
}

func (vol *Volume) isQuarantined() bool {
	if vol.group != nil {
		return vol.group.problem != ""
	}
	return vol.owner != nil && vol.owner.IsQuarantined()
}

// copyOf returns the live or lost copy of an instance, or nil if it has none.
func (vol *Volume) copyOf(i *instance.Instance) *Copy {
	if i == nil || !i.Resident() {
		return nil
	}
	return vol.liveWithID(i.ID())
}

// CopyStatus is what a scheduler can know about an instance's copy.
type CopyStatus struct {
	Generation  uint64
	Lost        bool // its node is gone
	Provisional bool // no task can have run on it
}

// StatusOf describes the copy of an instance. Without one, it has the first generation, and no flag.
func (vol *Volume) StatusOf(i *instance.Instance) CopyStatus {
	c := vol.copyOf(i)
	return CopyStatus{Generation: c.Generation(), Lost: c.IsLost(), Provisional: c.IsProvisional()}
}

func (vol *Volume) liveWithID(id string) *Copy {
	if c := vol.copies[id]; c != nil && c.hasIndex() {
		return c
	}
	return nil
}

// copyByID returns nil if the catalog has no such copy. It returns the Volume if there is one.
func (cat *core) copyByID(id string) (*Volume, *Copy) {
	if vol := cat.volumes[placement.ServiceOf(id)]; vol != nil {
		return vol, vol.copies[id]
	}
	return nil, nil
}

// liveByID returns the live or lost copy with an ID, or nil.
func (cat *core) liveByID(id string) *Copy {
	if vol, c := cat.copyByID(id); c != nil {
		return vol.liveWithID(id)
	}
	return nil
}

// InstanceAt returns the instance that has the live or lost copy of an index, or nil.
func (vol *Volume) InstanceAt(index int) *instance.Instance {
	if c := vol.liveAt(index); c != nil {
		return c.user
	}
	return nil
}

// liveAt returns the live or lost copy of an index, or nil. A spare may still share the index with it.
func (vol *Volume) liveAt(index int) *Copy {
	all := vol.live.AtIndex[index]
	if len(all) == 0 {
		return nil
	}
	return slices.MinFunc(all, func(a, b *Copy) int {
		return cmp.Or(compareBool(a.isSpare(), b.isSpare()), cmp.Compare(a.id, b.id))
	})
}

// liveCopies returns the live and lost copies by index, so that decisions do not depend on map order.
func (vol *Volume) liveCopies() []*Copy {
	return slices.SortedFunc(maps.Keys(vol.live.Of), func(a, b *Copy) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.id, b.id))
	})
}

// copiesWhere returns the copies that match, by ID.
func (vol *Volume) copiesWhere(matches func(*Copy) bool) (found []*Copy) {
	for _, c := range vol.copies {
		if matches(c) {
			found = append(found, c)
		}
	}
	return sortByID(found)
}

// highestIndex returns the highest index that is in use, or atLeast if that is higher.
func (vol *Volume) highestIndex(atLeast int) int {
	for index := range vol.live.AtIndex {
		atLeast = max(atLeast, index)
	}
	if vol.owner != nil {
		for _, i := range vol.owner.AllInstances() {
			atLeast = max(atLeast, i.Index)
		}
	}
	return atLeast
}

func (vol *Volume) unusedIndex() (index int) {
	if vol.owner != nil {
		return vol.owner.UnusedIndex()
	}
	for len(vol.live.AtIndex[index]) > 0 {
		index++
	}
	return index
}

func (vol *Volume) removeIfEmpty() {
	if vol.owner == nil && vol.group == nil && len(vol.copies) == 0 && vol.volumes[vol.id] == vol {
		delete(vol.volumes, vol.id)
	}
}

// AdvanceBackups marks the backups that are due. It must precede DeleteAll, because it decides from the copies whether
// a deletion gives up the backups too.
func (vol *Volume) AdvanceBackups(now time.Time) { vol.backups.advance(now, vol) }

// AdvanceMoves takes the next step of each move. It may stop and exchange instances.
func (vol *Volume) AdvanceMoves(now time.Time) {
	for _, m := range vol.moves {
		vol.mover.advanceMove(now, vol, m)
	}
	if vol.wantsStandby() || len(vol.passive) > 0 {
		vol.standbys.watched[vol.id] = true
	} else {
		delete(vol.standbys.watched, vol.id)
	}
}

// DeleteAll deletes the copies of a deleted service, none of whose instances has a task.
func (vol *Volume) DeleteAll() {
	for _, c := range vol.liveCopies() {
		vol.discard(c)
	}
	for _, m := range vol.moves {
		vol.mover.remove(vol, m)
	}
	vol.standbys.remove(vol, vol.passiveCopies()...)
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

// setKey sets a key of a map, which it allocates if necessary.
func setKey[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}
