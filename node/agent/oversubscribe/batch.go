package oversubscribe

import (
	"time"

	"muster/isolate"
	"muster/node/agent/state"
	"muster/telemetry/qos"
)

// batchInterval is how often the QoS controller runs while batch tasks exist, unless they or revocable tasks need the
// shorter Config.Window. It is also how often the threads of a sleeping batch task are checked.
const batchInterval = 500 * time.Millisecond

// batchState is the state with which an Oversubscriber gives batch tasks their requests.
type batchState struct {
	present bool             // the last decision had batch tasks
	probes  map[string]probe // of the batch tasks that had no CPU time in the last window, by container ID
}

// probe is the result of checking whether a container has a runnable thread.
type probe struct {
	at       time.Time
	runnable bool
}

// mayBeStalled reports whether a batch task without CPU time was runnable when it was last checked.
func (b *batchState) mayBeStalled() bool {
	for _, p := range b.probes {
		if p.runnable {
			return true
		}
	}
	return false
}

// batchStarts announces starting batch containers, which can starve before the meter knows them.
func (o *Oversubscriber) batchStarts() <-chan struct{} {
	if control, ok := o.control.(isolate.BatchControl); ok {
		return control.BatchStarts()
	}
	return nil
}

// hasBatchTasks reports whether batch tasks exist, or have existed until the last decision.
func (o *Oversubscriber) hasBatchTasks() bool {
	if o.batch.present {
		return true
	}
	o.tasks.update(o.agent.State())
	return o.tasks.hasBatch
}

func isActiveBatch(t *state.Task) bool {
	return t.Batch && t.ContainerID != "" && !t.Task.GetState().Terminal()
}

// markStalled finds the batch tasks that had no CPU time although they want some. The counters do not show that,
// because the kernel records a wait only when it ends, and a task that yields can wait for seconds.
func (o *Oversubscriber) markStalled(tasks []qos.NonRevocable) {
	control, ok := o.control.(isolate.BatchControl)
	if !ok {
		return
	}
	probes := map[string]probe{}
	for i, t := range tasks {
		if !t.Batch || t.CPUs > 0 {
			continue
		}
		was := o.batch.probes[t.ID]
		if !was.runnable && !t.Starting && time.Since(was.at) < batchInterval {
			probes[t.ID] = was
			continue
		}
		runnable, err := control.IsRunnable(isolate.ID(t.ID))
		if err != nil {
			o.warn("runnable", "failed to check whether a batch task is waiting for a CPU", "container_id", t.ID, "err", err)
		}
		probes[t.ID] = probe{at: time.Now(), runnable: runnable}
		// A starting task has no counters, so a single probe may merely have caught it at work.
		tasks[i].Stalled = runnable && (was.runnable || !t.Starting)
	}
	o.batch.probes = probes
}

// weighBatchTasks applies the QoS controller's decision for the batch tasks.
func (o *Oversubscriber) weighBatchTasks(d qos.BatchDecision) {
	were := o.batch.present
	o.batch.present = len(d.Weights.Tasks) > 0 || d.Weights.Class > 0
	control, ok := o.control.(isolate.BatchControl)
	if !ok || (!were && !o.batch.present) {
		return
	}
	if err := control.SetBatchWeights(isolate.BatchWeights(d.Weights), isolate.BatchWeights(d.Fallback)); err != nil {
		o.warn("batch", "failed to set the CPU weights of batch tasks", "err", err)
		return
	}
	delete(o.warned, "batch")
}
