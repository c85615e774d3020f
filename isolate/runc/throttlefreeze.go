package runc

import (
	"errors"
	"fmt"
	"math"
	"os"

	"muster/isolate"
	"muster/isolate/runc/state"
)

var _ isolate.Control = (*Driver)(nil)

// LimitCPU caps the container's CPU usage. A limit of +Inf restores the limit that the container normally has.
func (d *Driver) LimitCPU(id isolate.ID, cpus float64) error {
	return d.change(id, func(s *state.StartRecord) error {
		task, err := d.dir(id).ReadTask()
		if err != nil {
			return err
		}
		quota := task.Limits.OwnQuota()
		if !math.IsInf(cpus, 1) {
			quota = max(minQuota, int64(math.Round(cpus*state.CPUPeriod)))
		}
		if err := state.LimitCPU(s.Cgroups, quota); err != nil || state.IsCgroupV2() {
			return err
		}
		return d.restoreNestedQuotas(id)
	})
}

// restoreNestedQuotas restores the CPU quotas of nested containers. On cgroup v1, they may have been removed while the
// parent had a lower quota.
func (d *Driver) restoreNestedQuotas(id isolate.ID) error {
	nested, err := d.dir(id).Nested()
	for _, below := range nested {
		dir := d.dir(isolate.ID(below))
		started, no := dir.ReadStart()
		task, why := dir.ReadTask()
		if no != nil || why != nil || started == nil || task.Debug {
			continue // not running, or without a quota of its own
		}
		if quota := task.Limits.CPUQuota; quota > 0 {
			err = errors.Join(err, ignoreGone(state.LimitCPU(started.Cgroups, quota)))
		}
		err = errors.Join(err, d.restoreNestedQuotas(isolate.ID(below)))
	}
	return err
}

// minQuota is the smallest CPU quota that the kernel accepts: 1% of a CPU.
const minQuota = state.CPUPeriod / 100

// Freeze suspends all processes of the container.
func (d *Driver) Freeze(id isolate.ID) error {
	return d.change(id, func(s *state.StartRecord) error { return state.Freeze(s.Cgroups, true) })
}

// Thaw resumes the processes of a frozen container.
func (d *Driver) Thaw(id isolate.ID) error {
	return d.change(id, func(s *state.StartRecord) error { return state.Freeze(s.Cgroups, false) })
}

// change modifies a started container by calling the given function. Changes to the same container are serialized. A
// change does not wait for Destroy, because Destroy can hang on a process that is stuck in the kernel. If the container
// is being destroyed, the change either succeeds or finds that the container is gone.
func (d *Driver) change(id isolate.ID, how func(*state.StartRecord) error) error {
	defer d.changes.lock(id)()
	started, err := d.started(id)
	if err != nil {
		return err
	}
	ended, err := d.dir(id).ReadExit()
	if err != nil || ended != nil {
		return err
	}
	if err := how(started); err != nil && !isGone(err) && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("container %s: %w", id, err)
	}
	return nil
}
