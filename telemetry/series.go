package telemetry

import (
	"maps"
	"slices"
	"time"
)

// Series holds the usage of a set of tasks over time, oldest first.
type Series struct {
	Day    []Point `json:"day"`    // one point for each StepLen, including the current step and terminated tasks
	Recent []Point `json:"recent"` // one point for each RecentResolution of the last minute
}

// Point is the usage of a set of tasks during one interval. Memory is in bytes.
type Point struct {
	Time    int64   `json:"time"`  // start of the interval, in Unix seconds
	Tasks   int     `json:"tasks"` // number of tasks that were measured
	CPUs    float32 `json:"cpus"`  // sum of the tasks' means
	Mem     float32 `json:"mem"`
	CPUsMax float32 `json:"cpus_max"` // highest value of any one task
	MemMax  float32 `json:"mem_max"`
}

// Series returns the combined usage of the selected tasks. The field Day is empty unless withDay is set.
func (h *History) Series(selects func(Reading) bool, withDay bool) Series {
	h.mu.Lock()
	defer h.mu.Unlock()
	day, recent := points{}, points{}
	for _, p := range h.tasks {
		if !selects(p.use) {
			continue
		}
		if withDay {
			day.addSteps(append(p.day.list(), p.sums.step()), p.step)
		}
		grains := p.recent.list()
		for i, g := range grains {
			at := time.Unix(0, (p.grain.number-int64(len(grains)-i))*int64(RecentResolution))
			recent.add(at, Step{g[0], g[0], g[1], g[1], true})
		}
	}
	for _, e := range h.ended {
		if withDay && selects(e.use) {
			day.addSteps(e.day, e.step-1)
		}
	}
	return Series{day.sorted(), recent.sorted()}
}

// points is keyed by Point.Time.
type points map[int64]Point

// addSteps adds consecutive steps, of which the last has the given index.
func (all points) addSteps(steps []Step, last int64) {
	for i, s := range steps {
		all.add(stepTime(last-int64(len(steps)-1-i)), s)
	}
}

func (all points) add(at time.Time, s Step) {
	if s.Seen {
		p := all[at.Unix()]
		all[at.Unix()] = Point{
			at.Unix(), p.Tasks + 1, p.CPUs + s.CPUs, p.Mem + s.Mem, max(p.CPUsMax, s.CPUsMax), max(p.MemMax, s.MemMax),
		}
	}
}

func (all points) sorted() []Point {
	out := make([]Point, 0, len(all))
	for _, at := range slices.Sorted(maps.Keys(all)) {
		out = append(out, all[at])
	}
	return out
}
