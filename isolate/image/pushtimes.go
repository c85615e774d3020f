package image

import (
	"maps"
	"time"
)

// SetHeldNames records the names of the images whose blobs are held, and when each was pushed.
func (s *Store) SetHeldNames(pushed map[string]time.Time) error {
	s.mu.Lock()
	unchanged := maps.EqualFunc(s.catalog.HeldNames, pushed, time.Time.Equal)
	s.mu.Unlock()
	if unchanged {
		return nil
	}
	return s.updateCatalog(func(c *catalog) { c.HeldNames = pushed })
}

// PushTimes returns when each held or cached pushed image was pushed, by name.
func (s *Store) PushTimes() map[string]time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	times := map[string]time.Time{}
	maps.Copy(times, s.catalog.HeldNames)
	for name, n := range s.catalog.Names {
		if n.Source.isPushed() && n.Source.Resolved.After(times[name]) {
			times[name] = n.Source.Resolved
		}
	}
	return times
}
