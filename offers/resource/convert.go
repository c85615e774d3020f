package resource

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// Conversion is the effect of an operation on resources: Consumed is replaced by Converted.
type Conversion struct {
	Consumed, Converted Set
	exclusive           bool // if set, the conversion fails while another copy of the consumed resources exists
}

// Convert returns the conversions of a RESERVE, UNRESERVE, CREATE, DESTROY, GROW_VOLUME or SHRINK_VOLUME operation, in
// order. The operation must be valid.
// Mesos: src/common/resources_utils.cpp, getResourceConversions.
func Convert(op *mesos.Offer_Operation) ([]Conversion, error) {
	switch op.GetType() {
	case mesos.Offer_Operation_RESERVE:
		return convertReserve(op.GetReserve())
	case mesos.Offer_Operation_UNRESERVE:
		return convertEach(op.GetUnreserve().GetResources(), func(r *mesos.Resource) (c Conversion, err error) {
			if c.Consumed, err = setOf(r); err == nil {
				c.Converted, err = c.Consumed.Unreserve()
			}
			return c, err
		})
	case mesos.Offer_Operation_CREATE:
		return convertEach(op.GetCreate().GetVolumes(), func(r *mesos.Resource) (c Conversion, err error) {
			if c.Consumed, err = setOf(withoutVolume(r)); err == nil {
				c.Converted, err = setOf(r)
			}
			return c, err
		})
	case mesos.Offer_Operation_DESTROY:
		return convertEach(op.GetDestroy().GetVolumes(), func(r *mesos.Resource) (c Conversion, err error) {
			c.exclusive = true
			if c.Consumed, err = setOf(r); err == nil {
				c.Converted, err = setOf(withoutVolume(r))
			}
			return c, err
		})
	case mesos.Offer_Operation_GROW_VOLUME:
		return convertGrow(op.GetGrowVolume())
	case mesos.Offer_Operation_SHRINK_VOLUME:
		return convertShrink(op.GetShrinkVolume())
	}
	return nil, fmt.Errorf("%s converts no resources", op.GetType())
}

func setOf(r *mesos.Resource) (Set, error) { return FromProto([]*mesos.Resource{r}) }

