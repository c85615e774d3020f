package operation

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/resource"
)

// FromCall returns the agent and the operation that an operator call specifies. It returns nil for calls that do not
// convert resources.
func FromCall(call *master.Call) (agent *mesos.AgentID, op *mesos.Offer_Operation) {
	switch call.GetType() {
	case master.Call_RESERVE_RESOURCES:
		c := call.GetReserveResources()
		return c.GetAgentId(), &mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(),
			Reserve: &mesos.Offer_Operation_Reserve{Source: c.GetSource(), Resources: c.GetResources()}}
	case master.Call_UNRESERVE_RESOURCES:
		c := call.GetUnreserveResources()
		return c.GetAgentId(), &mesos.Offer_Operation{Type: mesos.Offer_Operation_UNRESERVE.Enum(),
			Unreserve: &mesos.Offer_Operation_Unreserve{Resources: c.GetResources()}}
	case master.Call_CREATE_VOLUMES:
		c := call.GetCreateVolumes()
		return c.GetAgentId(), &mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(),
			Create: &mesos.Offer_Operation_Create{Volumes: c.GetVolumes()}}
	case master.Call_DESTROY_VOLUMES:
		c := call.GetDestroyVolumes()
		return c.GetAgentId(), &mesos.Offer_Operation{Type: mesos.Offer_Operation_DESTROY.Enum(),
			Destroy: &mesos.Offer_Operation_Destroy{Volumes: c.GetVolumes()}}
	case master.Call_GROW_VOLUME:
		c := call.GetGrowVolume()
		return c.GetAgentId(), &mesos.Offer_Operation{Type: mesos.Offer_Operation_GROW_VOLUME.Enum(),
			GrowVolume: &mesos.Offer_Operation_GrowVolume{Volume: c.GetVolume(), Addition: c.GetAddition()}}
	case master.Call_SHRINK_VOLUME:
		c := call.GetShrinkVolume()
		return c.GetAgentId(), &mesos.Offer_Operation{Type: mesos.Offer_Operation_SHRINK_VOLUME.Enum(),
			ShrinkVolume: &mesos.Offer_Operation_ShrinkVolume{Volume: c.GetVolume(), Subtract: c.GetSubtract()}}
	}
	return nil, nil
}

// Resources returns the resource lists that op contains.
func Resources(op *mesos.Offer_Operation) [][]*mesos.Resource {
	switch op.GetType() {
	case mesos.Offer_Operation_RESERVE:
		return [][]*mesos.Resource{op.GetReserve().GetSource(), op.GetReserve().GetResources()}
	case mesos.Offer_Operation_UNRESERVE:
		return [][]*mesos.Resource{op.GetUnreserve().GetResources()}
	case mesos.Offer_Operation_CREATE:
		return [][]*mesos.Resource{op.GetCreate().GetVolumes()}
	case mesos.Offer_Operation_DESTROY:
		return [][]*mesos.Resource{op.GetDestroy().GetVolumes()}
	case mesos.Offer_Operation_GROW_VOLUME:
		return [][]*mesos.Resource{{op.GetGrowVolume().GetVolume()}, {op.GetGrowVolume().GetAddition()}}
	case mesos.Offer_Operation_SHRINK_VOLUME:
		return [][]*mesos.Resource{{op.GetShrinkVolume().GetVolume()}}
	case mesos.Offer_Operation_CREATE_DISK:
		return [][]*mesos.Resource{{op.GetCreateDisk().GetSource()}}
	case mesos.Offer_Operation_DESTROY_DISK:
		return [][]*mesos.Resource{{op.GetDestroyDisk().GetSource()}}
	}
	return nil
}

// Upgrade validates the resources of op, and returns a copy of op with the resources in the internal format. Resources
// without allocation info are allocated to the given role. The persistence info of existing volumes is copied from
// total, which holds the agent's resources. Mesos: src/common/resources_utils.cpp, validateAndUpgradeResources.
func Upgrade(op *mesos.Offer_Operation, total resource.Set, role string) (*mesos.Offer_Operation, error) {
	empty := true
	for _, list := range Resources(op) {
		if err := resource.Validate(list); err != nil {
			return nil, err
		}
		empty = empty && len(list) == 0
	}
	if empty {
		return nil, mesos.Errorf("Operation contains no resources: '%s' names none", strings.ToLower(op.GetType().String()))
	}
	op = proto.CloneOf(op)
	for _, list := range Resources(op) {
		for _, r := range list {
			u := resource.Upgrade(r, role)
			r.Role, r.Reservation = nil, nil
			r.Reservations, r.AllocationInfo = u.Reservations, u.AllocationInfo
		}
	}
	switch op.GetType() {
	case mesos.Offer_Operation_DESTROY, mesos.Offer_Operation_GROW_VOLUME, mesos.Offer_Operation_SHRINK_VOLUME:
		setVolumeCreators(total, Resources(op)[0])
	}
	return op, nil
}

// VolumeKey identifies a volume on its agent by the role of its last reservation and its persistence ID.
func VolumeKey(r *mesos.Resource) [2]string {
	return [2]string{r.LastReservation().GetRole(), r.GetDisk().GetPersistence().GetId()}
}

// setVolumeCreators replaces the persistence info of existing volumes with the info that the agent has on record, which
// names the principal that created the volume. ACLs depend on that principal, so the value from the caller cannot be
// trusted. A false value would otherwise go unnoticed, because comparisons of volumes ignore the principal.
func setVolumeCreators(total resource.Set, volumes []*mesos.Resource) {
	known := map[[2]string]*mesos.Resource_DiskInfo_Persistence{}
	for _, r := range total.PersistentVolumes().Proto() {
		known[VolumeKey(r)] = r.GetDisk().GetPersistence()
	}
	for _, r := range volumes {
		if p := known[VolumeKey(r)]; p != nil && r.GetDisk().GetPersistence() != nil {
			r.Disk.Persistence = p
		}
	}
}
