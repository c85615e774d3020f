package resource

import (
	"slices"
	"strings"
)

// filter returns the parts of the set whose resource kind matches a predicate.
func (s Set) filter(keep func(*kind) bool) Set {
	if s.tail == nil {
		if s.Empty() || keep(s.head.kind) {
			return s
		}
		return Set{}
	}
	out := Set{}
	if keep(s.head.kind) {
		out.push(s.head)
	}
	for _, p := range s.tail {
		if keep(p.kind) {
			out.push(p)
		}
	}
	return out
}

// Plain reports whether the set consists only of ordinary resources with a single allocation role. Ordinary resources
// are unreserved, non-revocable and not shared, and have no disk info or resource provider. Callers can skip filtering
// a plain set by these properties.
func (s *Set) Plain() bool { return s.tail == nil && s.head.kind == nil }

// Unreserved returns the resources that are not reserved.
func (s Set) Unreserved() Set {
	return s.filter(func(k *kind) bool { return k.role() == "" })
}

// Reserved returns the resources that are reserved for any role.
func (s Set) Reserved() Set {
	return s.filter(func(k *kind) bool { return k.role() != "" })
}

// ReservedTo returns the resources that are reserved for exactly this role.
func (s Set) ReservedTo(role string) Set {
	return s.filter(func(k *kind) bool { return k.role() == role })
}

// AllocatableTo returns the resources that may be offered to a role. These are the unreserved resources, and the
// resources that are reserved for the role or for one of its ancestors.
func (s Set) AllocatableTo(role string) Set {
	return s.filter(func(k *kind) bool {
		r := k.role()
		return r == "" || r == role || IsBelow(role, r)
	})
}

// Refined returns the resources that have more than one reservation.
func (s Set) Refined() Set {
	return s.filter(func(k *kind) bool { return k != nil && len(k.stack) > 1 })
}

// Unrefined returns the resources that have at most one reservation.
func (s Set) Unrefined() Set {
	return s.filter(func(k *kind) bool { return k == nil || len(k.stack) <= 1 })
}

// Revocable returns the revocable resources.
func (s Set) Revocable() Set {
	return s.filter(func(k *kind) bool { return k.isRevocable() })
}

// NonRevocable returns the resources that are not revocable.
func (s Set) NonRevocable() Set {
	return s.filter(func(k *kind) bool { return !k.isRevocable() })
}

// Shared returns the volumes that several tasks may use concurrently.
func (s Set) Shared() Set {
	return s.filter(func(k *kind) bool { return k.isShared() })
}

// NonShared returns the resources that are not shared.
func (s Set) NonShared() Set {
	return s.filter(func(k *kind) bool { return !k.isShared() })
}

// PersistentVolumes returns the disks that have a persistence ID.
func (s Set) PersistentVolumes() Set {
	return s.filter(func(k *kind) bool { return k.isPersistent() })
}

// FromProvider returns the resources of the given resource provider. An empty ID selects the agent's own resources.
func (s Set) FromProvider(id string) Set {
	return s.filter(func(k *kind) bool { return k == nil && id == "" || k != nil && k.provider == id })
}

// AllocatedTo returns the resources that are allocated to exactly this role.
func (s Set) AllocatedTo(role string) Set {
	out := Set{}
	for i, n := 0, s.len(); i < n; i++ {
		if p := s.at(i); p.alloc == role {
			out.push(*p)
		}
	}
	return out
}

// Named returns the resources that have one of the given names.
func (s Set) Named(names ...string) Set {
	return s.project(func(name string) bool { return slices.Contains(names, name) })
}

// Scalars returns the scalar resources, including volumes.
func (s Set) Scalars() Set {
	out := Set{}
	for i, n := 0, s.len(); i < n; i++ {
		p := s.at(i)
		q := part{alloc: p.alloc, kind: p.kind, base: p.base}
		if p.more != nil {
			var values []value
			for _, v := range p.more.values {
				if v.typ == typeScalar {
					values = append(values, v)
				}
			}
			q.more = newMore(values, p.more.volumes)
		}
		out.push(q)
	}
	return out
}

// Without returns the resources that have none of the given names.
func (s Set) Without(names ...string) Set { return s.Sub(s.Named(names...)) }

func (s Set) project(keep func(name string) bool) Set {
	out := Set{}
	for i, n := 0, s.len(); i < n; i++ {
		p := s.at(i)
		q := part{alloc: p.alloc, kind: p.kind}
		for j, v := range p.base {
			if keep(baseNames[j]) {
				q.base[j] = v
			}
		}
		if keep(portsName) {
			q.ports = p.ports
		}
		if p.more != nil {
			var values []value
			for _, v := range p.more.values {
				if keep(v.name) {
					values = append(values, v)
				}
			}
			var volumes []volume
			if keep(baseNames[disk]) {
				volumes = p.more.volumes
			}
			q.more = newMore(values, volumes)
		}
		out.push(q)
	}
	return out
}

// AllocatedRoles returns the sorted roles to which the set's resources are allocated.
func (s Set) AllocatedRoles() []string {
	var roles []string
	for i, n := 0, s.len(); i < n; i++ {
		alloc := s.at(i).alloc // parts are sorted by allocation role
		if alloc != "" && (len(roles) == 0 || roles[len(roles)-1] != alloc) {
			roles = append(roles, alloc)
		}
	}
	return roles
}

// ReservedRoles returns the sorted roles for which the set's resources are reserved.
func (s Set) ReservedRoles() []string {
	var roles []string
	for i, n := 0, s.len(); i < n; i++ {
		if role := s.at(i).kind.role(); role != "" {
			roles = unionItems(roles, []string{role})
		}
	}
	return roles
}

// IsBelow reports whether role is a strict descendant of ancestor in the role hierarchy.
func IsBelow(role, ancestor string) bool {
	return len(role) > len(ancestor) && role[len(ancestor)] == '/' && strings.HasPrefix(role, ancestor)
}
