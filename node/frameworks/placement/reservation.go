package placement

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/definition"
	"muster/offers/acl"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// An instance with persistent volumes has all its resources reserved on one agent: CPUs, memory, disk, ports and the
// volumes. Each of its tasks runs on that reservation.

// instanceLabel is the reservation label that holds the instance ID. Marathon uses the same label.
const instanceLabel = "marathon_task_id"

// Volume is a persistent volume of an instance.
type Volume struct {
	Path string  `json:"path"` // mount path in the sandbox
	ID   string  `json:"id"`
	Size float64 `json:"size,omitempty"` // in MiB; 0 if it is unknown
}

func volumeOf(r *mesos.Resource) Volume {
	d := r.GetDisk()
	return Volume{d.GetVolume().GetContainerPath(), d.GetPersistence().GetId(), r.GetScalar().GetValue()}
}

// InstanceOf returns the ID of the instance that a resource is reserved for, or "".
func InstanceOf(r *mesos.Resource) string {
	for _, info := range r.GetReservations() {
		for _, l := range info.GetLabels().GetLabels() {
			if l.GetKey() == instanceLabel {
				return l.GetValue()
			}
		}
	}
	return ""
}

// splitReserved separates the resources that are reserved for instances from the others.
func splitReserved(all []*mesos.Resource) (free []*mesos.Resource, reserved map[string][]*mesos.Resource) {
	reserved = map[string][]*mesos.Resource{}
	free = make([]*mesos.Resource, 0, len(all))
	for _, r := range all {
		if id := InstanceOf(r); id != "" {
			reserved[id] = append(reserved[id], r)
		} else {
			free = append(free, r)
		}
	}
	return free, reserved
}

func (o *Offer) reservationFor(instance string) []*mesos.Resource_ReservationInfo {
	return []*mesos.Resource_ReservationInfo{{
		Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: &o.Role, Principal: proto.String(acl.BuiltInPrincipal),
		Labels: labels(map[string]string{instanceLabel: instance}),
	}}
}

// reserve plans a RESERVE operation that reserves unreserved resources for an instance. It returns the reserved
// resources.
func (o *Offer) reserve(instance string, unreserved resource.Set) resource.Set {
	reserved := unreserved.Proto()
	if len(reserved) == 0 {
		return resource.Set{}
	}
	for _, r := range reserved {
		r.Reservations = o.reservationFor(instance)
	}
	o.operations = append(o.operations, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: reserved},
	})
	return resource.Of(reserved...)
}

func (o *Offer) unreserve(reserved resource.Set) {
	if !reserved.Empty() {
		o.operations = append(o.operations, &mesos.Offer_Operation{
			Type:      mesos.Offer_Operation_UNRESERVE.Enum(),
			Unreserve: &mesos.Offer_Operation_Unreserve{Resources: reserved.Proto()},
		})
	}
}

// createVolumes plans to create an instance's volumes on the chosen disks, and returns them. It adds the disks to the
// last planned RESERVE operation, so that the instance's resources are reserved atomically.
func (o *Offer) createVolumes(a *definition.App, i *Instance, disks []*mesos.Resource) (volumes []*mesos.Resource) {
	reserve := o.operations[len(o.operations)-1].GetReserve()
	at := strings.LastIndex(i.ID, instanceInfix)
	service, uuid := i.ID[:at], i.ID[at+len(instanceInfix):]
	for n, v := range persistent(a) {
		disk := disks[n]
		disk.AllocationInfo, disk.Reservations = &mesos.Resource_AllocationInfo{Role: &o.Role}, o.reservationFor(i.ID)
		reserve.Resources = append(reserve.Resources, disk)
		id := service + "#" + strings.ReplaceAll(v.path, "/", "_") + "#" + uuid
		volume := proto.CloneOf(disk)
		volume.Disk = &mesos.Resource_DiskInfo{
			Source:      disk.GetDisk().GetSource(),
			Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id, Principal: proto.String(acl.BuiltInPrincipal)},
			Volume:      &mesos.Volume{ContainerPath: &v.path, Mode: mesos.Volume_RW.Enum()},
		}
		volumes = append(volumes, volume)
		i.Volumes = append(i.Volumes, volumeOf(volume))
	}
	o.operations = append(o.operations, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: volumes},
	})
	return volumes
}

// Reservations returns the IDs of the instances that have reservations in the offer, sorted.
func (o *Offer) Reservations() []string { return slices.Sorted(maps.Keys(o.reserved)) }

// Release plans to destroy an instance's volumes and to unreserve its resources. The volumes must have the expected
// generation. The trash keeps the instance's index. Release reports whether the offer contained any of the volumes.
func (o *Offer) Release(instance string, expected uint64, index int) bool {
	all := resource.Of(o.reserved[instance]...)
	volumes := all.PersistentVolumes()
	if !volumes.Empty() {
		o.operations = append(o.operations, &mesos.Offer_Operation{
			Type: mesos.Offer_Operation_DESTROY.Enum(),
			Destroy: &mesos.Offer_Operation_Destroy{
				Volumes: generation.WithIndex(generation.ForDestroy(volumes.Proto(), expected), index),
			},
		})
	}
	o.unreserve(all.StripVolumes())
	delete(o.reserved, instance)
	return !volumes.Empty()
}

// OfferWithReservation returns the offer that contains an instance's reservation, or nil. It prefers the given agent's
// offer.
func (b *Batch) OfferWithReservation(instance, agent string) *Offer {
	found := b.reserved[instance]
	if found == nil || found.Node.Agent == agent {
		return found
	}
	for _, o := range b.offers {
		if o.Node.Agent == agent && len(o.reserved[instance]) > 0 {
			return o
		}
	}
	return found
}

