package resource

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// ErrReservation is returned when a reservation cannot be pushed or popped.
var ErrReservation = errors.New("invalid reservation")

// Allocate returns the same resources, all allocated to role.
func (s Set) Allocate(role string) Set {
	if s.Empty() {
		return s
	}
	if s.tail == nil {
		s.head.alloc = role
		return s
	}
	return s.relabel(func(p part) part { p.alloc = role; return p })
}

// Unallocate returns the same resources without an allocation role.
func (s Set) Unallocate() Set { return s.Allocate("") }

// relabel changes the label (allocation role and kind) of each part, and merges the parts whose labels become equal.
func (s Set) relabel(change func(part) part) Set {
	parts := slices.Grow(make([]part, 0, 4), s.len())
	for i := range s.len() {
		if p := change(*s.at(i)); !p.empty() {
			parts = append(parts, p)
		}
	}
	return sumParts(parts)
}

// Reserve adds a reservation to every resource in the set. If a resource is already reserved, the new reservation must
// be for a descendant of the reserved role.
func (s Set) Reserve(r *mesos.Resource_ReservationInfo) (Set, error) {
	if err := validateReservation(r); err != nil {
		return Set{}, fmt.Errorf("%w: %w", ErrReservation, err)
	}
	r = proto.CloneOf(r)
	for i, n := 0, s.len(); i < n; i++ {
		k := s.at(i).kind
		if k != nil && len(k.stack) > 0 && r.GetType() == mesos.Resource_ReservationInfo_STATIC {
			return Set{}, fmt.Errorf("%w: a refined reservation cannot be STATIC", ErrReservation)
		}
		if under := k.role(); under != "" && !IsBelow(r.GetRole(), under) {
			return Set{}, fmt.Errorf("%w: role %q is not a refinement of %q", ErrReservation, r.GetRole(), under)
		}
	}
	return s.restack(func(stack []*mesos.Resource_ReservationInfo) []*mesos.Resource_ReservationInfo {
		return append(stack[:len(stack):len(stack)], r)
	}), nil
}

// Unreserve pops the last reservation from every resource in the set.
func (s Set) Unreserve() (Set, error) {
	if !s.Unreserved().Empty() {
		return Set{}, fmt.Errorf("%w: some of %s is not reserved", ErrReservation, s)
	}
	return s.restack(func(stack []*mesos.Resource_ReservationInfo) []*mesos.Resource_ReservationInfo {
		return stack[:len(stack)-1]
	}), nil
}

// StripReservations returns the same resources without any reservation.
func (s Set) StripReservations() Set {
	return s.restack(func([]*mesos.Resource_ReservationInfo) []*mesos.Resource_ReservationInfo { return nil })
}

// Totals returns the scalar resources without the labels and disks that distinguish the reservations of a role. A sum
// of totals therefore does not grow with the number of agents. Shared volumes stay distinct, because each counts once.
func (s Set) Totals() Set {
	if s = s.Scalars(); s.Plain() {
		return s
	}
	return s.relabel(func(p part) part {
		if p.kind.role() == "" || p.kind.shared {
			return p
		}
		k := kind{revocable: p.kind.revocable}
		for _, r := range p.kind.stack {
			k.stack = append(k.stack, &mesos.Resource_ReservationInfo{Type: r.Type, Role: r.Role, Principal: r.Principal})
		}
		if p.more != nil {
			p.base[disk] = p.scalar(baseNames[disk])
			p.more = newMore(p.more.values, nil)
		}
		p.kind = newKind(k)
		return p
	})
}

func (s Set) restack(change func([]*mesos.Resource_ReservationInfo) []*mesos.Resource_ReservationInfo) Set {
	return s.relabel(func(p part) part {
		k := kind{}
		if p.kind != nil {
			k = *p.kind
		}
		k.stack = change(k.stack)
		p.kind = newKind(k)
		return p
	})
}
