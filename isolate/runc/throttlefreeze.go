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

// LimitCPU caps the CPUs that the container may keep busy.
func (d *Driver) LimitCPU(id isolate.ID, cpus float64) error {
	return d.change(id, func(s *state.Started) error {
		task, err := d.dir(id).Task()
		if err != nil {
			return err
		}
		quota := task.Limits.OwnQuota()
		if !math.IsInf(cpus, 1) {
			quota = max(minQuota, int64(math.Round(cpus*state.CPUPeriod)))
		}
		if err := state.LimitCPU(s.Cgroups, quota); err != nil || state.Unified() {
			return err
		}
		return d.limitNested(id)
	})
}

// limitNested gives what is nested in a container its own quotas again, which version 1 may have
// had to take away while the container had less.
func (d *Driver) limitNested(id isolate.ID) error {
	nested, err := d.dir(id).Nested()
	for _, below := range nested {
		dir := d.dir(isolate.ID(below))
		started, no := dir.Started()
		task, why := dir.Task()
		if no != nil || why != nil || started == nil || task.Debug {
			continue // it is not running
		}
		if quota := task.Limits.CPUQuota; quota > 0 {
			err = errors.Join(err, ignoreGone(state.LimitCPU(started.Cgroups, quota)))
		}
		err = errors.Join(err, d.limitNested(isolate.ID(below)))
	}
	return err
}

// minQuota is the least that the kernel takes: a hundredth of a CPU.
const minQuota = state.CPUPeriod / 100

// Freeze stops all processes of the container where they are.
func (d *Driver) Freeze(id isolate.ID) error {
	return d.change(id, func(s *state.Started) error { return state.Freeze(s.Cgroups, true) })
}

// Thaw lets them go on.
func (d *Driver) Thaw(id isolate.ID) error {
	return d.change(id, func(s *state.Started) error { return state.Freeze(s.Cgroups, false) })
}

// change makes a change to a started container, one at a time. It waits for no Destroy, which may
// hang with a process in the kernel: one that is being ended takes changes, or they find it gone.
func (d *Driver) change(id isolate.ID, how func(*state.Started) error) error {
	defer d.changes.lock(id)()
	started, err := d.started(id)
	if err != nil {
		return err
	}
	ended, err := d.dir(id).Ended()
	if err != nil || ended != nil {
		return err
	}
	if err := how(started); err != nil && !isGone(err) && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("container %s: %w", id, err)
	}
	return nil
}
