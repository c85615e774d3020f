package simulation

import (
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
)

// This file damages the standby copies of both kinds of volume, and imitates their checks.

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

func (i *integrity) finishPass() {
	if *i == detected {
		*i = intact
	}
}

// integrityOf returns nil if no node has the copy.
func (w *world) integrityOf(r placement.Reservation) *integrity {
	id := r.Volumes[0].ID
	for _, n := range w.nodes {
		if v := n.volumes[id]; v != nil {
			return &v.integrity
		}
		if r.Role == "" && n.groups.find(id) != nil {
			return &n.groups.find(id).integrity
		}
	}
	return nil
}

// damageCopy damages the Nth standby copy. It spares one that a move has already read.
func (w *world) damageCopy(st step) {
	w.request(func(s *services.Scheduler, _ time.Time) error {
		all := slices.DeleteFunc(s.Volumes(nil), func(v services.VolumeSet) bool {
			isRead := func(m protection.Move) bool { return m.Reads(v.Instance) }
			return v.State != services.Standby || v.AsOf.IsZero() || slices.ContainsFunc(s.Moves(), isRead) ||
				!w.isUnused(v.Reservation)
		})
		if len(all) > 0 {
			*w.integrityOf(all[st.number(0)%len(all)].Reservation) = decayed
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

// failsCheck imitates the check with which the worker begins a recovery or an attachment.
func (w *world) failsCheck(m protection.Move) bool {
	return m.Phase == protection.Copying && m.RestoresCopy() && m.OnDamage == protection.AvoidDamage &&
		w.isUnused(m.From.Reservation()) && !w.integrityOf(m.From.Reservation()).verify()
}

// learnConditions does what the API does before a recovery.
func (w *world) learnConditions(now time.Time) {
	for _, v := range w.scheduler().CopiesWithUnknownCondition(now) {
		if w.isUnused(v.Reservation) && *w.integrityOf(v.Reservation) == detected {
			w.scheduler().RecordCondition(v.Instance, protection.Condition{Reported: now, Damage: damagedFile})
		}
	}
}

// startRecovery starts a move, and records whether the user has accepted damage for it and its companions.
func (w *world) startRecovery(now time.Time, r services.MoveRequest) (protection.Move, error) {
	w.learnConditions(now)
	m, err := w.scheduler().StartMove(now, r, w.machines())
	if err == nil && r.OnDamage == protection.AcceptDamage {
		w.oracle.forced[m.ID] = true
	}
	return m, err
}

// checkIntact is called when a move has switched to the data of a copy.
func (w *world) checkIntact(m protection.Move, known *moveModel) {
	if known.readsDamage && !w.oracle.forced[m.ID] && !w.oracle.forced[m.Together] {
		w.fail("starts-damaged", "the %s of %s has switched to a damaged copy", m.Kind, m.Service)
	}
}

func damagePolicy(st step) protection.DamagePolicy {
	return st.op == "force-volume" || st.op == "force-project"
}
