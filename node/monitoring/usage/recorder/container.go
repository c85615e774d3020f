package recorder

import (
	"cmp"
	"maps"
	"math"
	"strings"
	"time"

	"muster/isolate"
	"muster/node/agent/state"
	"muster/node/frameworks/savings"
	"muster/telemetry"
	"muster/telemetry/workload"
)

// container is the state of one measured container. A pod is measured as a whole.
type container struct {
	workload  string
	name      string // as a cause of waits; see problems.Contention
	revocable bool
	batch     bool
	recovered bool // an earlier daemon has recorded its usage so far
	listed    bool // the agent still knows it
	exited    bool

	exit         *state.Task // the task whose exit says most about the memory; nil while all run
	recordedExit state.FinalMemory
	oomKills     uint64 // recorded so far

	evicted, recordedEviction bool

	last     telemetry.Usage
	step     time.Time // start of the current workload.Step
	stepCPU  float64   // CPU seconds in that step
	detector workload.ContentionDetector
	demand   demand
}

func (r *Recorder) trackContainers(agent *state.Agent) {
	for _, c := range r.containers {
		c.listed, c.exited, c.exit = false, true, nil
	}
	for _, tasks := range [][]*state.Task{agent.Completed, agent.Tasks} {
		for _, t := range tasks {
			outermost, _, _ := strings.Cut(t.ContainerID, ".")
			if id := cmp.Or(t.CgroupID, outermost); id != "" {
				if r.containers[id] == nil {
					r.containers[id] = r.newContainer(t)
				}
				c := r.containers[id]
				c.listed, c.exited = true, c.exited && !t.Running
				c.evicted = c.evicted || endedByEviction(t)
				if t.FinalMemory.OOM || c.exit == nil && t.FinalMemory.Peak > 0 {
					c.exit = t
				}
			}
		}
	}
	maps.DeleteFunc(r.containers, func(_ string, c *container) bool { return !c.listed })
}

func (r *Recorder) newContainer(t *state.Task) *container {
	c := &container{
		workload:  savings.WorkloadOf(t.Framework, t.Task.GetTaskId().GetValue()),
		revocable: t.Revocable, batch: t.Batch, recovered: t.Launched.Before(r.started), demand: newDemand(t),
	}
	c.recordedEviction = c.recovered && endedByEviction(t) // by an earlier daemon
	if c.name = c.workload; c.workload == savings.OtherFrameworks {
		c.name = "framework " + t.Framework.GetName()
	} else if !savings.IsService(c.workload) {
		c.name = "job " + c.workload
	}
	return c
}

// measure returns a container's usage since the last call, if there is a new sample.
func (r *Recorder) measure(now time.Time, id string, c *container) (usage workload.Day, ok bool) {
	if c.exited && c.last.Final || c.workload == savings.OtherFrameworks && !c.revocable {
		return usage, false
	}
	u, ok := r.meter.Usage(id)
	if !ok || !u.At.After(c.last.At) {
		return usage, false
	}
	if usage = c.advance(now, u); c.workload == savings.OtherFrameworks {
		return workload.Day{From: usage.From, To: usage.To, RevocableCPUSeconds: usage.RevocableCPUSeconds}, true
	}
	if savings.IsService(c.workload) && !c.revocable { // jobs and revocable tasks are meant to wait
		r.detectContention(id, c, &usage)
		if u.Periods > 0 && !c.demand.hasCPULimit {
			usage.CappedCPUs = c.demand.request.CPUs
		}
	}
	usage.NodeCPUs, usage.NodeMem = r.capacity.CPUs, r.capacity.Mem
	return usage, true
}

// detectContention counts the CPU time that a container has lost as demand, if the loss is lasting. A batch container is
// meant to wait for others, so only its throttling counts.
func (r *Recorder) detectContention(id string, c *container, usage *workload.Day) {
	counted := *usage
	if c.batch {
		counted.WaitedSeconds = 0
	}
	c.detector.Add(counted, r.waitCauses(id, counted))
	if _, contended := c.detector.Current(); contended {
		c.demand.recordContention(&counted)
		usage.StarvedCPUs = counted.StarvedCPUs
	}
}

