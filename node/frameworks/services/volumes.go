package services

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// CheckResident says what may not change of a service while it has volumes.
func checkResident(before, next *app.App) error {
	if before == nil || next == nil || !before.Resident() {
		return nil
	}
	var errs app.Errors
	for path, same := range map[string]bool{
		"/cpus": before.CPUs == next.CPUs, "/mem": before.Mem == next.Mem, "/disk": before.Disk == next.Disk, "/gpus": before.GPUs == next.GPUs,
		"/container/volumes": reflect.DeepEqual(placement.DeclaredVolumes(before), placement.DeclaredVolumes(next)),
	} {
		if !same {
			errs = append(errs, app.FieldError{Path: path, Errors: []string{"cannot be changed while the service has persistent volumes: they are reserved together"}})
		}
	}
	if len(errs) == 0 {
		return nil
	}
	slices.SortFunc(errs, func(a, b app.FieldError) int { return strings.Compare(a.Path, b.Path) })
	return errs
}

// confirmVolumes clears Provisional once a status shows that the task may have run. From then on, the volumes may
// hold data.
func (s *Scheduler) confirmVolumes(i *Instance, status *mesos.TaskStatus) {
	switch status.GetState() {
	case mesos.TaskState_TASK_STAGING, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_UNREACHABLE,
		mesos.TaskState_TASK_UNKNOWN, mesos.TaskState_TASK_GONE:
	default:
		if i.Provisional && !i.neverRan(status) {
			i.Provisional = false
			s.storeInstance(i)
		}
	}
}

// neverRan reports whether a status proves that the first task on an instance's volumes ended without running. The
// volumes are then empty or were never created. This is the only case in which they are released without a request.
func (i *Instance) neverRan(status *mesos.TaskStatus) bool {
	switch status.GetState() {
	case mesos.TaskState_TASK_DROPPED, mesos.TaskState_TASK_ERROR:
		return i.Provisional
	case mesos.TaskState_TASK_FAILED:
		return i.Provisional && status.GetReason() == mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED
	case mesos.TaskState_TASK_GONE: // its agent is registered and does not know the task
		return i.Provisional && status.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION
	}
	return false
}

// abandon removes an instance whose agent was declared gone. Its index gets new volumes on another agent. The old
// ones are not destroyed, so they can be attached again if the machine returns.
func (s *Scheduler) abandon(sv *Service, i *Instance) {
	s.deleteInstance(sv, i)
	s.keepIndex(sv, i)
}

// waitReason explains why a dormant instance's volumes have not been offered.
func (i *Instance) waitReason() string {
	if i.agentMissing {
		return fmt.Sprintf("the volume of instance %d is on this node, which is unreachable", i.Index)
	}
	return fmt.Sprintf("the volume of instance %d is on this node, which has not offered it yet", i.Index)
}
