package telemetry

import (
	"cmp"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"
)

// A History stores CPU and memory usage at two resolutions. The last minute is stored as 30 averages over two seconds
// each (RecentResolution). The last day is stored as 288 steps of five minutes each (StepLen).
const (
	RecentResolution = 2 * time.Second
	RecentWindow     = time.Minute
	StepLen          = 5 * time.Minute
	Day              = 24 * time.Hour

	grains = int(RecentWindow / RecentResolution)
	steps  = int(Day / StepLen)
)

// Reading holds a task's resource usage and its allocation. Memory is in bytes.
type Reading struct {
	CPUs, Mem             float64
	CPUsLimit, MemLimit   float64
	Framework, Task, Role string // identify the task in output for users
	Revocable             bool
	Nested                bool `json:",omitempty"` // the task runs inside another task and is included in its usage
}

// sanitize replaces negative, infinite and NaN amounts with 0.
func (u *Reading) sanitize() {
	for _, v := range []*float64{&u.CPUs, &u.Mem, &u.CPUsLimit, &u.MemLimit} {
		if !(*v >= 0) || math.IsInf(*v, 1) {
			*v = 0
		}
	}
}

// Step is a task's usage during one step of a History. If the task was not sampled during the step, Seen is false and
// all amounts are 0.
type Step struct {
	CPUs, CPUsMax, Mem, MemMax float32
	Seen                       bool
}

// Distribution summarizes the distribution of a measurement over a time window.
type Distribution struct{ Mean, Max, P50, P90, P99 float64 }

// History stores the usage of each task over the last two seconds, minute and day, keyed by container ID. Its memory
// use is bounded. It is safe for concurrent use.
type History struct {
	max int
	log *slog.Logger

	mu             sync.Mutex
	tasks          map[string]*taskHistory
	warnedFull     bool        // the warning that the task limit was reached has been logged
	ended          []endedTask // histories of terminated tasks, oldest first
	endedStepCount int         // total number of steps stored in ended
}

// endedTask is the history of a terminated task, retained for usage reports.
type endedTask struct {
	id   string
	use  Reading
	step int64  // index of the step that follows the last one
	day  []Step // oldest first; never modified
}

// These constants limit the history retained for terminated tasks. A step takes 20 bytes, so the steps total at most
// 2.6 MB.
const (
	maxEndedTasks = 4096
	maxEndedSteps = 1 << 17
)

// taskHistory is the usage history of one task.
type taskHistory struct {
	use    Reading // latest reading
	at     time.Time
	grain  sums
	recent ring[[2]float32]
	step   int64 // index of the current step, counted from the Unix epoch
	sums   sums
	day    ring[Step]
}

// sums accumulates the readings within one interval of two seconds or five minutes.
type sums struct {
	number int64
	n      int
	cpu    float64
	mem    float64
	cpuMax float64
	memMax float64
}

func (s *sums) add(u Reading) {
	s.n++
	s.cpu, s.mem = s.cpu+u.CPUs, s.mem+u.Mem
	s.cpuMax, s.memMax = max(s.cpuMax, u.CPUs), max(s.memMax, u.Mem)
}

// step returns the Step for the readings accumulated so far.
func (s *sums) step() Step {
	if s.n == 0 {
		return Step{}
	}
	cpu, mem := s.mean()
	return Step{float32(cpu), float32(s.cpuMax), float32(mem), float32(s.memMax), true}
}

func (s *sums) mean() (cpu, mem float64) {
	if s.n == 0 {
		return 0, 0
	}
	return s.cpu / float64(s.n), s.mem / float64(s.n)
}

// NewHistory returns a History that tracks at most the given number of tasks (16384 by default). log may be nil.
func NewHistory(tasks int, log *slog.Logger) *History {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &History{max: cmp.Or(tasks, 16384), log: log, tasks: map[string]*taskHistory{}}
}

// Observe records one reading of a task. If the timestamp is earlier than the task's latest reading, the time of that
// reading is used instead. The caller must therefore call ShiftTime when the wall clock jumps.
func (h *History) Observe(at time.Time, id string, u Reading) {
	u.sanitize()
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.tasks[id]
	if p == nil {
		if len(h.tasks) >= h.max {
			if !h.warnedFull {
				h.log.Warn("usage history is full, not recording more tasks", "tasks", h.max)
			}
			h.warnedFull = true
			return
		}
		p = &taskHistory{step: at.UnixNano() / int64(StepLen)}
		p.grain.number = at.UnixNano() / int64(RecentResolution)
		h.tasks[id] = p
	}
	if at.Before(p.at) {
		at = p.at
	}
	p.observe(at, u)
}

func (p *taskHistory) observe(at time.Time, u Reading) {
	if grain := at.UnixNano() / int64(RecentResolution); grain != p.grain.number {
		p.closeGrain(grain)
	}
	if step := at.UnixNano() / int64(StepLen); step != p.step {
		p.closeStep(step)
	}
	p.use, p.at = u, at
	p.grain.add(u)
	p.sums.add(u)
}

func (p *taskHistory) closeGrain(next int64) {
	if p.grain.n > 0 {
		cpu, mem := p.grain.mean()
		p.recent.push([2]float32{float32(cpu), float32(mem)}, grains)
	}
	if next-p.grain.number > int64(grains) {
		p.recent = ring[[2]float32]{} // every entry is more than a minute old
	}
	p.grain = sums{number: next}
}

func (p *taskHistory) closeStep(next int64) {
	if p.sums.n > 0 {
		p.day.push(p.sums.step(), steps)
		p.step++
	}
	for range min(next-p.step, int64(steps)) {
		p.day.push(Step{}, steps)
	}
	p.step, p.sums = next, sums{}
}

