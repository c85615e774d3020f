package simulation

import (
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

// This file damages the standby copies of both kinds of volume.

// integrity is the state of a copy's files.
type integrity int

const (
	intact   integrity = iota
	decayed            // a pass sends only the source's changes, so it does not repair this
	detected           // the node has stored a failed check, so the next pass compares all data
)

const damagedFile = `"data/1" is missing`

func (i *integrity) verify() (ok bool) {
	if *i == decayed {
		*i = detected
	}
	return *i == intact
}

// finishPass repairs the copy if the pass has compared all data, and reports whether it has.
func (i *integrity) finishPass(compared bool) (repaired bool) {
	repaired = *i == detected || (*i == decayed && compared)
	if repaired {
		*i = intact
	}
	return repaired
}

// directoryOf returns the first volume of a reservation, or nil if no node has it.
func (w *world) directoryOf(r placement.Reservation) *volume {
	for _, n := range w.nodes {
		if v := n.findVolume(r.Role, r.Volumes[0].ID); v != nil {
			return v
		}
	}
	return nil
}

// damageCopy damages the Nth standby copy. It spares one that a move has already read.
func (w *world) damageCopy(st step) {
	w.request(func(s *services.Scheduler, _ time.Time) error {
		all := slices.DeleteFunc(s.Storage().Volumes(nil), func(v storage.VolumeSet) bool {
			isRead := func(m storage.Move) bool { return m.Reads(v.Instance) }
			return v.State != storage.Standby || v.AsOf.IsZero() || slices.ContainsFunc(s.Storage().Moves(), isRead) ||
				!w.isUnused(v.Reservation)
		})
		if len(all) > 0 {
			w.directoryOf(all[st.number(0)%len(all)].Reservation).integrity = decayed
		}
		return nil
	})
}

// isUnused reports whether a reachable node has a copy that no task has used.
func (w *world) isUnused(r placement.Reservation) bool {
	if r.Role == "" {
		_, c := w.groupCopyAt(r)
		return c != nil && c.generation == 0
	}
	_, v := w.readable(r)
	return v != nil && v.generation == 0
}

// observeDamage records whether a move's copy is damaged, up to the batch in which the worker reports it as copied.
func (w *world) observeDamage(m storage.Move, known *moveModel) {
	if v := known.reading; v != nil && v.generation == 0 {
		known.readsDamage = v.integrity != intact
	}
	known.reading = nil
	if m.Phase == storage.Copying && m.RestoresCopy() {
		known.reading = w.directoryOf(m.From.Reservation())
	}
}

// learnConditions does what the API does before a recovery.
func (w *world) learnConditions(now time.Time) {
	for _, v := range w.scheduler().Storage().CopiesWithUnknownCondition(now) {
		if w.isUnused(v.Reservation) && w.directoryOf(v.Reservation).integrity == detected {
			w.scheduler().Storage().RecordCondition(v.Instance, protection.Condition{Reported: now, Damage: damagedFile})
		}
	}
}

// startRecovery starts a move, and records whether the user has accepted damage for it and its companions.
func (w *world) startRecovery(now time.Time, r storage.MoveRequest) (storage.Move, error) {
	w.learnConditions(now)
	m, err := w.scheduler().Storage().StartMove(now, r, w.machines())
	if err == nil && r.OnDamage == protection.AcceptDamage {
		w.oracle.forced[m.ID] = true
	}
	return m, err
}

// checkIntact is called when a move has switched to the data of a copy.
func (w *world) checkIntact(m storage.Move, known *moveModel) {
	if known.readsDamage && !w.oracle.forced[m.ID] && !w.oracle.forced[m.Together] {
		w.fail("starts-damaged", "the %s of %s has switched to a damaged copy", m.Kind, m.Service)
	}
}

func damagePolicy(st step) protection.DamagePolicy {
	return st.op == "force-volume" || st.op == "force-project"
}
