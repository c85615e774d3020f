package volume

import (
	"cmp"
	"errors"
	"fmt"

	"muster/isolate/volume/lineage"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// A volume's history is stored twice. Its directory has the original. RecordsFile has a copy for file systems without
// extended attributes, and so that the agent can register while a disk is missing or hangs.

// Histories returns the history of each volume by "role/ID". It does no I/O.
func (s *Store) Histories() map[string]lineage.Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]lineage.Record{}
	for _, e := range s.volumes {
		all[e.name()] = cmp.Or(s.records.Histories[e.name()], lineage.Inferred(e.ID()))
	}
	return all
}

// recordedHistory returns the zero Record for a volume that has never been verified.
func (s *Store) recordedHistory(v Volume) lineage.Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.records.Histories[v.name()]
}

// storedHistory returns the zero Record unless the directory has a history that belongs to the volume.
func storedHistory(v Volume) (lineage.Record, error) {
	h, err := lineage.Read(v.Dir)
	if errors.Is(err, lineage.ErrNoRecord) || (err == nil && !v.ownsHistory(h.ID)) {
		return lineage.Record{}, nil
	}
	return h, err
}

// loadHistory makes the two copies of a verified volume's history agree.
func (s *Store) loadHistory(v Volume) error {
	stored, err := storedHistory(v)
	if err != nil {
		return err
	}
	h := s.recordedHistory(v)
	switch {
	case stored.ID != "":
		h.ID, h.Lineage, h.Generation = stored.ID, stored.Lineage, max(h.Generation, stored.Generation)
	case h.ID == "":
		h = lineage.Inferred(v.ID())
	}
	if s.recordHistory(v, h); h != stored {
		s.warnUnrecorded(v, s.writeHistory(v, h))
	}
	return nil
}

func (s *Store) recordHistory(v Volume, h lineage.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.records.Histories[v.name()] != h {
		s.records.Histories[v.name()], s.dirty = h, true
	}
}

// ErrNotDurable means that a change to a volume's history is in effect, but would not survive a crash.
var ErrNotDurable = errors.New("failed to write the volume's history to disk")

// writeHistory changes a volume's history, and makes at least one copy of it durable.
func (s *Store) writeHistory(v Volume, h lineage.Record) error {
	s.recordHistory(v, h)
	err := lineage.Write(v.Dir, h)
	if errors.Is(err, errors.ErrUnsupported) {
		err = s.save()
	} else {
		s.saveOrWarn()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotDurable, err)
	}
	return nil
}

// warnUnrecorded is for callers that must work on a full or read-only disk. The next Check repeats the write.
func (s *Store) warnUnrecorded(v Volume, err error) {
	if err != nil {
		s.cfg.Log.Warn("failed to record volume history; will retry", "volume_id", v.ID(), "err", err)
	}
}

// acceptHistory gives a directory that an operator has accepted the volume's history. Unless the directory has brought
// that history along, its content is unknown and starts a new lineage.
func (s *Store) acceptHistory(v Volume) error {
	h, err := storedHistory(v)
	if err != nil {
		return err
	}
	if h.ID == "" {
		h = lineage.New(v.ID())
	}
	h.Generation = max(h.Generation, s.recordedHistory(v).Generation)
	if !errors.Is(CheckComplete(v.DataDir(), h.Generation), ErrIncomplete) {
		h.Generation = max(h.Generation, generation.First)
	}
	return s.writeHistory(v, h)
}

func (s *Store) updateHistory(v Volume, change func(*lineage.Record) error) error {
	if v.IsGroupCopy() {
		return s.updateGroupHistory(v.ID(), change)
	}
	e := s.containing(v.Dir)
	if e == nil || e.Key != v.Key {
		return fmt.Errorf("%w: %q", ErrUnknown, v.ID())
	}
	v = e.Volume // Lookup returns another Dir for a nested volume
	e.busy.Lock()
	defer e.busy.Unlock()
	if err := s.verify(e); err != nil {
		return err
	}
	h := s.recordedHistory(v)
	if err := change(&h); err != nil {
		return err
	}
	if stored, err := storedHistory(v); err == nil && stored == h {
		return nil
	}
	return s.writeHistory(v, h)
}

// SetLineage records where the data of a volume that is being filled comes from.
func (s *Store) SetLineage(v Volume, lineageID string) error {
	return s.updateHistory(v, func(h *lineage.Record) error {
		h.Lineage = lineageID
		return lineage.CheckLineage(lineageID)
	})
}

// AdvanceGeneration raises a volume's generation to the expected one, and at least to generation.First. It fails with
// generation.ErrOutdated if the volume's is higher.
func (s *Store) AdvanceGeneration(v Volume, expected uint64) error {
	return s.updateHistory(v, func(h *lineage.Record) error {
		if err := named("volume "+v.ID(), CheckComplete(v.DataDir(), h.Generation)); err != nil {
			return err
		}
		h.Generation = max(h.Generation, expected, generation.First)
		return generation.Check(h.ID, h.Generation, expected)
	})
}

// AdvanceForTask advances the volumes of a task that is about to start. Whether the directories are available is left
// to Verify.
func (s *Store) AdvanceForTask(volumes []Volume, expected uint64) error {
	for _, v := range volumes { // a standby copy stays one unless all of its volumes are complete
		if s.isVacant(v) {
			return named("volume "+v.ID(), errVacant)
		}
		release := s.detachCopy(v, false)
		err := s.checkComplete(v)
		if release(); errors.Is(err, ErrIncomplete) {
			return err
		}
	}
	for _, v := range volumes {
		err := s.AdvanceGeneration(v, expected)
		if errors.Is(err, generation.ErrOutdated) || errors.Is(err, ErrIncomplete) {
			return err
		}
		s.warnUnrecorded(v, err)
	}
	return nil
}

// CheckGenerations fails with generation.ErrOutdated if a DESTROY operation expects older volumes than CheckDestroy has
// found. It does no I/O.
func (s *Store) CheckGenerations(destroyed []*mesos.Resource) error {
	for _, r := range destroyed {
		expected, err := generation.OfDestroyed(r)
		if v := FromResource(s.cfg.WorkDir, r); err == nil {
			err = generation.Check(v.ID(), s.recordedHistory(v).Generation, expected)
		}
		if err != nil {
			return fmt.Errorf("nothing was deleted: %w", err)
		}
	}
	return nil
}