// Relaunch plans the next task of an instance on the offer that OfferWithReservation returned. i.Volumes and i.Ports
// must be the volumes and ports of the instance's last task. The reservation is resized if the definition has changed.
//
// A non-zero Refusal means that no task was planned. An error means that no task can be built from the definition.
func (b *Batch) Relaunch(a *definition.App, o *Offer, i *Instance) (refusal Refusal, err error) {
	if why := o.Node.PoolMismatch(a); why != "" {
		return Refusal{Reason: UnfulfilledConstraint, Text: why}, nil
	}
	if why := cmp.Or(o.Node.UnavailableNetwork(a), o.Node.UnavailableDevice(a)); why != "" {
		return Refusal{Reason: UnfulfilledConstraint, Text: why}, nil
	}
	b.use(o, func() { refusal, err = o.relaunch(a, i, b.random) })
	return refusal, err
}

func (o *Offer) relaunch(a *definition.App, i *Instance, random *rand.Rand) (_ Refusal, err error) {
	defer o.undoOnPanic(&err)()
	used, volumes, refusal := o.fitReservation(a, i, random)
	if refusal.Reason == "" {
		o.addTask(a, i, slices.Concat(used.Without("ports").Proto(), volumes), used.Named("ports"))
		delete(o.reserved, i.ID)
	}
	return refusal, nil
}

// fitReservation plans to resize an instance's reservation to a definition. It returns the volumes apart from the rest.
func (o *Offer) fitReservation(
	a *definition.App, i *Instance, random *rand.Rand,
) (used resource.Set, volumes []*mesos.Resource, _ Refusal) {
	held := resource.Of(o.reserved[i.ID]...)
	volumes = held.PersistentVolumes().Proto()
	for _, v := range i.Volumes {
		if !slices.ContainsFunc(volumes, func(r *mesos.Resource) bool { return volumeOf(r).ID == v.ID }) {
			return used, nil, Refusal{Reason: NoReservation, Text: "its volume " + v.Path + " is not available yet"}
		}
	}
	if refusal := o.growVolume(a, i.ID, volumes); refusal.Reason != "" {
		return used, nil, refusal
	}
	if refusal := o.shrinkVolume(a, i, volumes); refusal.Reason != "" {
		return used, nil, refusal
	}
	held = held.Sub(held.PersistentVolumes())
	parts := []resource.Set{held, o.free.Unreserved()}
	for _, n := range needs(a, false) {
		part, missing := takeFrom(parts, n.name, n.milli)
		if missing > 0 {
			text := fmt.Sprintf("%s: %g more must be free on the node that has its volume", n.name, units(missing))
			return used, nil, Refusal{Reason: n.reason, Text: text}
		}
		used = used.Add(part)
	}
	free := slices.Concat(held.Ranges("ports"), o.free.Unreserved().Ranges("ports"))
	ports, short := o.pickAllowedPorts(a, free, i.Ports, random)
	if short != "" {
		return used, nil, Refusal{Reason: InsufficientPorts, Text: short, Port: missingPort(a, free)}
	}
	used = used.Add(portsOf(held.Add(o.free.Unreserved()), ports))
	kept, added := used.Reserved(), used.Unreserved()
	o.free = o.free.Sub(added)
	o.unreserve(held.Sub(kept))
	used = kept.Add(o.reserve(i.ID, added))
	i.Ports, i.Volumes = ports, nil
	for _, v := range volumes {
		i.Volumes = append(i.Volumes, volumeOf(v))
	}
	slices.SortFunc(i.Volumes, func(a, b Volume) int { return strings.Compare(a.Path, b.Path) })
	return used, volumes, Refusal{}
}

// growVolume plans an operation that grows the first volume that is smaller than the definition requires. If there is
// such a volume, growVolume returns a Refusal, because the resized volume can be used only in the next offer.
func (o *Offer) growVolume(a *definition.App, instance string, volumes []*mesos.Resource) Refusal {
	for _, want := range persistent(a) {
		at := slices.IndexFunc(volumes, func(r *mesos.Resource) bool { return volumeOf(r).Path == want.path })
		if at < 0 {
			return Refusal{Reason: NoReservation, Text: "it has no volume for " + want.path}
		}
		volume := volumes[at]
		more := milli(want.Size) - milli(volume.GetScalar().GetValue())
		if more <= 0 {
			continue
		}
		addition := additionTo(volume, more)
		unreserved := resource.Of(addition).StripReservations()
		if !o.free.Contains(unreserved) {
			text := fmt.Sprintf("disk: %g MiB more are needed to grow its volume %s", units(more), want.path)
			return Refusal{Reason: InsufficientDisk, Text: text}
		}
		o.free = o.free.Sub(unreserved)
		o.reserve(instance, unreserved)
		o.operations = append(o.operations, &mesos.Offer_Operation{
			Type:       mesos.Offer_Operation_GROW_VOLUME.Enum(),
			GrowVolume: &mesos.Offer_Operation_GrowVolume{Volume: volume, Addition: addition},
		})
		return resizing(want.path)
	}
	return Refusal{}
}

// additionTo returns the reserved disk space that grows a volume by the given amount.
func additionTo(volume *mesos.Resource, milli int64) *mesos.Resource {
	addition := withAmount(volume, milli)
	if addition.Disk = nil; volume.GetDisk().GetSource() != nil {
		addition.Disk = &mesos.Resource_DiskInfo{Source: volume.GetDisk().GetSource()}
	}
	return addition
}
