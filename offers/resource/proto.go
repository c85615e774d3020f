package resource

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// FromProto validates resources in either wire format and returns their sum. The result does not alias its input.
func FromProto(rs []*mesos.Resource) (Set, error) {
	if err := Validate(rs); err != nil {
		return Set{}, err
	}
	return fromValid(rs), nil
}

// Of converts resources that have already been validated. It returns the empty set if any of them is invalid.
func Of(rs ...*mesos.Resource) Set {
	set, err := FromProto(rs)
	if err != nil {
		return Set{}
	}
	return set
}

func fromValid(rs []*mesos.Resource) Set {
	parts := slices.Grow(make([]part, 0, 8), len(rs))
	for _, r := range rs {
		var p part
		if last := len(parts) - 1; last >= 0 && parts[last].describes(r) { // saves copying the metadata
			p = partOf(r, parts[last].kind)
		} else {
			p = partOf(r, kindOf(r))
		}
		if !p.empty() {
			parts = append(parts, p)
		}
	}
	return sumParts(parts)
}

// describes reports whether r has the label of p.
func (p *part) describes(r *mesos.Resource) bool {
	if p.alloc != r.GetAllocationInfo().GetRole() {
		return false
	}
	k := metadataOf(r)
	if p.kind == nil {
		return k.plain()
	}
	return p.kind.key == string(k.encode(make(encoder, 0, usualKeySize)))
}

func partOf(r *mesos.Resource, k *kind) part {
	p := part{alloc: r.GetAllocationInfo().GetRole(), kind: k}
	base := baseIndex(r.GetName())
	switch {
	case base == disk && p.kind != nil && p.kind.indivisible:
		if milli := toMilli(r.GetScalar().GetValue()); milli > 0 {
			p.more = &more{volumes: []volume{{milli: milli, count: 1}}}
		}
	case base >= 0:
		p.base[base] = toMilli(r.GetScalar().GetValue())
	case r.GetName() == portsName:
		p.ports = rangesOf(r)
	default:
		v := value{name: r.GetName()}
		switch r.GetType() {
		case mesos.Value_SCALAR:
			v.typ, v.milli = typeScalar, toMilli(r.GetScalar().GetValue())
		case mesos.Value_RANGES:
			v.typ, v.ranges = typeRanges, rangesOf(r)
		default:
			v.typ, v.items = typeSet, slices.Sorted(slices.Values(r.GetSet().GetItem()))
		}
		if !v.empty() {
			p.more = &more{values: []value{v}}
		}
	}
	return p
}

func rangesOf(r *mesos.Resource) []Range {
	list := r.GetRanges().GetRange()
	if len(list) == 0 {
		return nil
	}
	out := make([]Range, len(list))
	for i, v := range list {
		out[i] = Range{v.GetBegin(), v.GetEnd()}
	}
	return coalesce(out)
}

func kindOf(r *mesos.Resource) *kind {
	k := metadataOf(r)
	if k.plain() {
		return nil
	}
	k.disk, k.stack = proto.CloneOf(k.disk), slices.Clone(k.stack)
	for i, reservation := range k.stack {
		k.stack[i] = proto.CloneOf(reservation)
	}
	return newKind(k)
}

// metadataOf returns the argument of newKind for r. It aliases r.
func metadataOf(r *mesos.Resource) kind {
	k := kind{
		provider: r.GetProviderId().GetValue(), revocable: r.Revocable != nil, shared: r.Shared != nil,
		stack: r.Reservations,
	}
	if r.Disk != nil && (r.Disk.Persistence != nil || r.Disk.Source != nil || r.Disk.Volume != nil) {
		k.disk = r.Disk
	}
	if len(k.stack) == 0 && r.GetRole() != "*" {
		reservation := &mesos.Resource_ReservationInfo{Type: mesos.Resource_ReservationInfo_STATIC.Enum()}
		if r.Reservation != nil {
			reservation = proto.CloneOf(r.Reservation)
			reservation.Type = mesos.Resource_ReservationInfo_DYNAMIC.Enum()
		}
		reservation.Role = r.Role
		k.stack = []*mesos.Resource_ReservationInfo{reservation}
	}
	return k
}

// Proto returns the set as messages in the reservations[] format, in a deterministic order. The messages share fields
// with the set and with each other, so the caller must not modify them.
func (s Set) Proto() []*mesos.Resource {
	if s.Empty() {
		return nil
	}
	out := make([]*mesos.Resource, 0, len(baseNames)*s.len())
	for i, n := 0, s.len(); i < n; i++ {
		out = s.at(i).appendProto(out)
	}
	return out
}

// ProtoLike is like Proto, but returns rs itself if rs already equals the result. This avoids allocating a second copy.
func (s Set) ProtoLike(rs []*mesos.Resource) []*mesos.Resource {
	if s.WrittenAs(rs) {
		return rs
	}
	return s.Proto()
}

// WrittenAs reports whether rs equals the result of Proto. The comparison is implemented only for plain sets (see
// Plain). For any other set, the result is false.
func (s Set) WrittenAs(rs []*mesos.Resource) bool {
	return s.Plain() && s.head.equalsProto(rs)
}

// equalsProto reports whether rs equals the output of appendProto for an unreserved part.
func (p *part) equalsProto(rs []*mesos.Resource) bool {
	if p.more != nil {
		return false
	}
	for i, milli := range p.base {
		switch {
		case milli == 0:
			continue
		case len(rs) == 0 || !p.matchesMetadata(rs[0], baseNames[i], mesos.Value_SCALAR) || rs[0].Ranges != nil,
			rs[0].GetScalar().GetValue() != float64(milli)/Milli:
			return false
		}
		rs = rs[1:]
	}
	if len(p.ports) == 0 {
		return len(rs) == 0
	}
	return len(rs) == 1 && p.matchesMetadata(rs[0], portsName, mesos.Value_RANGES) && rs[0].Scalar == nil &&
		slices.EqualFunc(p.ports, rs[0].GetRanges().GetRange(), func(r Range, v *mesos.Value_Range) bool {
			return r.Begin == v.GetBegin() && r.End == v.GetEnd()
		})
}

