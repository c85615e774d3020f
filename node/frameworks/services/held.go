package services

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
)

// An operation in a recovered state may since have finished, or have been canceled or reverted. A recovery therefore
// removes it from the state, so that no leader of any release resumes it. Confirming it issues a new request.

// HeldOperations returns the operations that wait for a confirmation.
func (s *Scheduler) HeldOperations() []recovery.HeldOperation {
	if s.recoverer.current == nil {
		return nil
	}
	return slices.Clone(s.recoverer.current.Held)
}

// holdOperations keeps the services from deleting data without a new request. The catalog does the same for its moves.
func (s *Scheduler) holdOperations() {
	for _, id := range slices.Sorted(maps.Keys(s.services)) {
		sv := s.services[id]
		if sv.App == nil && len(sv.Instances) > 0 {
			s.holdDeletion(sv)
		}
		if indexes := sv.unfinishedIndexes(); len(indexes) > 0 {
			s.recoverer.current.Unfinished[id] = indexes
		}
	}
	s.recoverer.current.RetentionHeld = slices.DeleteFunc(s.storage.IDs(), func(id string) bool {
		return backupsKept(s.storage.App(id)) == 0
	})
	for _, d := range s.deployments {
		d.Undo = time.Time{} // rolling back the creation of a service deletes it
		s.write(deploymentKeys+d.ID, d)
	}
}

// backupsKept returns 0 if a definition, which may be nil, deletes no backups.
func backupsKept(a *definition.App) int {
	if a == nil || a.Backup == nil {
		return 0
	}
	return a.Backup.Keep
}

// holdDeletion gives a service its definition back. If its instances were already stopping, it stays scaled to 0.
func (s *Scheduler) holdDeletion(sv *Service) {
	if sv.Active == nil { // the definition is unreadable, so the volumes become orphans
		for _, i := range sv.sortedInstances() {
			if i.Resident() {
				sv.volume.Orphan(i)
			} else {
				sv.deleteInstance(i)
			}
		}
		return
	}
	s.namespace.define(sv, sv.Active)
	sv.store()
	if d := sv.deployment; d != nil {
		delete(d.Previous, sv.id)
		for n := range d.Steps {
			d.Steps[n].Actions = slices.DeleteFunc(d.Steps[n].Actions, func(a Action) bool { return a.App == sv.id })
		}
	}
	s.recoverer.current.Hold(recovery.HeldOperation{
		Kind: recovery.HeldDeletion, Target: sv.id, What: "delete the service " + sv.id + " and its volumes",
	})
}

// obsolete returns why an operation no longer applies, or "".
func (s *Scheduler) obsolete(h recovery.HeldOperation) string {
	if h.Kind == recovery.HeldDeletion && s.App(h.Target) == nil {
		return "the service no longer exists"
	}
	return s.storage.WhyObsolete(h)
}

// repeat issues the request for a held operation again.
func (s *Scheduler) repeat(now time.Time, h recovery.HeldOperation, machines []placement.Machine) error {
	if why := s.obsolete(h); why != "" {
		return invalid("/id", "%s no longer applies, because %s: discard it", h.ID(), why)
	}
	if h.Kind == recovery.HeldDeletion {
		_, err := s.Apply(now, Change{h.Target: nil}, true)
		return err
	}
	return s.storage.Repeat(now, h, machines)
}
