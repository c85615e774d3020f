package image

import (
	"slices"
	"time"
)

// storedUsePrecision is the precision with which the time of an image's last use survives a restart.
const storedUsePrecision = time.Minute

// markUsed sets the time of the last use of images, and retains them for the workload, if there is one. Further
// containers of the same workload usually change too little to write and sync the whole catalog.
func (s *Store) markUsed(workload string, images []string, now time.Time) error {
	mark := func(c *catalog) {
		if workload != "" {
			c.Retained[workload] = images
		}
		for _, id := range images {
			img := *c.Images[id] // copy, because readers may hold the old pointer
			img.Used = now
			c.Images[id] = &img
		}
	}
	s.mu.Lock()
	stored := s.catalog.hasUse(workload, images, now)
	if stored {
		mark(&s.catalog)
	}
	s.mu.Unlock()
	if stored {
		return nil
	}
	return s.updateCatalog(mark)
}

// hasUse reports whether the catalog already has an equivalent use of the images.
func (c *catalog) hasUse(workload string, images []string, now time.Time) bool {
	for _, id := range images {
		if !c.Images[id].Used.Truncate(storedUsePrecision).Equal(now.Truncate(storedUsePrecision)) {
			return false
		}
	}
	return workload == "" || slices.Equal(c.Retained[workload], images)
}
