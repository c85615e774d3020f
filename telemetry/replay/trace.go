package replay

import (
	"math"
	"slices"
	"time"

	"muster/telemetry/estimate"
)

// A Trace is what tasks really used, in steps of equal length.
type Trace struct {
	Name      string
	Step      time.Duration
	Kinds     []estimate.Kind // what it tells of
	Tasks     []Task
	Synthetic []string // what is not measured but made up, in words
	Files     []File   // one for all kinds, or one for each in their order, or for each task

	perVM bool  // its files are of one task each
	from  int64 // slot of its first step, of such a file
}

// of are the files that tell of a kind.
func (t *Trace) of(k estimate.Kind) []File {
	if at := slices.Index(t.Kinds, k); len(t.Files) == len(t.Kinds) && at >= 0 && !t.perVM {
		return t.Files[at : at+1]
	}
	return t.Files
}

// File is one that a trace was read from.
type File struct {
	Name   string `json:"name"`
	SHA256 string `json:"sha256"`
}

// Task is one series. A value is missing where it is NaN.
type Task struct {
	Name  string
	Node  string // where it ran; "" if the trace does not tell
	Start int    // first step
	Limit estimate.Amounts
	Used  [estimate.Kinds][]float32 // equally long; nil where the trace does not tell
}

// Len is how many steps the task is in the trace.
func (t *Task) Len() int {
	n := 0
	for _, series := range t.Used {
		n = max(n, len(series))
	}
	return n
}

// tells tells whether any task is known to have been allocated something of the first resource,
// and to have used or not used it.
func (t *Trace) tells() bool {
	k := t.Kinds[0]
	return slices.ContainsFunc(t.Tasks, func(task Task) bool {
		return task.Limit[k] > 0 && slices.ContainsFunc(task.Used[k], func(v float32) bool { return v >= 0 })
	})
}

// Steps is the length of the whole trace.
func (t *Trace) Steps() int {
	end := 0
	for i := range t.Tasks {
		end = max(end, t.Tasks[i].Start+t.Tasks[i].Len())
	}
	return end
}

// Placed tells whether the trace says of every task where it ran.
func (t *Trace) Placed() bool {
	return len(t.Tasks) > 0 && !slices.ContainsFunc(t.Tasks, func(task Task) bool { return task.Node == "" })
}

var missing = float32(math.NaN())
