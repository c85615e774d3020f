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

const (
	// minLargeGroup is the number of workloads from which a group loses its own before older ones of other groups.
	minLargeGroup = maxRetained / 20
	maxGroupDepth = 8 // limits the time that an eviction takes
)

// firstOfLargestGroup returns the index of the first workload of the group that has the most. It compares the top-level
// groups, then the subgroups of the largest, and so on while there is a large one. Workloads directly in a group count
// as one subgroup.
func firstOfLargestGroup(workloads []string) int {
	paths, candidates := make([][]string, len(workloads)), make([]int, len(workloads))
	for i, w := range workloads {
		paths[i], candidates[i] = append(groupPath(w), ""), i
	}
	for depth := range maxGroupDepth {
		counts := map[string]int{}
		for _, i := range candidates {
			counts[paths[i][depth]]++
		}
		first := slices.MaxFunc(candidates, func(a, b int) int { return counts[paths[a][depth]] - counts[paths[b][depth]] })
		largest := paths[first][depth]
		if counts[largest] < minLargeGroup {
			break
		}
		if largest == "" {
			return first
		}
		candidates = slices.DeleteFunc(candidates, func(i int) bool { return paths[i][depth] != largest })
	}
	return candidates[0]
}

// groupPath returns [shop eu] for the service marathon/db.eu.shop/TASK and for the job metronome/shop.eu.backup/TASK.
func groupPath(workload string) []string {
	framework, rest, _ := strings.Cut(workload, "/")
	name, _, _ := strings.Cut(rest, "/")
	path := strings.Split(name, ".")
	if framework != "metronome" {
		slices.Reverse(path)
	}
	return path[:len(path)-1]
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
