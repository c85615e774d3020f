package placement

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// A move or a restore needs a second reservation for an instance. No task runs on it until the data is complete.

// VolumesOnly returns a definition that needs nothing but the persistent volumes of a.
func VolumesOnly(a *definition.App) *definition.App {
	out := &definition.App{ID: a.ID, Role: a.Role, Pools: a.Pools}
	if a.Pod != nil {
		out.Pod = &definition.Pod{Volumes: a.Pod.Volumes}
	} else {
		out.Container = &definition.Container{Volumes: a.Container.Volumes}
	}
	return out
}

// StandbyCopy returns the definition by which the standby copies of a are placed. a must have the field standby.
func StandbyCopy(a *definition.App) *definition.App {
	out := VolumesOnly(a)
	out.Constraints = a.Standby.Constraints
	if len(a.Standby.Pools) > 0 {
		out.Pools = a.Standby.Pools
	}
	return out
}

// Reserve plans to reserve an instance's resources on an agent and to create its volumes, without starting a task. It
// prefers the ports in i.Ports. It returns nil if the agent has no suitable offer. The Refusal is zero if it has none
// at all.
func (b *Batch) Reserve(r *Request, agent string, i *Instance) (_ *Offer, refusal Refusal) {
	for _, o := range b.offers {
		if o.Node.Agent != agent || o.Role != r.App.Role {
			continue
		}
		if refusal = o.check(b.now, r); refusal.Reason != "" {
			continue
		}
		b.use(o, func() {
			used, ports := o.takeResources(r.App, i, i.Ports, b.random)
			o.reserveWithVolumes(r.App, i, used.Add(ports))
		})
		return o, Refusal{}
	}
	return nil, refusal
}

// ExtendReservation is like Reserve for an instance that already has its volumes on the agent, as i.Volumes.
func (b *Batch) ExtendReservation(r *Request, agent string, i *Instance) (_ *Offer, refusal Refusal) {
	o := b.OfferWithReservation(i.ID, agent)
	if o == nil || o.Node.Agent != agent {
		return nil, refusal
	}
	if refusal = o.checkNode(b.now, r); refusal.Reason == "" {
		b.use(o, func() { _, _, refusal = o.fitReservation(r.App, i, b.random) })
	}
	if refusal.Reason != "" {
		return nil, refusal
	}
	delete(o.reserved, i.ID)
	return o, refusal
}

// OfferedVolumes returns the volumes of an instance that an agent offers, with their current sizes.
func (b *Batch) OfferedVolumes(instance, agent string) (all []Volume) {
	if o := b.OfferWithReservation(instance, agent); o != nil && o.Node.Agent == agent {
		for _, r := range resource.Of(o.reserved[instance]...).PersistentVolumes().Proto() {
			all = append(all, volumeOf(r))
		}
	}
	return all
}

// GrowVolumes plans one step of growing the OfferedVolumes of an instance to a definition. See growVolume.
func (b *Batch) GrowVolumes(a *definition.App, instance, agent string) (refusal Refusal) {
	o := b.OfferWithReservation(instance, agent)
	b.use(o, func() {
		refusal = o.growVolume(a, instance, resource.Of(o.reserved[instance]...).PersistentVolumes().Proto())
	})
	if refusal.Resizing {
		delete(o.reserved, instance)
	}
	return refusal
}

// trimProof is how long an UNRESERVE remains in doubt. The leader applies it before the agent has confirmed it, and
// takes it back if the agent was cut off. Within this time, it notices that and stops offering the agent.
const trimProof = time.Minute

// Trim is the progress of TrimReservation for one reservation. It need not be stored, because agents report their
// reservations to the next leader.
type Trim struct{ requested time.Time }

// TrimReservation plans to unreserve everything in an instance's reservation except its volumes. Later launches in the
// batch can use those resources. TrimReservation reports whether the offer proves that nothing is left to unreserve.
func (b *Batch) TrimReservation(t *Trim, instance, agent string) (done bool) {
	o := b.OfferWithReservation(instance, agent)
	if o == nil {
		return false
	}
	held := resource.Of(o.reserved[instance]...)
	rest := held.Sub(held.PersistentVolumes())
	if rest.Empty() {
		return b.now.Sub(t.requested).Abs() >= trimProof
	}
	t.requested = b.now
	o.unreserve(rest)
	o.free, o.reserved[instance] = o.free.Add(rest.StripReservations()), held.PersistentVolumes().Proto()
	slices.SortFunc(b.byRoom, compareRoom)
	return false
}

// shrinkVolume plans an operation that shrinks the first volume that may shrink. Like growVolume, it then returns a
// Refusal. The next launch unreserves the disk space.
func (o *Offer) shrinkVolume(a *definition.App, i *Instance, volumes []*mesos.Resource) Refusal {
	declared := DeclaredVolumes(a)
	for _, path := range slices.Sorted(maps.Keys(i.Shrink)) {
		for _, r := range volumes {
			surplus := milli(volumeOf(r).Size) - milli(i.Shrink[path])
			if volumeOf(r).Path != path || declared[path].Size != i.Shrink[path] || surplus <= 0 {
				continue
			}
			o.operations = append(o.operations, &mesos.Offer_Operation{
				Type:         mesos.Offer_Operation_SHRINK_VOLUME.Enum(),
				ShrinkVolume: &mesos.Offer_Operation_ShrinkVolume{Volume: r, Subtract: withAmount(r, surplus).Scalar},
			})
			return resizing(path)
		}
	}
	return Refusal{}
}

func resizing(path string) Refusal {
	return Refusal{Reason: NoReservation, Text: "its volume " + path + " is being resized", Resizing: true}
}
