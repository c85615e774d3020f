package qos

import (
	"math"
	"time"
)

// Sample holds the measurements of one time window.
type Sample struct {
	At           time.Duration // end of the window, on a monotonic clock
	Window       time.Duration // length of the window
	Capacity     float64       // number of CPUs in the machine
	Advertised   float64       // CPUs that the node offers, which may be more
	System       float64       // CPUs used by processes that are not tasks
	MemTotal     uint64        // total memory of the machine, in bytes
	MemUsed      uint64        // bytes that cannot be reclaimed immediately
	NonRevocable []NonRevocable
	Revocable    []Revocable
}

// NonRevocable holds the measurements of a non-revocable task, whose resources are guaranteed.
type NonRevocable struct {
	ID        string
	Name      string        // display name [ID]
	CPUs      float64       // CPUs used during the window
	Waited    time.Duration // time spent waiting for CPUs that other tasks used; excludes the task's own throttling
	Unrelated time.Duration // part of Waited that is known not to be behind a revocable task
	Request   float64       // CPUs allocated to the task
	Batch     bool          // the task yields to the others, which are called services here
	Starting  bool          // the task has not been measured for a whole window; set only with Batch
	Stalled   bool          // the task had no CPU time in the window, and is waiting for a CPU; set only with Batch
}

// Revocable holds the measurements of a task that runs on resources that other tasks leave unused.
type Revocable struct {
	ID      string
	Order   uint64  // start order; the youngest task has the highest value
	Request float64 // CPUs requested at launch
	CPUs    float64 // CPUs used during the window
	Mem     uint64  // bytes in use that are not guaranteed to the task
	MemOnly bool    // only the task's memory is revocable, so it is never throttled or frozen
	Evicted bool    // the task is in the grace period of an eviction, which need not be the Controller's
}

// Level is the controller's escalation level.
type Level int

// These are the escalation levels. Each level includes the restrictions of the lower levels. At every level, revocable
// tasks run with the idle CPU weight, which is the mildest restriction.
const (
	Normal    Level = iota
	Limited         // revocable offers are stopped and revocable CPU usage is halved
	Tightened       // revocable tasks are limited to the unused part of Config.Share
	Freezing        // the youngest revocable tasks are frozen
)

func (l Level) String() string {
	return [...]string{"calm", "limited", "tightened", "freezing"}[l]
}

// Decision is the desired state of the revocable and batch tasks after a window.
type Decision struct {
	Level    Level
	Withhold bool     // CPUs are contended, so no additional revocable resources may be offered
	Quota    float64  // combined CPU limit of all revocable tasks; +Inf means no limit
	Targets  []Target // one per revocable task, in the order of the Sample; MemOnly tasks appear only if evicted
	Actions  []Action // changes made in this step
	Violated bool     // a non-revocable task is waiting too long for CPUs, whatever the cause
	Batch    BatchDecision
}

// BatchDecision is the desired state of the batch tasks. It is zero if there have been none for a moment.
type BatchDecision struct {
	Weights  Weights
	Fallback Weights // the weights that apply if no further decision arrives
	Urgent   bool    // batch tasks can fall behind their requests, so windows should be short
}

// Weights holds CPU weights. Their unit is the weight of a request of one CPU. All services together have the weight of
// the machine's CPUs.
type Weights struct {
	Class float64            // of all batch tasks together; 0 means that they yield
	Tasks map[string]float64 // within the class, by ID
}

// Target is the desired state of one revocable task.
type Target struct {
	ID       string
	CPUs     float64 // CPU limit; +Inf means no limit
	Frozen   bool
	Evict    bool
	Expedite bool // the task needs more than the lowest CPU priority, to save its work before it exits
}

// Kind is the type of an Action.
type Kind string

// The first four kinds of action restrict revocable tasks. The remaining kinds lift restrictions.
const (
	Withhold Kind = "withhold"
	Limit    Kind = "limit"
	Freeze   Kind = "freeze"
	Evict    Kind = "evict"
	Thaw     Kind = "thaw"
	Relax    Kind = "relax"
	Unlimit  Kind = "unlimit"
	Resume   Kind = "resume"
)

// Action describes a change made by the controller, for display to operators.
type Action struct {
	Kind   Kind
	Task   string  // affected revocable task, or "" for all of them
	CPUs   float64 // new combined quota, for Limit and Relax
	Cause  string  // ID of the non-revocable task whose QoS was violated, or "" if there is no specific task
	Reason string
}

// nonRevocableUse returns the CPUs used by non-revocable tasks and by the system.
func (l *Sample) nonRevocableUse() float64 {
	sum := l.System
	for _, f := range l.NonRevocable {
		sum += f.CPUs
	}
	return sum
}

func (l *Sample) revocableUse() float64 {
	sum := 0.
	for _, r := range l.Revocable {
		sum += r.CPUs
	}
	return sum
}

// per100 converts a wait time to the equivalent wait per 100 ms.
func (l *Sample) per100(d time.Duration) time.Duration {
	if l.Window <= 0 {
		return 0
	}
	return time.Duration(float64(d) * float64(100*time.Millisecond) / float64(l.Window))
}

// sanitize replaces negative, infinite and NaN values with 0, so that a bad reading has no effect.
func sanitize(v float64) float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) || v < 0 {
		return 0
	}
	return v
}
