package kubernetes

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/offers/acl"
	"muster/offers/extension/claimvolume"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// reservation returns the offered resources that are reserved for a volume.
func (a *agent) reservation(volume string) (reserved resource.Set) {
	for _, r := range a.free.Reserved().Proto() {
		if claimvolume.ReservedFor(r) == volume {
			reserved = reserved.Add(resource.Of(r))
		}
	}
	return reserved
}

// createVolume plans to reserve disk space and to create a persistent volume on it, and returns the volume. flags are
// further labels of the reservation.
func (a *agent) createVolume(name, role string, size amount, flags ...string) *mesos.Resource {
	labels := label(claimvolume.NameLabel, name)
	for _, flag := range flags {
		labels.Labels = append(labels.Labels, label(flag, "true").Labels...)
	}
	reserved := a.take(size)
	reserved[0].Reservations = []*mesos.Resource_ReservationInfo{{
		Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: &role, Principal: new(acl.BuiltInPrincipal),
		Labels: labels,
	}}
	a.operations = append(a.operations, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: reserved},
	})
	return a.createOn(reserved[0])
}

// createOn plans to create the persistent volume of a reservation, and returns the volume.
func (a *agent) createOn(reserved *mesos.Resource) *mesos.Resource {
	name, volume := claimvolume.ReservedFor(reserved), proto.CloneOf(reserved)
	volume.Disk = &mesos.Resource_DiskInfo{
		Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &name, Principal: new(acl.BuiltInPrincipal)},
		Volume:      &mesos.Volume{ContainerPath: &name, Mode: mesos.Volume_RW.Enum()},
	}
	a.operations = append(a.operations, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: []*mesos.Resource{volume}},
	})
	return volume
}

// followVolumes updates the agent of each offered volume that the catalog has not located. A machine keeps its volumes
// when it gets a new agent ID.
func (s *Scheduler) followVolumes() {
	for _, a := range sorted(s.agents) {
		for _, r := range a.free.PersistentVolumes().Proto() {
			if v := s.volumes[claimvolume.ReservedFor(r)]; v != nil && v.Agent != a.id && v.Copy == "" {
				v.Agent = a.id
				s.storeVolume(v)
			}
		}
	}
}

// destroyVolume unmounts a volume, deletes its data and releases its disk space.
func (s *Scheduler) destroyVolume(v *volume) {
	s.setFlag(v, &v.Deleting)
	s.since("destroying", v.Name)
	s.leaveFormerSites(v)
	if v.task != nil {
		if s.attempt("kill", v.task.ID) {
			s.driver.Kill(v.task.ID, v.Agent)
		}
		return
	}
	if len(v.Former) == 0 && s.reached(v.failure.retryAt) && s.releaseReservation(v, v.Agent) {
		v.failure.retryAt = s.now.Add(retryInterval)
		s.reached(v.failure.retryAt)
	}
}

// releaseReservation plans to destroy a volume's reservation on an agent, and reports whether that was offered. Only the
// volume's own agent moves data to the trash.
func (s *Scheduler) releaseReservation(v *volume, agent string) (offered bool) {
	s.wantOffers("destroy", v.Name+" "+agent)
	a := s.agent(agent)
	reserved := a.reservation(v.Name)
	if reserved.Empty() {
		s.awaitReservation(v, agent)
		return false
	}

	if volumes := reserved.PersistentVolumes().Proto(); len(volumes) > 0 {
		destroyed := claimvolume.ForRelease(volumes)
		if agent == v.Agent {
			destroyed = generation.ForDestroy(volumes, v.generation())
		}
		a.operations = append(a.operations, &mesos.Offer_Operation{
			Type: mesos.Offer_Operation_DESTROY.Enum(), Destroy: &mesos.Offer_Operation_Destroy{Volumes: destroyed},
		})
	}
	a.operations = append(a.operations, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_UNRESERVE.Enum(), Id: &mesos.OperationID{Value: new(v.Name + "." + s.driver.UUID())},
		Unreserve: &mesos.Offer_Operation_Unreserve{Resources: reserved.StripVolumes().Proto()},
	})
	return true
}

// awaitReservation handles a reservation that must be destroyed but is not offered.
func (s *Scheduler) awaitReservation(v *volume, agent string) {
	subject := v.Name + " " + agent
	if s.lasted("not offered", subject, 2*retryInterval) && s.attempt("find", subject) {
		s.emit(FindVolume{v.Name, agent})
		s.driver.RequestVolume(agent, s.cluster.Role, v.Name)
		// The status of any task ID reveals whether its agent has been declared gone.
		s.driver.Call(&scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{
			Tasks: []*scheduler.Call_Reconcile_Task{{
				TaskId: &mesos.TaskID{Value: new(v.Name)}, AgentId: &mesos.AgentID{Value: &agent},
			}},
		}})
	}
}

// CheckVolume completes a FindVolume effect with the total resources of its agent. If they lack the volume, it was
// never created or an operator has destroyed it. Offers cannot prove that, because others may hold them.
func (s *Scheduler) CheckVolume(e FindVolume, total []*mesos.Resource) {
	exists := slices.ContainsFunc(total, func(r *mesos.Resource) bool { return claimvolume.ReservedFor(r) == e.Name })
	if v := s.volumes[e.Name]; v != nil && !exists {
		s.dropReservation(v, e.Agent)
	}
}

// abandonVolumes stops waiting to destroy the reservations on an agent that is gone.
func (s *Scheduler) abandonVolumes(agent string) {
	for _, v := range sorted(s.volumes) {
		s.dropReservation(v, agent)
	}
}

// dropReservation records that an agent has no reservation of a volume, if the scheduler is waiting for that.
func (s *Scheduler) dropReservation(v *volume, agent string) {
	s.forgetSite(v, agent)
	if v.Agent == agent && v.Deleting && v.task == nil && len(v.Former) == 0 {
		delete(s.volumes, v.Name)
		s.driver.Write(volumeKey+v.Name, nil)
	}
}

// handleOperationStatus handles the result of the UNRESERVE operation that completes the destruction of a reservation.
func (s *Scheduler) handleOperationStatus(status *mesos.OperationStatus) {
	name, _, _ := strings.Cut(status.GetOperationId().GetValue(), ".")
	if v := s.volumes[name]; v != nil {
		if v.Deleting && v.task == nil {
			v.failure.message = status.GetMessage()
		}
		if status.GetState() == mesos.OperationState_OPERATION_FINISHED {
			s.dropReservation(v, status.GetAgentId().GetValue())
		}
	}
	if status.Uuid != nil {
		s.driver.Call(&scheduler.Call{
			Type: scheduler.Call_ACKNOWLEDGE_OPERATION_STATUS.Enum(),
			AcknowledgeOperationStatus: &scheduler.Call_AcknowledgeOperationStatus{
				AgentId: status.GetAgentId(), OperationId: status.GetOperationId(), Uuid: status.GetUuid().GetValue(),
			},
		})
	}
}
