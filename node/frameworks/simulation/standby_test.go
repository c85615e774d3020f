package simulation

import (
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

// copyState is what the model knows about a persistent volume that has had a complete pass.
type copyState struct {
	reported   uint64 // the last write of the latest pass that a scheduler has stored
	expendable bool   // since its last pass, another copy has got its writes, or a user has given it up
}

func (v *volume) isStandby() bool { return v.standby != nil && v.generation == 0 }

// lastWrite returns 0 for an empty volume.
func (v *volume) lastWrite() uint64 {
	if len(v.content) == 0 {
		return 0
	}
	return v.content[len(v.content)-1]
}

func (v *volume) continues(earlier *volume) bool {
	return len(earlier.content) == 0 || slices.Contains(v.content, earlier.lastWrite())
}

// readable returns the first volume of a reservation and its node. The volume is nil if the node lacks it, and both are
// nil if the node cannot tell.
func (w *world) readable(r placement.Reservation) (*node, *volume) {
	if r.Role == "" {
		return w.groupCopyAt(r)
	}
	switch n, list := w.directoriesOf(&storage.Copy{Agent: r.Agent, Volumes: r.Volumes}); {
	case n == nil || n.unmounted:
		return nil, nil
	case list == nil:
		return n, nil
	default:
		return n, list[0]
	}
}

// observeStandbys records which copies a user has given up by removing the field standby.
func (w *world) observeStandbys() {
	for _, v := range w.copies {
		if a := w.scheduler().Storage().App(placement.ServiceOf(v.instance)); a != nil && a.Standby == nil {
			v.standby.expendable = true
		}
	}
}

// recordPassReport records that the scheduler relies on the data of a pass, once the batch is stored.
func (w *world) recordPassReport(b *batch, r protection.PassReport) {
	if w.oracle == nil || r.Error != "" || r.Deferred {
		return
	}
	for _, v := range w.copies {
		if v.instance == r.Copy && v.passed.Equal(r.Time) && v.standby.reported != v.lastWrite() && w.isListed(v) {
			lastWrite := v.lastWrite()
			b.stored = append(b.stored, func() { v.standby.reported = lastWrite })
		}
	}
}

// isListed reports whether the scheduler still wants a volume.
func (w *world) isListed(v *volume) bool {
	return slices.ContainsFunc(w.scheduler().Storage().Volumes(nil), func(set storage.VolumeSet) bool {
		return set.Instance == v.instance && set.State != storage.Wiping
	})
}

// checkPass is called before a pass replaces the data of a standby copy.
func (w *world) checkPass(target *volume, from *capture) {
	source := &volume{content: from.content}
	w.logf("pass from %s to %s with %v", from.source.id, target.id, source.content)
	if !source.continues(target) {
		w.fail("copy-overwritten", "%s loses write %d in a pass from %s", target.id, target.lastWrite(), from.source.id)
	}
	if target.role == "" { // checkGroupErasure covers the deletion of these
		return
	}
	if target.standby == nil {
		target.standby, w.copies = &copyState{}, append(w.copies, target)
	}
	for _, other := range w.copies {
		other.standby.expendable = other.standby.expendable || source.continues(other)
	}
	target.standby.expendable = w.oracle == nil || !w.isListed(target)
}

func (w *world) checkCopyErasure(v *volume, how string) {
	if v.isStandby() && v.standby.reported > 0 && !v.standby.expendable && !w.oracle.deletable[v.instance] {
		w.fail("copy-lost", "the standby copy %s is %s, and no other has write %d", v.instance, how, v.lastWrite())
	}
}

// giveUpCopies records that a user is deleting an index's retained volumes, which includes their standby copies.
func (w *world) giveUpCopies(service string, index int) {
	for _, set := range w.scheduler().Storage().Volumes(nil) {
		if v := w.created[set.Volumes[0].ID]; set.Service == service && set.CopyOf == index &&
			set.State == storage.Retained && v != nil && v.isStandby() {
			v.standby.expendable = true
		}
	}
}

// checkRecoveryChoice compares the chosen copy with the lost volume, and with the standby copies that are available.
func (w *world) checkRecoveryChoice(chosen, lost *volume) {
	if chosen == nil || lost == nil || len(chosen.content) == 0 || len(lost.content) == 0 {
		return
	}
	if chosen.content[0] != lost.content[0] {
		w.fail("recovery-choice", "%s has never had the data of %s", chosen.instance, lost.instance)
	}
	for _, set := range w.scheduler().Storage().Volumes(nil) {
		_, v := w.readable(set.Reservation)
		if set.State == storage.Standby && !set.AsOf.IsZero() && v != nil && v.isStandby() && lost.continues(v) &&
			v.standby.reported > chosen.lastWrite() {
			w.fail("recovery-choice", "%s is older than %s", chosen.instance, v.instance)
		}
	}
}

// pendingStandby describes an instance that does not have exactly one standby copy, with all writes and on another node.
func (w *world) pendingStandby() string {
	all := w.scheduler().Storage().Volumes(nil)
	for _, set := range all {
		a := w.scheduler().Storage().App(set.Service)
		if a == nil || set.State != storage.InUse {
			continue
		}
		copies := slices.DeleteFunc(slices.Clone(all), func(c storage.VolumeSet) bool {
			return c.State != storage.Standby || c.Service != set.Service || c.CopyOf != set.Index
		})
		if a.Standby == nil && len(copies) == 0 {
			continue
		}
		if a.Standby == nil || len(copies) != 1 {
			return fmt.Sprintf("%s has %d standby copies: %+v", set.Instance, len(copies), w.scheduler().Storage().Standbys())
		}
		if _, r, _ := placement.FindReservation(w.machines(), copies[0].Instance); r.Cost.ByName()["cpus"] > 0 {
			return fmt.Sprintf("the standby copy of %s has more than volumes: %+v", set.Instance, r)
		}
		own, source := w.readable(set.Reservation)
		if n, v := w.readable(copies[0].Reservation); v == nil || source == nil || n == own || !v.continues(source) {
			return fmt.Sprintf("the standby copy of %s is not current: %+v", set.Instance, w.scheduler().Storage().Standbys())
		}
	}
	return ""
}

// deleteAllData also wipes the orphans that a restored snapshot or a node that was declared gone can leave.
func (w *world) deleteAllData() string {
	w.restoreNodes() // a drain may have waited for an instance
	restored := slices.ContainsFunc(w.scenario.steps, func(s step) bool { return s.op == "recover" })
	for _, v := range w.scheduler().Storage().Volumes(w.machines()) {
		if v.State == storage.Orphaned && (restored || w.wasGone(v.Agent)) {
			w.instanceWiped(v.Instance)
			w.request(func(s *services.Scheduler, now time.Time) error {
				return s.Storage().WipeVolumes(now, v.Instance, w.machines())
			})
		}
	}
	return w.deleteEverything()
}

// wasGone reports whether an agent's machine has returned after it was declared gone.
func (w *world) wasGone(agent string) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		return n.id == agent && slices.ContainsFunc(n.ids, func(id string) bool { return w.goneAgents[id] })
	})
}
