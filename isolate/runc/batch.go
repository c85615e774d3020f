package runc

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"muster/isolate"
	"muster/isolate/runc/state"
)

var _ isolate.BatchControl = (*Driver)(nil)

// batchRefresh is how often unchanged weights are written and sent to the watchdog again.
const batchRefresh = 900 * time.Millisecond

// batchClass holds the state of the CPU weights of a driver's batch containers.
type batchClass struct {
	warnOfLimits sync.Once
	starts       chan struct{} // has a buffer of one

	mu       sync.Mutex
	lock     *state.BatchLock // nil until the first use
	watchdog *watchdog        // nil until the first use
	last     isolate.BatchWeights
	applied  time.Time
}

// separateIfBatch assigns a batch container to the cgroup of its class. It does not if the parent has limits, which the
// kernel must enforce for all containers.
func (d *Driver) separateIfBatch(task *state.Task, spec isolate.Spec) {
	if !spec.Batch || spec.Revocable || spec.Parent != "" {
		return
	}
	if state.HasOwnLimits(d.parent()) {
		d.batch.warnOfLimits.Do(func() {
			d.log.Warn("batch tasks will not yield to services, because cgroups_root has a memory limit, CPU quota "+
				"or CPU set; move it to a parent of cgroups_root", "cgroup", d.parent())
		})
		return
	}
	task.Cgroup = filepath.Join(state.BatchCgroup(d.parent()), task.ID)
	task.Limits.Batch = true
	if spec.HighLimits && d.cfg.Pids == 0 { // they are as high as the limit of the whole class
		task.Limits.Pids = min(task.Limits.Pids, max(d.maxPids(isolate.Spec{}), int64(d.highPids/2)))
	}
}

// prepareBatchCgroup is like state.EnsureBatchCgroup. It also makes the class yield, unless SetBatchWeights is already
// being called for other containers.
func (d *Driver) prepareBatchCgroup() (done func(), err error) {
	done, err = state.EnsureBatchCgroup(d.parent(), d.cpus())
	if err != nil {
		return done, err
	}
	select {
	case d.batch.starts <- struct{}{}:
	default:
	}

	d.batch.mu.Lock()
	defer d.batch.mu.Unlock()
	if time.Since(d.batch.applied) < state.WatchdogTimeout/2 {
		return done, nil
	}
	return done, d.applyBatchWeights(isolate.BatchWeights{}, isolate.BatchWeights{})
}

// SetBatchWeights implements isolate.BatchControl. A fallback without a weight for the class gives it that of all
// other containers.
func (d *Driver) SetBatchWeights(now, fallback isolate.BatchWeights) error {
	b := &d.batch
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Class == b.last.Class && maps.Equal(now.Tasks, b.last.Tasks) && time.Since(b.applied) < batchRefresh {
		return nil
	}
	return d.applyBatchWeights(now, fallback)
}

// applyBatchWeights requires d.batch.mu. Without a watchdog it applies the fallback, because nothing could do so later.
func (d *Driver) applyBatchWeights(now, fallback isolate.BatchWeights) (err error) {
	b := &d.batch
	if b.lock == nil {
		if b.lock, err = state.OpenBatchLock(d.parent()); err != nil {
			return err
		}
	}
	if fallback.Class == 0 {
		fallback.Class = float64(d.cpus())
	}
	if err := d.notifyWatchdog(d.batchWeights(fallback)); err != nil {
		return errors.Join(fmt.Errorf("watchdog of the batch class: %w", err), d.batchWeights(fallback).Apply())
	}
	if err := b.lock.Apply(d.batchWeights(now)); err != nil {
		return fmt.Errorf("set the CPU weights of batch containers: %w", err)
	}
	b.last = now
	b.applied = time.Now()
	return nil
}

func (d *Driver) batchWeights(w isolate.BatchWeights) state.BatchWeights {
	return state.BatchWeights{Parent: d.parent(), CPUs: d.cpus(), Class: w.Class, Tasks: w.Tasks}
}

// IsRunnable implements isolate.BatchControl.
func (d *Driver) IsRunnable(id isolate.ID) (bool, error) {
	if err := checkID(id); err != nil {
		return false, err
	}
	return state.HasRunnableThread(filepath.Join(state.BatchCgroup(d.parent()), string(id)))
}

// BatchStarts implements isolate.BatchControl.
func (d *Driver) BatchStarts() <-chan struct{} { return d.batch.starts }

// close returns once the watchdog has applied the fallback.
func (b *batchClass) close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.watchdog != nil {
		b.watchdog.stop()
		b.watchdog = nil
	}
	if b.lock == nil {
		return nil
	}
	lock := b.lock
	b.lock = nil
	return lock.Close()
}
