package secrets

import (
	"strings"

	"muster/node/secrets/catalog"
)

// deleteDropped adds to writes the deletion of the versions that old has and next lacks.
func (s *Store) deleteDropped(writes map[string][]byte, old, next record) {
	for number, id := range old.IDs {
		if next.IDs[number] == id {
			continue
		}
		writes[versionKeys+id] = nil
		for n := range s.parts(id) {
			writes[dataKey(id, n)] = nil
		}
	}
}

// deleteOrphans adds to writes the deletion of the versions to which no stored record refers. An interrupted change
// leaves them. It reads all records, and the caller must hold the table's lock.
func (s *Store) deleteOrphans(writes map[string][]byte) error {
	live := map[string]bool{recordsID: true}
	for _, kind := range []catalog.Kind{catalog.Secret, catalog.Config} {
		all, err := s.records(kind)
		if err != nil {
			return err
		}
		for _, r := range all {
			for _, id := range r.IDs {
				live[id] = true
			}
		}
	}

	for name := range s.entries() {
		isVersion := strings.HasPrefix(name, versionKeys) || strings.HasPrefix(name, dataKeys)
		if isVersion && !live[strings.Split(name, "/")[1]] {
			writes[name] = nil
		}
	}
	return nil
}

// replace calls write, which must commit the given deletions together with the change from old to next. next is the
// zero value if the item is removed. The caller must hold the table's lock.
func (s *Store) replace(old, next record, write func(deletions map[string][]byte) error) error {
	term := s.cfg.Terms.Current()
	deletions := map[string][]byte{}
	if s.sweptIn != term {
		if err := s.deleteOrphans(deletions); err != nil {
			return err
		}
	}
	s.deleteDropped(deletions, old, next)

	s.sweptIn = nil
	defer s.updateUsage(old.Kind, old.Name)
	if err := write(deletions); err != nil {
		return err
	}
	s.sweptIn = term
	return nil
}
