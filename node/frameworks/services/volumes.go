package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// checkVolumeChange rejects a new definition that is incompatible with the service's existing volumes.
func (sv *Service) checkVolumeChange(next *definition.App, force bool) error {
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
	return slices.ContainsFunc(sv.versions, func(a *definition.App) bool { return placement.DeclaredVolumes(a)[path].Size == size })
}

// keepVolumesForRetry makes a Compose instance reuse its new volumes after a failed launch, if no other node is left to
// try. The launch has created directories in them, so every attempt would otherwise add a volume to the trash.
func (u updater) keepVolumesForRetry(i *Instance, status *mesos.TaskStatus) {
	if !optionsOf(u.Active).KeepEmptyVolumes || status.GetState() != mesos.TaskState_TASK_FAILED ||
		!u.volume.NeverRan(i, status) {
		return
	}
	u.agentTable.Refresh()
	matches := u.launchMatcher(u.Active)
	mayRetryElsewhere := !u.Active.IsGlobal() && slices.ContainsFunc(u.agentTable.List(), func(m agents.Member) bool {
		_, tried := u.failures[m.Agent]
		return m.Agent != i.Agent && !tried && m.State == agents.Active && matches(m.Node)
	})
	if !mayRetryElsewhere {
		u.volume.Keep(i)
	}
}

// refuseVolume records why an instance with volumes has not been restarted on its agent. A zero refusal stands for the
// generic reason that the volumes have not been offered. The generic reason overwrites a more specific one only if the
// agent is missing.
func (sv *Service) refuseVolume(now time.Time, i *Instance, r placement.Refusal) {
	if r.Reason == "" && sv.isLost(i) {
		r.Reason, r.Text = placement.NoReservation, sv.volume.DescribeLoss(i)
	}
	if r.Reason == "" {
		if known := sv.refusals[i.Agent].Reason; known != "" && known != placement.NoReservation && !i.AgentMissing {
			return
		}
		r.Reason, r.Text = placement.NoReservation, fmt.Sprintf("instance %d has its volume there, ", i.Index)
		if i.AgentMissing {
			r.Text += "and the node is unreachable"
		} else {
			r.Text, r.Unoffered = r.Text+"and waits for the node to offer it", true
		}
	}
	r.Agent, r.Host, r.Time = i.Agent, i.Host, now
	sv.refusals[i.Agent] = r
}
