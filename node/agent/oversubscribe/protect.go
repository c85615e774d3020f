package oversubscribe

import (
	"errors"
	"math"
	"time"

	"muster/node/agent/state"
	"muster/telemetry"
	"muster/telemetry/qos"
)

// protection is the QoS state with which an Oversubscriber protects non-revocable tasks.
type protection struct {
	on         bool
	controller *qos.Controller
	withhold   bool
	last       qos.Decision
	readTime   time.Duration // how long the last read of the usage counters took
	counters   map[string]telemetry.Counters
	machine    telemetry.Machine
	done       map[string]qos.Target // CPU limit and frozen state last applied, by container ID
	violations Violations
	violated   bool
}

func newProtection(c Config) protection {
	return protection{on: !c.Off && !c.NoQoS, controller: qos.New(c.QoS), last: qos.Decision{Quota: math.Inf(1)}, done: map[string]qos.Target{}}
}

func (w *protection) level() string { return w.last.Level.String() }

// quota returns the CPU limit for all revocable tasks together, or nil if there is none.
func (w *protection) quota() *float64 {
	if math.IsInf(w.last.Quota, 1) {
		return nil
	}
	q := w.last.Quota
	return &q
}

// protecting reports whether the QoS controller needs to run. It does while revocable tasks are running, and afterwards
// until all of its corrections have been undone.
func (o *Oversubscriber) protecting() bool {
	return o.protect.on && (o.now.RevocableAllocated != Amounts{} || o.protect.last.Level != qos.Normal || o.protect.withhold)
}

// protectNonRevocable runs the QoS controller on the latest sampling interval, and applies its decision.
func (o *Oversubscriber) protectNonRevocable(readMachine func() (telemetry.Machine, error)) {
	tasks := o.agent.State().SplitTaskCgroups().TopLevelContainers()
	var ids, revocable []string
	for _, t := range tasks {
		if t.Running {
			ids = append(ids, t.ContainerID)
		}
		if t.Running && t.Revocable {
			revocable = append(revocable, t.ContainerID)
		}
	}
	began := time.Now()
	pulses, err := o.gauge.ReadCounters(ids)
	o.protect.readTime = time.Since(began)
	machine, merr := readMachine()
	if err = errors.Join(err, merr, o.gauge.MarkRevocable(revocable)); err != nil {
		o.warn("pulse", "failed to read resource usage; QoS protection and further oversubscription are paused", "err", err)
		o.withhold(o.protect.on)
		return
	}
	delete(o.warned, "pulse")
	o.endGraceIfMemoryIsCritical(machine) // before new evictions, which get at least one window
	w := &o.protect
	seen, ok := o.window(tasks, pulses, machine)
	w.counters, w.machine = pulses, machine
	if !ok {
		return
	}
	switch {
	case o.cfg.System != nil:
		seen.System = *o.cfg.System
	case seen.System == 0:
		seen.System = o.now.System
	}
	if !w.on {
		seen.Revocable = nil // they are never restricted
	}
	d := w.controller.Step(seen)
	o.weighBatchTasks(d.Batch)
	if !w.on {
		w.last.Batch = d.Batch
		return
	}
	w.recordDecision(d)
	o.restrainAll(d, tasks)
	for _, a := range d.Actions {
		o.logCorrection(a, tasks)
	}
	o.withhold(d.Withhold)
}

// withhold stops or resumes offering further revocable resources. While they are withheld, the revocable total is
// capped at the amount that is already allocated. The change takes effect immediately instead of at the next sample.
func (o *Oversubscriber) withhold(yes bool) {
	if yes == o.protect.withhold {
		return
	}
	o.protect.withhold = yes
	o.agent.SetContended(yes)
	m := o.now
	o.offer(&m)
	o.now.Revocable = m.Revocable
}

