package image

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/isolate"
)

// storedUsePrecision is the precision with which the time of an image's last use survives a restart.
const storedUsePrecision = time.Minute

// maxRetained limits the services and jobs for which images are retained. A node does not learn of their deletion.
const maxRetained = 2000

// markUsed sets the time of the last use of images, and retains them for the workload, if there is one. Further
// containers of the same workload usually change too little to write and sync the whole catalog.
func (s *Store) markUsed(workload string, images []string, now time.Time) error {
	mark := func(c *catalog) {
		if workload != "" {
			c.retain(workload, images, s.uses)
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

// retain records a workload's images. Beyond maxRetained, it forgets a workload that has long had no container.
func (c *catalog) retain(workload string, images []string, containers map[isolate.ID]use) {
	c.Retained[workload] = images
	active := map[string]bool{workload: true}
	for _, u := range containers {
		if c.Retained[u.Workload] != nil {
			active[u.Workload] = true
		}
	}
	idle := slices.DeleteFunc(c.RetainedOrder, func(w string) bool { return active[w] || c.Retained[w] == nil })
	for len(idle) > 0 && len(idle)+len(active) > maxRetained {
		i := firstOfLargestGroup(idle) // so that one group cannot displace the others
		delete(c.Retained, idle[i])
		idle = slices.Delete(idle, i, i+1)
	}
	c.RetainedOrder = slices.AppendSeq(idle, maps.Keys(active))
}

// firstOfLargestGroup returns the index of the first workload of the top-level group that has the most.
func firstOfLargestGroup(workloads []string) (first int) {
	counts := map[string]int{}
	for _, w := range workloads {
		counts[topLevelGroup(w)]++
	}
	for i, w := range workloads {
		if counts[topLevelGroup(w)] > counts[topLevelGroup(workloads[first])] {
			first = i
		}
	}
	return first
}

// topLevelGroup returns "shop" for the service marathon/db.shop/TASK and for the job metronome/shop.backup/TASK.
func topLevelGroup(workload string) string {
	framework, rest, _ := strings.Cut(workload, "/")
	name, _, _ := strings.Cut(rest, "/")
	switch first, _, grouped := strings.Cut(name, "."); {
	case !grouped:
		return ""
	case framework == "metronome":
		return first
	}
	return name[strings.LastIndexByte(name, '.')+1:]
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
