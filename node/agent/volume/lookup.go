package volume

import (
	"fmt"
	"maps"
	"slices"
)

// User is a container that has a volume, or will get it when it starts.
type User struct {
	Container string // the container's ID, prefixed with the IDs of its parents
	Outermost string // ID of the top-level container or cgroup that a snapshot must freeze; "" if it does not write
	PID       int    // 0 unless the container is running
}

// Lookup returns the volume with the given role and ID, after verifying its directory. Its Dir is its DataDir.
func (s *Store) Lookup(role, id string) (Volume, error) {
	if role == "" && !s.cfg.Suspended {
		return s.lookupGroupCopy(id)
	}
	var found *entry
	s.mu.Lock()
	for _, e := range s.volumes {
		if e.Key == role+"\x00"+id {
			found = e
		}
	}
	s.mu.Unlock()
	if found == nil {
		return Volume{}, fmt.Errorf("%w: %q", ErrUnknown, id)
	}
	found.busy.Lock()
	defer found.busy.Unlock()
	if found.emptied {
		return Volume{}, fmt.Errorf("%w: %q is being destroyed", ErrUnknown, id)
	}
	v, err := found.Volume, s.verify(found)
	v.History, v.Dir = s.recordedHistory(v), v.DataDir()
	return v, err
}

// PersistentVolumes returns the locations of all persistent volumes. It does no I/O.
func (s *Store) PersistentVolumes() (all []Location) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, dir := range slices.Sorted(maps.Keys(s.volumes)) {
		all = append(all, s.volumes[dir].Location())
	}
	return all
}
