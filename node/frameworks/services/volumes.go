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

// releaseIfDeleted releases the volumes of a deleted service once all its tasks have ended. Until then, the deletion
// can be rolled back without losing any.
func (s *Scheduler) releaseIfDeleted(sv *Service) {
	if sv.App != nil {
		return
	}
	for _, i := range sv.Instances {
		if !i.Dormant {
			return
		}
	}
	for _, i := range sv.sortedInstances() {
		s.release(sv, i)
	}
}

// release removes an instance from its service. Its volumes are destroyed and its resources unreserved when they are
// next offered.
func (s *Scheduler) release(sv *Service, i *Instance) {
	s.deleteInstance(sv, i)
	if !i.resident() {
		return
	}
	i.Dormant, i.Wipe = true, true
	s.releasing[i.ID()] = i
	s.storeInstance(i)
	s.driver.Revive()
}

// releaseReservations releases what is reserved for wiped instances. An instance is deleted from the store when its
// agent is offered without its reservation, which confirms the release.
func (s *Scheduler) releaseReservations(b *placement.Batch) {
	for _, o := range b.Offers() {
		for id, i := range s.releasing {
			if i.Agent == o.Node.Agent && !o.Release(id) {
				delete(s.releasing, id)
				s.write(instanceKey(i), nil)
			}
		}
	}
}

// waitReason explains why a dormant instance's volumes have not been offered.
func (i *Instance) waitReason() string {
	if i.agentMissing {
		return fmt.Sprintf("the volume of instance %d is on this node, which is unreachable", i.Index)
	}
	return fmt.Sprintf("the volume of instance %d is on this node, which has not offered it yet", i.Index)
}