// window computes the QoS controller's input from the previous and the current usage reading. It returns false if there
// is no previous reading.
func (o *Oversubscriber) window(tasks []*state.Task, pulses map[string]telemetry.Counters, machine telemetry.Machine) (qos.Sample, bool) {
	w := &o.protect
	seen := qos.Sample{At: time.Since(o.began), Window: machine.At.Sub(w.machine.At), Capacity: float64(machine.CPUs),
		MemTotal: machine.MemTotal, MemUsed: machine.MemTotal - min(machine.MemAvailable, machine.MemTotal)}
	seen.Advertised = o.now.Total.CPUs
	if w.machine.At.IsZero() || seen.Window <= 0 {
		return seen, false
	}
	used := 0.
	for _, t := range tasks {
		if !t.Running && !isActiveBatch(t) {
			continue
		}
		use, ok := useBetween(w.counters, pulses, t.ContainerID, seen.Window)
		cpus := use.CPUs
		nonRevocable, revocable := split(t.Task.GetResources())
		if !ok && t.Revocable {
			cpus = revocable.CPUs // assume that a new task uses its allocation; short tasks would otherwise be missed
		}
		used += cpus
		if t.CgroupID != "" && w.done[t.ContainerID].Frozen {
			cpus = 0 // see restrainInExecutor; the controller expects frozen tasks to be idle
		}
		switch {
		case t.Revocable:
			seen.Revocable = append(seen.Revocable, o.revocable(t, cpus))
			continue
		case ok || t.Batch: // a batch task can starve before it is first measured
			use.ID = t.ContainerID
			use.Name = t.Task.GetTaskId().GetValue()
			use.Request = nonRevocable.CPUs
			use.Batch = t.Batch
			use.Starting = !ok
			seen.NonRevocable = append(seen.NonRevocable, use)
		}
		if r := o.revocable(t, 0); r.MemOnly && t.Running {
			seen.Revocable = append(seen.Revocable, r)
		}
	}
	o.markStalled(seen.NonRevocable)
	seen.System = max(0, (machine.Busy-w.machine.Busy).Seconds()/seen.Window.Seconds()-used)
	return seen, true
}

// useBetween returns a container's average CPU usage between two readings, and its waits scaled to the window.
func useBetween(before, after map[string]telemetry.Counters, id string, window time.Duration) (qos.NonRevocable, bool) {
	was, known := before[id]
	now, there := after[id]
	span := now.At.Sub(was.At).Seconds()
	if !known || !there || span <= 0 {
		return qos.NonRevocable{}, false
	}
	rate := func(d time.Duration) float64 { return max(0, d.Seconds()/span) }
	return qos.NonRevocable{
		ID: id, CPUs: rate(now.CPU - was.CPU),
		Waited:    time.Duration(rate(now.Preempted-was.Preempted) * float64(window)),
		Unrelated: time.Duration(rate(now.Unrelated-was.Unrelated) * float64(window)),
	}, true
}

func (o *Oversubscriber) revocable(t *state.Task, cpus float64) qos.Revocable {
	nonRevocable, revocable := split(t.Task.GetResources())
	use, known := o.history.Latest(t.ContainerID)
	if !known {
		use.Mem = nonRevocable.Mem + revocable.Mem
	}
	others := uint64(max(0, use.Mem-nonRevocable.Mem)) // only memory above the non-revocable allocation counts
	return qos.Revocable{
		ID: t.ContainerID, Order: t.Order, Request: revocable.CPUs, CPUs: cpus, Mem: others,
		MemOnly: !t.Revocable && revocable.Mem > 0 && nonRevocable.Mem == 0, Evicted: t.Evicted,
	}
}

// endGraceIfMemoryIsCritical kills the stopping revocable tasks if the machine is about to run out of memory. It is
// needed even without QoS, because the leader also evicts tasks.
func (o *Oversubscriber) endGraceIfMemoryIsCritical(m telemetry.Machine) {
	used := m.MemTotal - min(m.MemAvailable, m.MemTotal)
	if o.now.RevocableAllocated.Mem > 0 && o.cfg.QoS.MemoryCritical(used, m.MemTotal) {
		o.agent.EndGracePeriods()
	}
}

// recordDecision stores a decision of the QoS controller and updates the violation counters.
func (w *protection) recordDecision(d qos.Decision) {
	w.last = d
	w.violations.Windows++
	if d.Violated {
		w.violations.ViolatedWindows++
		if !w.violated {
			w.violations.Count++
		}
	}
	w.violated = d.Violated
}
