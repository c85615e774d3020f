package runc

import (
	"fmt"

	"github.com/opencontainers/cgroups"

	"muster/isolate"
	"muster/isolate/runc/state"
	"muster/offers/resource"
)

// Resize changes the resources and limits of a running container. It cannot change whether the container is revocable,
// and only a pause container can get more GPUs than it started with. A container that is throttled by LimitCPU gets its
// new CPU limit when the throttle is lifted.
func (d *Driver) Resize(id isolate.ID, resources resource.Set, limits map[string]float64) error {
	return d.change(id, func(s *state.StartRecord) error {
		task, err := d.dir(id).ReadTask()
		if err != nil {
			return err
		}
		if err := isolate.CheckCPURevocability(task.Limits.CPUIdle, resources); err != nil {
			return err
		}
		if n := int(resources.Scalar("gpus") / resource.Milli); n > len(task.Rights.GPUs) && task.Path != "" {
			return fmt.Errorf("cannot change to %d gpus: a running container keeps the %d that it started with", n, len(task.Rights.GPUs))
		}
		spec := isolate.Spec{Resources: resources, Limits: limits, Revocable: task.Limits.CPUIdle}
		if task.Parent != nil {
			spec.Parent = isolate.ID(task.Parent.ID)
		}
		want := d.limits(spec)
		want.Batch = task.Limits.Batch
		if want.CPUQuota != task.Limits.CPUQuota {
			if err := d.dir(id).WriteQuota(want.CPUQuota); err != nil { // LimitCPU restores this quota when it lifts a throttle
				return err
			}
		}
		return state.Resize(s.Cgroups, task.Limits, want, want.Weight(cgroups.ConvertCPUSharesToCgroupV2Value(want.CPUShares)))
	})
}

// ScaleProcessLimit sets the process limit of a running container to factor times its initial limit.
func (d *Driver) ScaleProcessLimit(id isolate.ID, factor int) error {
	return d.change(id, func(s *state.StartRecord) error {
		task, err := d.dir(id).ReadTask()
		if err != nil || task.Limits.Pids <= 0 {
			return err
		}
		return state.LimitProcesses(s.Cgroups, task.Limits.Pids*int64(factor))
	})
}
