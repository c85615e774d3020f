package replay

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"muster/telemetry/estimate"
)

// Placement configures the synthetic assignment of tasks to machines. It is ignored for a trace that records the node
// of every task, unless IgnoreNodes is set.
type Placement struct {
	IgnoreNodes bool          // ignore the nodes recorded in the trace
	Machines    int           // number of machines [enough for the peak allocation]
	Cores       float64       // cores per machine [48]
	LongRunning float64       // fraction of tasks that run for their whole series [0.5]
	Lifetime    time.Duration // mean lifetime of the remaining tasks; a series then continues as a new task [72h]
	Seed        uint64
}

// Defaults for Placement.Lifetime and for the prediction horizon.
const (
	DefaultLifetime = 72 * time.Hour
	DefaultHorizon  = time.Hour
)

func (p Placement) withDefaults() Placement {
	if p.Cores <= 0 {
		p.Cores = 48
	}
	if p.LongRunning <= 0 {
		p.LongRunning = 0.5
	}
	if p.Lifetime <= 0 {
		p.Lifetime = DefaultLifetime
	}
	return p
}

// run is the part of a task's usage series during which the task runs on one machine. The fields from and to are steps
// of the trace, and to is exclusive.
type run struct {
	id       string
	task     *Task
	from, to int
}

func (r *run) used(k estimate.Kind, step int) float64 {
	series := r.task.Used[k]
	if series == nil {
		return math.NaN()
	}
	return float64(series[step-r.task.Start])
}

// world records which task runs on which machine over time.
type world struct {
	trace    *Trace
	machines [][]run // runs of each machine, ordered by start time
	steps    int
	unplaced int
}

// place splits each usage series of a trace into runs, and assigns each run to a machine with enough unallocated CPUs.
func place(t *Trace, p Placement) *world {
	if t.HasPlacement() && !p.IgnoreNodes {
		return recorded(t)
	}
	p = p.withDefaults()
	r := rand.New(rand.NewPCG(p.Seed, 0x6d7573746572))
	runs := cut(t, p, r)
	if p.Machines <= 0 {
		p.Machines = machinesFor(slices.DeleteFunc(slices.Clone(runs), func(r run) bool { return r.task.Limit[estimate.CPU] > p.Cores }), t.Steps(), p.Cores)
	}
	w := &world{trace: t, machines: make([][]run, p.Machines), steps: t.Steps()}
	free := slices.Repeat([]float64{p.Cores}, p.Machines)
	running := make([][]run, p.Machines)
	ended := 0
	for _, next := range runs {
		if next.from > ended { // release the CPUs of finished runs
			ended = next.from
			for m := range running {
				running[m] = slices.DeleteFunc(running[m], func(o run) bool {
					if o.to <= ended {
						free[m] += o.task.Limit[estimate.CPU]
						return true
					}
					return false
				})
			}
		}
		fits := func(m int) bool { return free[m] >= next.task.Limit[estimate.CPU]-1e-9 }
		m := pick(r, p.Machines, fits)
		if m < 0 {
			w.unplaced++
			continue
		}
		free[m] -= next.task.Limit[estimate.CPU]
		running[m] = append(running[m], next)
		w.machines[m] = append(w.machines[m], next)
	}
	return w
}

// idle reports whether no task was placed on any machine.
func (w *world) idle() bool {
	return !slices.ContainsFunc(w.machines, func(runs []run) bool { return len(runs) > 0 })
}

// recorded returns a world in which every task runs on the node and at the time recorded in the trace.
func recorded(t *Trace) *world {
	w := &world{trace: t, steps: t.Steps()}
	number := map[string]int{}
	for i := range t.Tasks {
		task := &t.Tasks[i]
		m, known := number[task.Node]
		if !known {
			m = len(w.machines)
			number[task.Node] = m
			w.machines = append(w.machines, nil)
		}
		w.machines[m] = append(w.machines[m], run{id: task.Name, task: task, from: task.Start, to: task.Start + task.Len()})
	}
	for _, runs := range w.machines {
		slices.SortStableFunc(runs, func(a, b run) int { return cmp.Compare(a.from, b.from) })
	}
	return w
}

// pick returns a random index below n that matches a predicate, or -1 if there is none.
func pick(r *rand.Rand, n int, fits func(int) bool) int {
	for _, m := range r.Perm(n) {
		if fits(m) {
			return m
		}
	}
	return -1
}

// cut splits all usage series into task runs. The result is ordered by start time, with ties in random order.
func cut(t *Trace, p Placement, r *rand.Rand) []run {
	mean := float64(p.Lifetime) / float64(t.Step)
	var runs []run
	for i := range t.Tasks {
		task := &t.Tasks[i]
		from, end, lasting := task.Start, task.Start+task.Len(), r.Float64() < p.LongRunning
		for part := 0; from < end; part++ {
			to := end
			if !lasting {
				to = min(end, from+1+int(r.ExpFloat64()*mean))
			}
			runs = append(runs, run{id: fmt.Sprintf("%s.%d", task.Name, part), task: task, from: from, to: to})
			from = to
		}
	}
	r.Shuffle(len(runs), func(i, j int) { runs[i], runs[j] = runs[j], runs[i] })
	slices.SortStableFunc(runs, func(a, b run) int { return cmp.Compare(a.from, b.from) })
	return runs
}

// machinesFor returns the number of machines needed for the peak allocation, with 3% headroom for fragmentation.
func machinesFor(runs []run, steps int, cores float64) int {
	change := make([]float64, steps+1)
	for _, r := range runs {
		change[r.from] += r.task.Limit[estimate.CPU]
		change[r.to] -= r.task.Limit[estimate.CPU]
	}
	level, most := 0.0, 0.0
	for _, c := range change {
		level += c
		most = max(most, level)
	}
	return max(1, int(math.Ceil(most/cores/0.97)))
}
