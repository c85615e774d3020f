package replay

import (
	"math"
	"slices"
	"time"

	"muster/telemetry/estimate"
)

// A Trace is the recorded resource usage of tasks, in steps of equal length.
type Trace struct {
	Name      string
	Step      time.Duration
	Kinds     []estimate.Kind // resources that the trace covers
	Tasks     []Task
	Synthetic []string // descriptions of the properties that are generated rather than measured
	Files     []File   // source files: a single file, one file per resource, or one file per task

	perVM bool  // each file holds a single task
	from  int64 // time slot of the first step; used to align per-VM files
}

// of returns the files that contain data for resource k.
func (t *Trace) of(k estimate.Kind) []File {
	if at := slices.Index(t.Kinds, k); len(t.Files) == len(t.Kinds) && at >= 0 && !t.perVM {
		return t.Files[at : at+1]
	}
	return t.Files
}

// File identifies a file that a trace was read from.
type File struct {
	Name   string `json:"name"`
	SHA256 string `json:"sha256"`
}

// Task is the usage series of one task. Missing values are NaN.
type Task struct {
	Name  string
	Node  string // node that ran the task; "" if unknown
	Start int    // first step
	Limit estimate.Amounts
	Used  [estimate.NumKinds][]float32 // series of equal length; nil for resources that the trace does not cover
}

// Len returns the number of steps in the task's series.
func (t *Task) Len() int {
	n := 0
	for _, series := range t.Used {
		n = max(n, len(series))
	}
	return n
}

// hasUsage reports whether any task has usable data for the trace's first resource, which means a positive limit and at
// least one usage sample.
func (t *Trace) hasUsage() bool {
	k := t.Kinds[0]
	return slices.ContainsFunc(t.Tasks, func(task Task) bool {
		return task.Limit[k] > 0 && slices.ContainsFunc(task.Used[k], func(v float32) bool { return v >= 0 })
	})
}

// Steps returns the length of the trace in steps.
func (t *Trace) Steps() int {
	end := 0
	for i := range t.Tasks {
		end = max(end, t.Tasks[i].Start+t.Tasks[i].Len())
	}
	return end
}

// HasPlacement reports whether the trace records a node for every task.
func (t *Trace) HasPlacement() bool {
	return len(t.Tasks) > 0 && !slices.ContainsFunc(t.Tasks, func(task Task) bool { return task.Node == "" })
}

var missing = float32(math.NaN())
