package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
)

// An operation in a recovered state may since have finished, or have been canceled or reverted. A recovery therefore
// removes it from the state, so that no leader of any release resumes it. Confirming it issues a new request.

// Kinds of a HeldOperation, in addition to those of a Move.
const (
	HeldWipe     = "wipe"
	HeldDeletion = "deletion"

	// These cannot be confirmed. The operator repeats the original command instead.
	HeldMaintenance = "maintenance"
	HeldDrain       = "drain"
	LaterPushes     = "push" // a notice about the image pushes that the recovered state may lack
)

// HeldOperation is an operation that was in progress in the recovered state.
type HeldOperation struct {
	Kind   string `json:"kind"`
	Target string `json:"target"` // a service ID, or the name of an object outside this scheduler
	What   string `json:"what"`   // completes the sentence "muster was about to …"

	Move  *Move     `json:"move,omitempty"`
	Wiped *Instance `json:"wiped,omitempty"`
}

// ID identifies the operation in requests.
func (h HeldOperation) ID() string { return differenceID(h.Kind, h.What) }

// HeldOperations returns the operations that wait for a confirmation.
func (s *Scheduler) HeldOperations() []HeldOperation {
	if s.recovery == nil {
		return nil
	}
	return slices.Clone(s.recovery.Held)
}

func (r *recovery) hold(h HeldOperation) {
	r.removeHeld(h.ID()) // an earlier recovery may have held it too
	r.Held = append(r.Held, h)
}

func (r *recovery) removeHeld(id string) {
	r.Held = slices.DeleteFunc(r.Held, func(h HeldOperation) bool { return h.ID() == id })
}

// holdOperations removes everything from the store that could overwrite or delete data without a new request.
func (s *Scheduler) holdOperations() {
	for _, id := range slices.Sorted(maps.Keys(s.releases.byID)) {
		s.holdWipe(s.releases.byID[id].Instance)
		s.finishRelease(s.releases.byID[id])
	}
	for _, id := range slices.Sorted(maps.Keys(s.services)) {
		sv := s.services[id]
		for _, m := range sv.moves {
			s.holdMove(sv, m)
		}
		for _, i := range sv.sortedInstances() {
			if i.Wipe {
				s.holdWipe(new(*i))
			}
			i.Wipe, i.Provisional, i.Unverified = false, false, false // a task may have written since
			s.storeInstance(i)
		}
		if sv.App == nil && len(sv.Instances) > 0 {
			s.holdDeletion(sv)
		}
		if indexes := sv.unfinishedIndexes(); len(indexes) > 0 {
			s.recovery.Unfinished[id] = indexes
		}
		if backupsKept(sv.App) > 0 {
			s.recovery.RetentionHeld = append(s.recovery.RetentionHeld, id)
		}
	}
	for id := range s.undeleted {
		s.dropUndeletedRecord(id) // other volumes may have replaced these since
	}
	for _, d := range s.deployments {
		d.Undo = time.Time{} // rolling back the creation of a service deletes it
		s.write(deploymentKeys+d.ID, d)
	}
}

// backupsKept returns 0 if a definition, which may be nil, deletes no backups.
func backupsKept(a *app.App) int {
	if a == nil || a.Backup == nil {
		return 0
	}
	return a.Backup.Keep
}

func (s *Scheduler) holdWipe(i *Instance) {
	s.recovery.hold(HeldOperation{
		Kind: HeldWipe, Target: i.Service, Wiped: i,
		What: fmt.Sprintf("delete the volumes of %s on %s", i.ID(), i.Host),
	})
}

// holdMove also removes a finished move, whose retained volumes may be in use again. They become orphans.
func (s *Scheduler) holdMove(sv *Service, m *Move) {
	s.write(moveKeys+m.ID, nil)
	if i := sv.residentAt(m.Index); i != nil {
		m.Source = i.ID()
	}
	h := HeldOperation{Kind: m.Kind, Target: m.Service, Move: m}
	switch instance := fmt.Sprintf("instance %d of %s", m.Index, m.Service); {
	case !m.Active():
		return
	case m.Reverting:
		h.Kind, h.What = Revert, fmt.Sprintf("return %s to its previous volumes on %s", instance, m.Standby.Host)
	case m.Kind == Restore:
		h.What = fmt.Sprintf("replace the data of %s with %s", instance, cmp.Or(m.Archive, "an uploaded backup"))
	default:
		h.What = fmt.Sprintf("move %s from %s to %s", instance, m.FromHost, m.Host)
	}
	s.recovery.hold(h)
}

// holdDeletion gives a service its definition back. If its instances were already stopping, it stays scaled to 0.
func (s *Scheduler) holdDeletion(sv *Service) {
	if sv.Active == nil { // the definition is unreadable, so the volumes become orphans
		for _, i := range sv.sortedInstances() {
			s.deleteInstance(sv, i)
		}
		return
	}
	s.define(sv, sv.Active)
	s.storeService(sv)
	if d := sv.deployment; d != nil {
		delete(d.Previous, sv.id)
		for n := range d.Steps {
			d.Steps[n].Actions = slices.DeleteFunc(d.Steps[n].Actions, func(a Action) bool { return a.App == sv.id })
		}
	}
	s.recovery.hold(HeldOperation{
		Kind: HeldDeletion, Target: sv.id, What: "delete the service " + sv.id + " and its volumes",
	})
}

// obsolete returns why an operation no longer applies, or "".
func (s *Scheduler) obsolete(h HeldOperation) string {
	switch sv := s.services[h.Target]; {
	case h.Wiped != nil:
		if _, m := s.moveWithStandby(h.Wiped.ID()); m != nil || s.instance(h.Wiped.ID()) != nil {
			return "an instance uses these volumes"
		}
		if f := s.sightingOf(h.Wiped.ID()); f != nil && f.usedSince(h.Wiped) {
			return "an instance has used these volumes since"
		}
	case h.Move == nil && h.Kind != HeldDeletion:
	case sv == nil || sv.App == nil:
		return "the service no longer exists"
	case h.Move == nil:
	case h.Kind == Restore && h.Move.Archive == "":
		return "the upload must be repeated"
	default:
		if i := sv.residentAt(h.Move.Index); i != nil && i.ID() != h.Move.Source {
			return "the instance has since switched to other volumes, on " + i.Host
		}
	}
	return ""
}

// repeat issues the request for a held operation again.
func (s *Scheduler) repeat(now time.Time, h HeldOperation, machines []placement.Machine) (err error) {
	if why := s.obsolete(h); why != "" {
		return invalid("/id", "%s no longer applies, because %s: discard it", h.ID(), why)
	}
	switch m := h.Move; h.Kind {
	case HeldWipe:
		if s.releases.byID[h.Wiped.ID()] == nil {
			s.startRelease(h.Wiped)
		}
	case HeldDeletion:
		_, err = s.Apply(now, Change{h.Target: nil}, true)
	case Revert:
		err = s.AttachVolumes(now, m.Standby.ID(), m.Index, machines)
	case Relocation, Restore:
		_, err = s.StartMove(now, MoveRequest{
			Kind: m.Kind, Service: m.Service, Index: &m.Index, Agent: m.Agent, Archive: m.Archive, Secret: m.Secret,
		}, machines)
	}
	return err
}
