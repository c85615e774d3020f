package services

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"muster/node/frameworks/services/protection"
)

const moveKeys = "move/" // followed by the ID of the move

// mover stores the moves, and applies the steps that package protection decides. See advanceMove for the whole path.
type mover struct {
	*state
	images   *images
	quotas   *quotas
	releases *releases
	backups  *backupSchedule
	standbys *standbys
}

// Moves returns all moves, oldest first.
func (s *Scheduler) Moves() (out []protection.Move) {
	for _, sv := range s.mover.moving {
		for _, m := range sv.moves {
			out = append(out, sv.copyOf(m))
		}
	}
	slices.SortFunc(out, func(a, b protection.Move) int { return protection.ByStart(&a, &b) })
	return out
}

func (sv *Service) copyOf(m *protection.Move) protection.Move {
	out := *m
	if m.Secondary != nil {
		out.Secondary = new(*m.Secondary)
	}
	if i := sv.residentAt(m.Index); i != nil {
		out.Current = new(*i)
	}
	return out
}

// residentAt returns the instance with volumes that has the given index, or nil.
func (sv *Service) residentAt(index int) (found *Instance) {
	for _, i := range sv.placed.atIndex[index] {
		if i.Resident() && (found == nil || found.Spare && !i.Spare || found.Spare == i.Spare && i.Task < found.Task) {
			found = i
		}
	}
	return found
}

func (mv *mover) find(matches func(*protection.Move) bool) (*Service, *protection.Move) {
	for _, id := range slices.Sorted(maps.Keys(mv.moving)) {
		if at := slices.IndexFunc(mv.moving[id].moves, matches); at >= 0 {
			return mv.moving[id], mv.moving[id].moves[at]
		}
	}
	return nil, nil
}

// withSecondary returns the move that holds the volumes of the given instance ID, or nil.
func (mv *mover) withSecondary(instance string) (*Service, *protection.Move) {
	return mv.find(func(m *protection.Move) bool { return m.Secondary != nil && m.Secondary.ID() == instance })
}

func (mv *mover) store(m *protection.Move) {
	mv.write(moveKeys+m.ID, m)
	mv.services[m.Service].usage.invalidate(m.Index)
	mv.changed[m.Service] = true
	mv.emit(Event{VolumeWork: true})
}

func (mv *mover) add(sv *Service, m *protection.Move) {
	sv.moves, mv.moving[sv.id] = append(sv.moves, m), sv
	slices.SortFunc(sv.moves, protection.ByStart)
	sv.usage.invalidate(m.Index)
}

// remove removes a move and destroys its secondary volumes.
func (mv *mover) remove(sv *Service, m *protection.Move) {
	if m.Active() {
		defer mv.failTogether(mv.lastSettled, m, "the move of "+m.Service+" was canceled")
	}
	mv.releaseSecondary(m)
	sv.usage.invalidate(m.Index)
	sv.moves = slices.DeleteFunc(slices.Clone(sv.moves), func(o *protection.Move) bool { return o == m })
	if len(sv.moves) == 0 {
		delete(mv.moving, sv.id)
	}
	mv.write(moveKeys+m.ID, nil)
	mv.changed[sv.id] = true
	mv.emit(Event{VolumeWork: true})
}

func (mv *mover) releaseSecondary(m *protection.Move) {
	if m.Secondary != nil && !m.InPlace() {
		mv.services[m.Service].rememberDeleted(m.Index, m.Secondary, m.Stopped)
		mv.releases.start(m.Secondary)
	}
	m.Secondary = nil
	if m.UpdatesStandby() {
		m.From = nil
	}
}

func (mv *mover) load(value []byte) error {
	m := &protection.Move{}
	if err := json.Unmarshal(value, m); err != nil {
		return err
	}
	sv := mv.services[m.Service]
	if sv == nil {
		return errNoService
	}
	if i := m.Secondary; i != nil && (mv.instance(i.ID()) != nil || mv.releases.byID[i.ID()] != nil) {
		return fmt.Errorf("the volumes of %s have another record", i.ID()) // confirming the move would delete them
	}
	if m.Active() && m.Phase != protection.Reserving && m.Secondary == nil {
		return fmt.Errorf("the move of %s has no volumes", m.Service)
	}
	mv.add(sv, m)
	mv.emit(Event{VolumeWork: true})
	if m.Secondary != nil && m.Secondary.KillPending {
		mv.track(m.Secondary, m.Secondary.TaskIDs())
	}
	if m.CopiesInstance() && m.Active() && m.Phase != protection.Reserving {
		mv.retry(m, protection.Copying) // the nodes must compare all data again, and the instance should run meanwhile
	}
	return nil
}