func convertEach(rs []*mesos.Resource, convert func(*mesos.Resource) (Conversion, error)) ([]Conversion, error) {
	out := make([]Conversion, len(rs))
	for i, r := range rs {
		var err error
		if out[i], err = convert(r); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// convertReserve returns the conversion of a RESERVE operation. If the operation has a source, the conversion consumes
// the source. Otherwise it consumes the operation's resources with their last reservation removed.
func convertReserve(op *mesos.Offer_Operation_Reserve) ([]Conversion, error) {
	reserved, err := FromProto(op.GetResources())
	if err != nil {
		return nil, err
	}
	source, err := FromProto(op.GetSource())
	if err == nil && len(op.GetSource()) == 0 {
		source, err = reserved.Unreserve()
	}
	return []Conversion{{Consumed: source, Converted: reserved}}, err
}

func convertGrow(op *mesos.Offer_Operation_GrowVolume) ([]Conversion, error) {
	consumed, err := FromProto([]*mesos.Resource{op.GetVolume(), op.GetAddition()})
	if err != nil {
		return nil, err
	}
	grown, err := setOf(resized(op.GetVolume(), toMilli(op.GetVolume().GetScalar().GetValue())+toMilli(op.GetAddition().GetScalar().GetValue())))
	return []Conversion{{Consumed: consumed, Converted: grown}}, err
}

func convertShrink(op *mesos.Offer_Operation_ShrinkVolume) ([]Conversion, error) {
	volume := op.GetVolume()
	freed := toMilli(op.GetSubtract().GetValue())
	consumed, err := setOf(volume)
	if err != nil {
		return nil, err
	}
	converted, err := FromProto([]*mesos.Resource{
		resized(volume, toMilli(volume.GetScalar().GetValue())-freed), withoutVolume(resized(volume, freed)),
	})
	return []Conversion{{Consumed: consumed, Converted: converted}}, err
}

func resized(r *mesos.Resource, milli int64) *mesos.Resource {
	c := proto.CloneOf(r)
	c.Scalar = &mesos.Value_Scalar{Value: new(float64(milli) / Milli)}
	return c
}

// withoutVolume returns the disk resource that underlies a persistent volume.
func withoutVolume(r *mesos.Resource) *mesos.Resource {
	c := proto.CloneOf(r)
	c.Shared = nil
	if c.Disk.GetSource() == nil {
		c.Disk = nil
		return c
	}
	c.Disk.Persistence, c.Disk.Volume = nil, nil
	return c
}

// Unallocate returns the conversion with the allocation info removed from its resources.
func (c Conversion) Unallocate() Conversion {
	return Conversion{Consumed: c.Consumed.Unallocate(), Converted: c.Converted.Unallocate(), exclusive: c.exclusive}
}

// Apply applies the conversions to s in order. It returns an error if s lacks the resources that a conversion consumes.
// Mesos: src/common/resources.cpp, Resources::apply.
func (s Set) Apply(conversions ...Conversion) (Set, error) {
	for _, c := range conversions {
		if !s.Contains(c.Consumed) {
			return Set{}, fmt.Errorf("%s does not contain %s", s, c.Consumed)
		}
		s = s.Sub(c.Consumed)
		if c.exclusive && !c.Consumed.Empty() && s.Contains(c.Consumed) {
			return Set{}, fmt.Errorf("persistent volume %s cannot be removed due to additional shared copies", c.Consumed)
		}
		s = s.Add(c.Converted)
	}
	return s, nil
}

// Consumed returns the sum of the resources that the conversions consume.
func Consumed(conversions []Conversion) Set {
	sum := Set{}
	for _, c := range conversions {
		sum = sum.Add(c.Consumed)
	}
	return sum
}

// Converted returns the resources that operations have produced: dynamic reservations and persistent volumes.
func (s Set) Converted() Set {
	return s.filter(func(k *kind) bool {
		return k.isPersistent() || k != nil && len(k.stack) > 0 &&
			k.stack[len(k.stack)-1].GetType() == mesos.Resource_ReservationInfo_DYNAMIC
	})
}

// StripVolumes returns the set with each persistent volume replaced by its underlying disk.
func (s Set) StripVolumes() Set {
	all := s.Proto()
	for i, r := range all {
		if r.GetDisk().GetPersistence() != nil {
			all[i] = withoutVolume(r)
		}
	}
	return fromValid(all)
}

// Original returns the set as it was before any operations: without persistent volumes or dynamic reservations.
func (s Set) Original() Set {
	return s.restack(func(stack []*mesos.Resource_ReservationInfo) []*mesos.Resource_ReservationInfo {
		if len(stack) > 0 && stack[0].GetType() == mesos.Resource_ReservationInfo_STATIC {
			return stack[:1]
		}
		return nil
	}).StripVolumes()
}

// Upgrade converts a valid resource to the reservations[] format. If the resource has no allocation info, Upgrade
// allocates it to the given role. The result is a shallow copy.
func Upgrade(r *mesos.Resource, role string) *mesos.Resource {
	c := &mesos.Resource{
		ProviderId: r.ProviderId, Name: r.Name, Type: r.Type, Scalar: r.Scalar, Ranges: r.Ranges, Set: r.Set,
		AllocationInfo: r.AllocationInfo, Reservations: r.Reservations, Disk: r.Disk, Revocable: r.Revocable, Shared: r.Shared,
	}
	if k := kindOf(r); k != nil && len(c.Reservations) == 0 {
		c.Reservations = k.stack
	}
	if c.AllocationInfo.GetRole() == "" && role != "" {
		c.AllocationInfo = &mesos.Resource_AllocationInfo{Role: new(role)}
	}
	return c
}
