package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// checkVolumeChange rejects a new definition that is incompatible with the service's existing volumes.
func (sv *Service) checkVolumeChange(next *app.App, force bool) error {
	before := cmp.Or(sv.App, sv.Active) // a service that is being deleted still has its volumes
	if before == nil || !before.IsResident() {
		return nil
	}
	field := volumesField(before)
	had, wants := placement.DeclaredVolumes(before), placement.DeclaredVolumes(next)
	paths := slices.Sorted(maps.Keys(had))
	if !slices.Equal(paths, slices.Sorted(maps.Keys(wants))) {
		return invalid(field, "persistent volumes cannot be added, removed or moved: %s must keep %s",
			sv.id, strings.Join(paths, ", "))
	}
	for _, path := range paths {
		switch old, v := had[path], wants[path]; {
		case cmp.Or(old.Type, "root") != cmp.Or(v.Type, "root"):
			return invalid(field, "the type of the persistent volume %s cannot change from %q to %q",
				path, cmp.Or(old.Type, "root"), v.Type)
		case v.Type == "mount" && v.Size > old.Size:
			return invalid(field, "the persistent volume %s is a whole disk and cannot grow to %g MiB", path, v.Size)
		}
	}
	if next.Role != before.Role && !force {
		return invalid("/role", "It is not possible to change the role for existing reservations. If you proceed with "+
			"this change, all existing instances will continue to be under the previous role, %s. Only new instances "+
			"will be allocated with the new role, %s. In order to continue, retry your request with force=true",
			before.Role, next.Role)
	}
	return nil
}

// hadVolumeSize reports whether an earlier version of the service declared the given volume size. Rolling back to such
// a size is allowed. Volumes that have already grown are not shrunk.
func (sv *Service) hadVolumeSize(path string, size float64) bool {
	return slices.ContainsFunc(sv.versions, func(a *app.App) bool { return placement.DeclaredVolumes(a)[path].Size == size })
}

// confirmVolumes clears an instance's Provisional and Unverified flags once a status update shows that its task may
// have run. From then on, the volumes may hold data.
func (s *Scheduler) confirmVolumes(i *Instance, status *mesos.TaskStatus) {
	switch status.GetState() {
	case mesos.TaskState_TASK_STAGING, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_UNREACHABLE,
		mesos.TaskState_TASK_UNKNOWN, mesos.TaskState_TASK_GONE:
	default:
		if i.Provisional && !i.neverRan(status) {
			i.Provisional = false
			s.storeInstance(i)
		}
		if state := status.GetState(); i.Unverified && state != mesos.TaskState_TASK_DROPPED && state != mesos.TaskState_TASK_ERROR {
			i.Unverified = false
			s.storeInstance(i)
		}
	}
}

// keepVolumesForRetry makes a Compose instance reuse its new volumes after a failed launch, if no other node is left to
// try. The launch has created directories in them, so every attempt would otherwise add a volume to the trash.
func (s *Scheduler) keepVolumesForRetry(sv *Service, i *Instance, status *mesos.TaskStatus) {
	if !optionsOf(sv.Active).KeepEmptyVolumes || status.GetState() != mesos.TaskState_TASK_FAILED || !i.neverRan(status) {
		return
	}
	s.refreshAgents()
	matches := placement.Matcher(sv.Active)
	i.Provisional = !sv.Active.IsGlobal() && slices.ContainsFunc(s.agentTable.list(), func(m member) bool {
		_, tried := sv.failures[m.Agent]
		return m.Agent != i.Agent && !tried && m.state == agentActive && matches(m.Node)
	})
	s.storeInstance(i)
}

// neverRan reports whether a status proves that the first task launched on an instance's volumes never ran. If so, the
// volumes are empty or were never created. This is the only case in which the scheduler destroys volumes without a
// request from a user.
func (i *Instance) neverRan(status *mesos.TaskStatus) bool {
	switch status.GetState() {
	case mesos.TaskState_TASK_DROPPED, mesos.TaskState_TASK_ERROR:
		return i.Provisional
	case mesos.TaskState_TASK_FAILED:
		return i.Provisional && status.GetReason() == mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED
	case mesos.TaskState_TASK_GONE: // the agent is registered and does not know the task
		return i.Provisional && status.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION
	}
	return false
}

// neverCreated is called for each offer that lacks an instance's unverified volumes. It reports whether the volumes
// have been missing for long enough to conclude that they were never created.
func (i *Instance) neverCreated(now time.Time, b *placement.Batch) bool {
	if !i.Unverified || !slices.ContainsFunc(b.Offers(), func(o *placement.Offer) bool {
		return o.Node.Agent == i.Agent && o.Role == i.Role
	}) {
		return false
	}
	if i.absentSince.IsZero() || i.absentSince.After(now) {
		i.absentSince = now
	}
	return now.Sub(i.absentSince) >= absenceProof
}

// abandon removes an instance whose agent was declared gone. A new instance with the same index gets new volumes on
// another agent. The old volumes are not destroyed, so they can be attached again if the machine returns.
//
// An instance with scheduled backups waits for a restore instead, unless its volumes were never created.
func (s *Scheduler) abandon(sv *Service, i *Instance) {
	if i.Lost || s.waitsIfLost(sv, i) && !i.Unverified {
		s.markLost(sv, i)
		return
	}
	s.deleteInstance(sv, i)
	s.keepIndex(sv, i)
}

// refuseVolume records why an instance with volumes has not been restarted on its agent. A zero refusal stands for the
// generic reason that the volumes have not been offered. The generic reason overwrites a more specific one only if the
// agent is missing.
func (sv *Service) refuseVolume(now time.Time, i *Instance, r placement.Refusal) {
	if r.Reason == "" && i.Lost {
		r.Reason, r.Text = placement.NoReservation, sv.describeLoss(i)
	}
	if r.Reason == "" {
		if known := sv.refusals[i.Agent].Reason; known != "" && known != placement.NoReservation && !i.agentMissing {
			return
		}
		r.Reason, r.Text = placement.NoReservation, fmt.Sprintf("instance %d has its volume there, ", i.Index)
		if i.agentMissing {
			r.Text += "and the node is unreachable"
		} else {
			r.Text += "and the node is drained, deactivated or busy"
		}
	}
	r.Agent, r.Host, r.Time = i.Agent, i.Host, now
	sv.refusals[i.Agent] = r
}