// matchesMetadata reports whether r has the given name and type, and the allocation role of p. Apart from its value, r
// must have no other fields set.
func (p *part) matchesMetadata(r *mesos.Resource, name string, typ mesos.Value_Type) bool {
	a := r.AllocationInfo
	return r.GetName() == name && r.GetType() == typ && r.Set == nil && r.ProviderId == nil && r.Role == nil &&
		(a == nil) == (p.alloc == "") && a.GetRole() == p.alloc && len(a.ProtoReflect().GetUnknown()) == 0 &&
		r.Reservation == nil && r.Reservations == nil && r.Disk == nil && r.Revocable == nil && r.Shared == nil &&
		len(r.ProtoReflect().GetUnknown()) == 0
}

// PreRefinement returns the set in the older format without reservations[], for clients that do not support reservation
// refinement. It fails if the set has a refined reservation. As with Proto, the caller must not modify the messages.
func (s Set) PreRefinement() ([]*mesos.Resource, error) {
	out := s.Proto()
	for _, r := range out {
		switch len(r.Reservations) {
		case 0:
			r.Role = new("*")
		case 1:
			from := r.Reservations[0]
			r.Role, r.Reservations = from.Role, nil
			if from.GetType() == mesos.Resource_ReservationInfo_DYNAMIC {
				r.Reservation = &mesos.Resource_ReservationInfo{Principal: from.Principal, Labels: from.Labels}
			}
		default:
			return nil, fmt.Errorf("%w: %s cannot be expressed without reservation refinement", ErrReservation, r.GetName())
		}
	}
	return out, nil
}

func (p *part) appendProto(out []*mesos.Resource) []*mesos.Resource {
	like := p.label()
	for i := range p.base {
		if p.base[i] != 0 {
			out = append(out, like.scalar(&baseNames[i], p.base[i]))
		}
	}
	if len(p.ports) != 0 {
		out = append(out, like.ranges(portsName, p.ports))
	}
	if p.more == nil {
		return out
	}
	for _, v := range p.more.volumes {
		for range v.count {
			out = append(out, like.scalar(&baseNames[disk], v.milli))
		}
	}
	for _, v := range p.more.values {
		switch v.typ {
		case typeScalar:
			out = append(out, like.scalar(&v.name, v.milli))
		case typeRanges:
			out = append(out, like.ranges(v.name, v.ranges))
		case typeSet:
			out = append(out, &mesos.Resource{})
			like.setMetadata(out[len(out)-1], new(v.name), setType)
			out[len(out)-1].Set = &mesos.Value_Set{Item: slices.Clone(v.items)}
		}
	}
	return out
}

var scalarType, rangesType, setType = mesos.Value_SCALAR.Enum(), mesos.Value_RANGES.Enum(), mesos.Value_SET.Enum()

// label holds the metadata fields that are common to all resource messages generated from one part of a set.
type label struct {
	kind       *kind
	allocation *mesos.Resource_AllocationInfo
	provider   *mesos.ResourceProviderID
}

// defaultAllocation is the allocation info for the role "*". Most resources have this role, so their messages share one
// copy.
var defaultAllocation = &mesos.Resource_AllocationInfo{Role: new("*")}

func (p *part) label() label {
	l := label{kind: p.kind}
	switch p.alloc {
	case "":
	case "*":
		l.allocation = defaultAllocation
	default:
		l.allocation = &mesos.Resource_AllocationInfo{Role: new(p.alloc)}
	}
	if p.kind != nil && p.kind.provider != "" {
		l.provider = &mesos.ResourceProviderID{Value: new(p.kind.provider)}
	}
	return l
}

// scalar builds a scalar resource message with a single memory allocation. Allocations matter here because each agent
// registration creates about a dozen resource messages, and most of them are scalars.
func (l *label) scalar(name *string, milli int64) *mesos.Resource {
	m := &struct {
		resource mesos.Resource
		scalar   mesos.Value_Scalar
		value    float64
	}{value: float64(milli) / Milli}
	m.scalar.Value = &m.value
	m.resource.Scalar = &m.scalar
	l.setMetadata(&m.resource, name, scalarType)
	return &m.resource
}

func (l *label) ranges(name string, ranges []Range) *mesos.Resource {
	r := &mesos.Resource{Ranges: &mesos.Value_Ranges{Range: make([]*mesos.Value_Range, len(ranges))}}
	for i, v := range ranges {
		r.Ranges.Range[i] = &mesos.Value_Range{Begin: new(v.Begin), End: new(v.End)}
	}
	l.setMetadata(r, new(name), rangesType)
	return r
}

// setMetadata sets all fields of r except its value.
func (l *label) setMetadata(r *mesos.Resource, name *string, typ *mesos.Value_Type) {
	r.Name, r.Type, r.AllocationInfo, r.ProviderId = name, typ, l.allocation, l.provider
	k := l.kind
	if k == nil {
		return
	}
	r.Reservations = k.stack[:len(k.stack):len(k.stack)]
	r.Disk = k.disk
	if k.revocable {
		r.Revocable = &mesos.Resource_RevocableInfo{}
	}
	if k.shared {
		r.Shared = &mesos.Resource_SharedInfo{}
	}
}
