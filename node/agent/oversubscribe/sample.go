package oversubscribe

import (
	"time"

	"muster/telemetry"
	"muster/telemetry/estimate"
)

// sample measures and records the usage of all tasks, and updates the amount of revocable resources. If sampling was
// skipped for some seconds, it records a sample for each of those seconds too, because the history and the estimator
// give every sample the same weight.
func (o *Oversubscriber) sample() {
	skipped := 0
	if o.slowed {
		skipped = int(min(time.Since(o.began)-o.sampled, idleSampleInterval)/sampleInterval) - 1
	}
	o.sampled = time.Since(o.began)
	at := o.clock()
	now := o.agent.State()
	o.tasks.update(now)
	m := Sample{
		At: o.cfg.Now(), Total: o.tasks.total, Revocable: o.now.Revocable,
		Level: o.protect.level(), Quota: o.protect.quota(),
	}
	known := o.tasks.ids
	samples := make([]estimate.Sample, 0, len(known))
	for i := range o.tasks.measured {
		t := &o.tasks.measured[i]
		old := !t.last.at.IsZero()
		use, measured := o.use(t)
		if measured {
			for i := skipped; old && i > 0; i-- {
				o.history.Observe(at.Add(-time.Duration(i)*sampleInterval), t.id, use)
			}
			o.history.Observe(at, t.id, use)
		}
		if use.Nested {
			continue // already counted as part of its pod
		}
		m.count(use, t.nonRevocable, t.revocable)
		if s, some := sampleOf(t.id, use, measured, t.nonRevocable, t.revocable); some {
			samples = append(samples, s)
		}
	}
	o.history.SetActive(known)
	for i := skipped; i > 0; i-- {
		o.observe(at.Add(-time.Duration(i)*sampleInterval), samples)
	}
	o.observe(at, samples)
	if o.cfg.Workloads != nil {
		o.hadTasks = o.cfg.Workloads.Observe(m.At, now) || o.hadTasks
		o.inheritHistories(samples)
	}
	o.hadTasks = o.hadTasks || len(known) > 0
	if step := at.Add(-o.saveDelay).Truncate(telemetry.StepLen); !step.Equal(o.saved) {
		if !o.saved.IsZero() && o.hadTasks {
			o.save()
		}
		o.saved, o.hadTasks = step, len(known) > 0
	}
	if o.sampled-o.measured >= o.machineInterval(len(known)) || o.now.machine.At.IsZero() {
		o.measured = o.sampled
		o.measureMachine(&m)
	} else {
		m.keepMachine(o.now)
	}
	m.Missed, m.recentCPUs = o.missed, o.now.recentCPUs+.2*(m.Used.CPUs-o.now.recentCPUs)
	m.Predicted = Amounts{
		CPUs: o.predicted(estimate.CPU, m.Allocated.CPUs, m.Used.CPUs),
		Mem:  o.predicted(estimate.Mem, m.Allocated.Mem, m.Used.Mem),
	}
	if !o.cfg.Off {
		if left := o.memory.WarmUpLeft(); left > 0 {
			m.WarmAt = m.At.Add(left)
		}
		o.offer(&m)
	}
	o.now = m
	violations := o.protect.violations
	violations.Predictions, violations.MissedPredictions = o.score.Evaluated, o.score.Underestimates
	o.published.addSample(m, violations)
}

// count adds a task's allocation and usage to the node's totals. If any of the task's allocation of a resource is
// revocable, all of its usage of that resource counts as revocable.
func (m *Sample) count(use telemetry.Reading, nonRevocable, revocable Amounts) {
	m.Allocated.add(nonRevocable.CPUs, nonRevocable.Mem)
	m.RevocableAllocated.add(revocable.CPUs, revocable.Mem)
	if revocable.CPUs > 0 {
		m.RevocableUsed.CPUs += use.CPUs
	} else {
		m.Used.CPUs += use.CPUs
	}
	if revocable.Mem > 0 {
		m.RevocableUsed.Mem += use.Mem
	} else {
		m.Used.Mem += use.Mem
	}
}

// maxReadingAge is the maximum age of a usage reading. Every task is measured at least this often, so older readings
// are ignored.
const maxReadingAge = time.Minute

// use returns a task's current usage and allocation, and whether the usage was measured.
func (o *Oversubscriber) use(t *sampledTask) (use telemetry.Reading, measured bool) {
	use = t.allocation
	u, ok := o.gauge.Usage(t.id)
	if !ok || u.Final || !t.running {
		t.last = reading{}
		return use, false
	}
	was, now := t.last, reading{u.At, u.CPU}
	known := !was.at.IsZero()
	t.last = now
	use.Mem = float64(u.MemWorkingSet)
	switch d := now.at.Sub(was.at); {
	case known && d > 0:
		use.CPUs = max(0, (now.cpu-was.cpu).Seconds()/d.Seconds())
	case known: // no new reading since the last sample
		t.last = was
		last, _ := o.history.Latest(t.id)
		use.CPUs = last.CPUs
		return use, time.Since(now.at) < maxReadingAge
	default:
		use.CPUs = u.Rate.CPUs
	}
	return use, true
}

// machineInterval returns the minimum time between two samples of the machine's usage.
func (o *Oversubscriber) machineInterval(tasks int) time.Duration {
	switch {
	case o.slowed:
		return idleMachineInterval
	case tasks == 0:
		return idleSampleInterval
	}
	return 0
}

// measureMachine reads the machine's capacity and usage, and estimates the CPU usage outside tasks.
func (o *Oversubscriber) measureMachine(m *Sample) {
	now, err := o.machine()
	if err != nil {
		o.warn("machine", "failed to read machine usage; using the previous sample", "err", err)
		m.keepMachine(o.now)
		return
	}
	delete(o.warned, "machine")
	m.machine = now
	m.Machine = Amounts{CPUs: float64(now.CPUs), Mem: float64(now.MemTotal)}
	m.MachineMemUsed = float64(now.MemTotal - min(now.MemAvailable, now.MemTotal))
	if was := o.now.machine; now.At.After(was.At) && !was.At.IsZero() {
		busy := (now.Busy - was.Busy).Seconds() / now.At.Sub(was.At).Seconds()
		system := min(max(0, busy-m.Used.CPUs-m.RevocableUsed.CPUs), m.Machine.CPUs)
		if m.System = system; !o.slowed { // a longer interval is an average already
			m.System = o.now.System + .2*(system-o.now.System)
		}
	}
	if o.cfg.System != nil {
		m.System = *o.cfg.System
	}
}

// keepMachine copies the machine's measurements from the previous sample.
func (m *Sample) keepMachine(was Sample) {
	m.machine, m.Machine, m.MachineMemUsed, m.System = was.machine, was.Machine, was.MachineMemUsed, was.System
}
