package estimate

import (
	"slices"
	"strings"
	"time"
)

// A Node stores the usage history of the tasks on one machine. It is not safe for concurrent use.
type Node struct {
	cfg     Config
	started bool
	step    int64               // index of the current step, starting at 1
	epoch   int64               // start of step 0, in steps since the Unix epoch; ShiftTime changes only this field
	tasks   []*task             // sorted by ID
	totals  [NumKinds][]float64 // cached result of combinedHistory; cleared by Observe and Close
}

// NewNode returns a Node with no tasks.
func NewNode(cfg Config) *Node { return &Node{cfg: cfg.withDefaults()} }

func (n *Node) stepOf(at time.Time) int64 { return at.UnixNano()/int64(n.cfg.Step) - n.epoch }

// Close completes all steps that have ended by the given time, and reports whether it completed any. If it did, the
// caller should make its prediction before calling Observe again, so that the prediction is based on complete steps.
func (n *Node) Close(at time.Time) bool {
	steps := n.stepOf(at) - n.step
	if !n.started || steps <= 0 {
		return false
	}
	n.step += steps
	warm := n.cfg.steps(n.cfg.Warm)
	for range min(steps, int64(warm)+2) { // cap the loop, because more empty steps would not change the state
		for _, t := range n.tasks {
			for k := range t.kinds {
				t.kinds[k].closeStep(warm)
			}
		}
	}
	n.totals = [NumKinds][]float64{}
	return true
}

// ShiftTime shifts the history by the size of a jump of the wall clock. The shift is truncated to whole steps.
func (n *Node) ShiftTime(by time.Duration) { n.epoch += int64(by / n.cfg.Step) }

// Observe records the usage of all of the node's tasks at one point in time. A task that is missing from samples is
// considered terminated, and its history is deleted. If a task appears twice, the later sample is used. A timestamp
// before the current step is treated as part of the current step.
func (n *Node) Observe(at time.Time, samples []Sample) {
	if !n.started {
		n.started, n.step, n.epoch = true, 1, at.UnixNano()/int64(n.cfg.Step)-1
	}
	n.Close(at)
	for _, t := range n.tasks {
		t.seen = false
	}
	for _, s := range samples {
		t := n.task(s.Task)
		t.seen = true
		for k := range t.kinds {
			if t.kinds[k].observe(s.Used[k], s.Limit[k]) {
				t.firstStep, t.inherited = n.step, false
			}
		}
	}
	n.tasks = slices.DeleteFunc(n.tasks, func(t *task) bool { return !t.seen })
	n.totals = [NumKinds][]float64{}
}

func (n *Node) find(id string) (index int, found bool) {
	return slices.BinarySearchFunc(n.tasks, id, func(t *task, id string) int { return strings.Compare(t.id, id) })
}

func (n *Node) task(id string) *task {
	i, found := n.find(id)
	if !found {
		n.tasks = slices.Insert(n.tasks, i, n.newTask(id))
	}
	return n.tasks[i]
}

func (n *Node) newTask(id string) *task {
	t := &task{id: id, firstStep: n.step}
	for k := range t.kinds {
		t.kinds[k].past.size = n.cfg.steps(MeanRetention)
		t.kinds[k].week.size = n.cfg.steps(PeakRetention) / stepsPerPeak
	}
	return t
}

// Limit returns the total allocation of the tasks.
func (n *Node) Limit(k Kind) float64 {
	sum := 0.0
	for _, t := range n.tasks {
		sum += t.kinds[k].limit
	}
	return sum
}

// Used returns the total of the tasks' latest measured usage. A task that has never been measured is counted at its
// limit.
func (n *Node) Used(k Kind) float64 {
	sum := 0.0
	for _, t := range n.tasks {
		u := &t.kinds[k]
		switch {
		case u.count > 0:
			sum += u.now
		case u.past.len() > 0:
			sum += max(u.now, u.past.last())
		default:
			sum += u.limit
		}
	}
	return sum
}

// New returns the total allocation of the tasks that arrived during the current step, that is, after the latest
// prediction.
func (n *Node) New(k Kind) float64 {
	sum := 0.0
	for _, t := range n.tasks {
		if t.firstStep == n.step && !t.inherited {
			sum += t.kinds[k].limit
		}
	}
	return sum
}

// NewTaskAllocation returns the total allocation of the cold tasks. A task is cold if it has been measured for less
// than Config.Warm.
func (n *Node) NewTaskAllocation(k Kind) float64 {
	sum := 0.0
	for u := range n.usages(k) {
		if u.cold(n.cfg.steps(n.cfg.Warm)) {
			sum += u.limit
		}
	}
	return sum
}

// lastStepUsage returns the combined usage in the latest complete step. It counts only the tasks that arrived before
// the given step.
func (n *Node) lastStepUsage(k Kind, step int64) float64 {
	sum := 0.0
	for _, t := range n.tasks {
		if u := &t.kinds[k]; t.firstStep < step && u.past.len() > 0 {
			sum += u.past.last()
		}
	}
	return sum
}

// usages iterates over every task's history for resource k.
func (n *Node) usages(k Kind) func(yield func(*usage) bool) {
	return func(yield func(*usage) bool) {
		for _, t := range n.tasks {
			if !yield(&t.kinds[k]) {
				return
			}
		}
	}
}

// warm iterates over the usage histories for resource k. It skips tasks that have not completed their warm-up period.
func (n *Node) warm(k Kind) func(yield func(*usage) bool) {
	steps := n.cfg.steps(n.cfg.Warm)
	return func(yield func(*usage) bool) {
		for u := range n.usages(k) {
			if !u.cold(steps) && !yield(u) {
				return
			}
		}
	}
}

// combinedHistory returns the combined usage in each step, newest first. It covers the current tasks that have
// completed their warm-up. For steps before a task was started, it uses that task's mean usage.
func (n *Node) combinedHistory(k Kind) []float64 {
	if n.totals[k] != nil {
		return n.totals[k]
	}
	length := 0
	for u := range n.warm(k) {
		length = max(length, u.past.len())
	}
	total := make([]float64, length)
	for u := range n.warm(k) {
		for lag := range u.past.len() {
			total[lag] += u.past.at(lag)
		}
		if u.past.len() < length {
			mean := u.past.mean()
			for lag := u.past.len(); lag < length; lag++ {
				total[lag] += mean
			}
		}
	}
	n.totals[k] = total
	return total
}
