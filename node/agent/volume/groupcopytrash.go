package volume

import (
	"errors"
	"os"
	"path/filepath"

	"muster/isolate/lib/durable"
	"muster/isolate/volume/lineage"
	"muster/node/agent/trash"
	"muster/offers/extension/generation"
)

func (s *Store) binOf(c groupCopy) string { return filepath.Join(s.diskOf(c), "trash") }

// DiscardGroupCopy moves a copy that is not installed to the trash, unless it has a higher generation than expected.
// A blank copy is removed instead. RecallGroupCopy is the inverse, whereas UndeleteDirectory creates another volume.
func (s *Store) DiscardGroupCopy(id string, expected uint64) error {
	v, err := s.lookupGroupCopy(id)
	if errors.Is(err, ErrUnknown) {
		return nil
	} else if err != nil {
		return err
	}
	if s.DetachCopy != nil {
		defer s.DetachCopy(v, true)()
	}
	s.arranging.Lock()
	defer s.arranging.Unlock()
	if v, err = s.lookupGroupCopy(id); err != nil {
		return err
	}
	if err := generation.Check(id, v.History.Generation, expected); err != nil {
		return err
	}
	if v.CopyID != "" {
		return ErrInUse
	}
	c, _ := parseGroupCopy(id) // lookupGroupCopy has checked it
	item := trash.Item{Location: DiscardedLocation(id), History: v.History}
	item.History.ID = item.Path
	blank, err := IsBlank(v.Dir, v.History.Generation)
	if blank && err == nil && os.Remove(v.Dir) == nil {
		return durable.SyncDir(filepath.Dir(v.Dir))
	}
	item.Incomplete = blank || err != nil || CheckComplete(v.Dir, v.History.Generation) != nil
	if _, err := s.Trash.Put(s.binOf(c), v.Dir, "", item); err != nil {
		return err
	}
	s.dropShelvedRecord(c.at, v.History)
	return nil
}

// RecallGroupCopy takes a discarded copy out of the trash, and shelves it under an ID with the same DiscardedLocation.
func (s *Store) RecallGroupCopy(id string) error {
	s.arranging.Lock()
	defer s.arranging.Unlock()
	c, err := parseGroupCopy(id)
	if err != nil {
		return err
	}
	entries, err := s.Trash.List(s.binOf(c))
	for _, e := range entries {
		if e.Location != DiscardedLocation(id) {
			continue
		}
		if e.Incomplete {
			return ErrIncomplete
		}
		if err := s.makeShelf(c); err != nil {
			return err
		}
		h := e.History
		h.ID = id
		return s.Trash.Restore(e, s.shelfOf(c), func() error { return lineage.Write(s.shelfOf(c), h) })
	}
	if err == nil {
		_, err = s.lookupGroupCopy(id)
	}
	return err
}

// DiscardedLocation returns the location under which the trash has a copy, or the zero value for a malformed ID.
func DiscardedLocation(id string) Location {
	c, err := parseGroupCopy(id)
	if err != nil {
		return Location{}
	}
	return Location{Group: c.at.Group, Path: c.at.Path + "~" + c.uuid[:8]}
}

// dropShelvedRecord lets a new volume use the name of one whose last installed copy has been deleted.
func (s *Store) dropShelvedRecord(at Location, deleted lineage.Record) {
	if _, err := s.lookupGroupVolume(at); !errors.Is(err, ErrUnknown) {
		return
	}
	s.mu.Lock()
	if h := s.records.Groups[s.groupKey(at)]; h.Lineage == deleted.Lineage && h.Generation == deleted.Generation {
		delete(s.records.Groups, s.groupKey(at))
		s.dirty = true
	}
	s.mu.Unlock()
	s.saveOrWarn()
}