// advance returns the usage between the last sample and u.
func (c *container) advance(now time.Time, u telemetry.Usage) workload.Day {
	before := c.last.Sample
	if c.recovered {
		before, c.oomKills, c.demand.refaulted = u.Sample, u.OOMKills, u.MemRefaulted
	} else if !u.Added.Equal(c.last.Added) { // the container is new or has restarted
		before = telemetry.Sample{At: u.Added}
		if u.At.Sub(u.Added) < time.Second {
			before.At = u.At.Add(-time.Second) // its CPU time includes its set-up, which precedes Added
		}
		c.oomKills, c.recordedExit, c.demand.refaulted = 0, state.FinalMemory{}, 0
	}
	c.last, c.recovered = u, false
	since := func(before, after time.Duration) float64 { return max(0, after-before).Seconds() }
	d := workload.Day{
		From: now.Unix(), To: now.Unix(), Seconds: max(0, u.At.Sub(before.At).Seconds()),
		CPUSeconds: since(before.CPU, u.CPU), WaitedSeconds: since(before.Preempted, u.Preempted),
		ThrottledSeconds: since(before.Throttled, u.Throttled),
		OOMKills:         c.countOOMKills(u.OOMKills), PeakMem: float64(u.MemPeak) / mib,
	}
	d.MemSeconds = d.Seconds * float64(max(before.MemWorkingSet, u.MemWorkingSet)) / mib
	if u.OOMKills > 0 {
		recordOOM(&d, u.MemTotalPeak, float64(u.MemLimit)/mib)
	}
	if c.revocable {
		d.RevocableCPUSeconds = d.CPUSeconds
	}
	if step := now.Truncate(workload.Step); !step.Equal(c.step) {
		c.step, c.stepCPU, c.demand.lostCPU, c.demand.reread = step, 0, 0, 0
	}
	c.demand.recordRereads(&d, before, u.Sample)
	c.stepCPU += d.CPUSeconds
	d.PeakCPUs = c.stepCPU / workload.Step.Seconds()
	return d
}

// measureExit returns the memory usage in a container's last moments, once. No sample shows a sudden OOM kill.
func (c *container) measureExit(now time.Time) (d workload.Day, ok bool) {
	if c.exit == nil || c.exit.FinalMemory == c.recordedExit || c.workload == savings.OtherFrameworks {
		return d, false
	}
	final := c.exit.FinalMemory
	c.recordedExit, d.From, d.To = final, now.Unix(), now.Unix()
	limit := cmp.Or(c.exit.Task.GetLimits()["mem"].GetValue(), sizeOf(c.exit.Task.GetResources()).Mem)
	if final.Peak > c.last.MemTotalPeak {
		cache := float64(c.last.MemTotal) - float64(c.last.MemWorkingSet)
		if isolate.ReachedMemoryLimit(final.Peak, limit) {
			cache = 0 // it may have been displaced
		}
		d.PeakMem = max(0, float64(final.Peak)-cache) / mib
	}
	if final.OOM {
		recordOOM(&d, final.Peak, limit)
		d.OOMKills = c.countOOMKills(1)
	}
	return d, true
}

// countOOMKills returns how many of a container's kills have not been recorded yet.
func (c *container) countOOMKills(total uint64) float64 {
	before := c.oomKills
	c.oomKills = max(before, total)
	return float64(c.oomKills - before)
}

// recordOOM records that a container needs more than its limit, unless the kernel's peak shows that it died because the
// node ran out of memory.
func recordOOM(d *workload.Day, peakBytes uint64, limit float64) {
	if isolate.ReachedMemoryLimit(peakBytes, limit) && !math.IsInf(limit, 1) {
		d.OOMLimit, d.PeakMem = limit, max(d.PeakMem, limit)
	}
}

// waitCauses returns behind whom a container has waited, by name. The many tasks of one job are thus one cause.
func (r *Recorder) waitCauses(id string, usage workload.Day) map[string]time.Duration {
	if usage.WaitedSeconds == 0 {
		return nil
	}
	causes, err := r.meter.TakeWaitCauses(id)
	if err != nil {
		r.log.Warn("failed to read the causes of a container's waits", "container_id", id, "err", err)
	}
	named := make(map[string]time.Duration, len(causes))
	for other, waited := range causes {
		if c := r.containers[other]; c != nil {
			named[c.name] += waited
		} else {
			named[""] += waited
		}
	}
	return named
}