// SetActive marks every task that is not in ids as terminated. The daily history of a terminated task is retained until
// newer tasks evict it, and is available only through Save and WriteCSV. The history of a terminated nested task is
// discarded.
func (h *History) SetActive(ids map[string]bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var gone []string
	for id := range h.tasks {
		if !ids[id] {
			gone = append(gone, id)
		}
	}
	slices.SortFunc(gone, func(a, b string) int { return cmp.Or(h.tasks[a].at.Compare(h.tasks[b].at), cmp.Compare(a, b)) })
	for _, id := range gone {
		if p := h.tasks[id]; !p.use.Nested {
			h.addEnded(id, p)
		}
		delete(h.tasks, id)
	}
	h.warnedFull = h.warnedFull && len(h.tasks) >= h.max
}

// addEnded adds a task to the list of terminated tasks. If the list then exceeds a limit, the oldest tasks are evicted.
func (h *History) addEnded(id string, p *taskHistory) {
	if p.sums.n > 0 {
		p.closeStep(p.step + 1)
	}
	e := endedTask{id, p.use, p.step, slices.Clone(p.day.list())} // the clone has no spare capacity
	h.ended, h.endedStepCount = append(h.ended, e), h.endedStepCount+len(e.day)
	drop := 0
	for len(h.ended)-drop > maxEndedTasks || h.endedStepCount > maxEndedSteps {
		h.endedStepCount -= len(h.ended[drop].day)
		drop++
	}
	h.ended = slices.Delete(h.ended, 0, drop)
}

// ShiftTime shifts all stored timestamps by the size of a jump of the wall clock. The shift is truncated to whole
// steps.
func (h *History) ShiftTime(by time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := int64(by / StepLen)
	by = time.Duration(n) * StepLen
	for _, p := range h.tasks {
		p.step += n
		p.grain.number += int64(by / RecentResolution)
		p.at = p.at.Add(by)
	}
	for i := range h.ended {
		h.ended[i].step += n
	}
}

// End returns the end time of the latest complete step in the history.
func (h *History) End() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := int64(0)
	for _, p := range h.tasks {
		last = max(last, p.step)
	}
	for _, e := range h.ended {
		last = max(last, e.step-1) // the task's final step was closed early, and may still be in progress
	}
	return stepTime(last)
}

// IDs returns the sorted container IDs of the tasks that have not terminated.
func (h *History) IDs() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	ids := make([]string, 0, len(h.tasks))
	for id := range h.tasks {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// Latest returns a task's most recent reading.
func (h *History) Latest(id string) (Reading, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.tasks[id]; p != nil {
		return p.use, true
	}
	return Reading{}, false
}

// Steps returns a task's complete steps of the last day, oldest first. It also returns the start time of the last step.
func (h *History) Steps(id string) (last time.Time, day []Step) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.tasks[id]
	if p == nil {
		return time.Time{}, nil
	}
	return stepTime(p.step - 1), p.day.list()
}

// stepTime returns the start time of the step with the given index.
func stepTime(number int64) time.Time { return time.Unix(0, number*int64(StepLen)) }

// Recent summarizes a task's usage over the last minute, based on two-second means.
func (h *History) Recent(id string) (cpus, mem Distribution) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.tasks[id]
	if p == nil {
		return
	}
	var c, m []float64
	for _, g := range p.recent.list() {
		c, m = append(c, float64(g[0])), append(m, float64(g[1]))
	}
	if p.grain.n > 0 {
		cpu, used := p.grain.mean()
		c, m = append(c, cpu), append(m, used)
	}
	c, m = c[max(0, len(c)-grains):], m[max(0, len(m)-grains):]
	return spread(c, c), spread(m, m)
}

// Day summarizes a task's usage over the last day. The percentiles are computed from five-minute means, and the maximum
// from individual readings.
func (h *History) Day(id string) (cpus, mem Distribution) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.tasks[id]
	if p == nil {
		return
	}
	var c, cMax, m, mMax []float64
	add := func(s Step) {
		c, cMax = append(c, float64(s.CPUs)), append(cMax, float64(s.CPUsMax))
		m, mMax = append(m, float64(s.Mem)), append(mMax, float64(s.MemMax))
	}
	for _, s := range p.day.list() {
		if s.Seen {
			add(s)
		}
	}
	if p.sums.n > 0 {
		add(p.sums.step())
	}
	return spread(c, cMax), spread(m, mMax)
}

func spread(values, tops []float64) Distribution {
	if len(values) == 0 {
		return Distribution{}
	}
	s := Distribution{Max: slices.Max(tops)}
	for _, v := range values {
		s.Mean += v
	}
	s.Mean /= float64(len(values))
	slices.Sort(values)
	at := func(q float64) float64 { return values[min(int(q*float64(len(values))), len(values)-1)] }
	s.P50, s.P90, s.P99 = at(.50), at(.90), at(.99)
	return s
}

// ring is a ring buffer of the most recent values. Its slice grows on demand, but never beyond the ring's size.
type ring[T any] struct {
	values []T
	next   int
}

func (r *ring[T]) push(v T, size int) {
	if n := len(r.values); n < size {
		if n == cap(r.values) { // grow manually, because append could allocate more than the ring's size
			r.values = append(make([]T, 0, min(max(2*n, 4), size)), r.values...)
		}
		r.values = append(r.values, v)
		return
	}
	r.values[r.next] = v
	r.next = (r.next + 1) % size
}

// list returns the values, oldest first.
func (r *ring[T]) list() []T {
	return append(slices.Clone(r.values[r.next:]), r.values[:r.next]...)
}
