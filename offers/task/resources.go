package task

import (
	"slices"

	"muster/offers/mesos"
	"muster/offers/resource"
)

// Interner deduplicates the resources of a framework's tasks, both as a resource.Set and in protobuf form. This saves
// memory, because most tasks of a framework use identical resources, and each form is larger than the rest of a Task.
// Tasks that differ in some resources, such as ports, still share the remaining resources. The zero value is ready to
// use.
type Interner struct {
	set     *resource.Set
	written []*mesos.Resource
}

// Intern returns shared copies of the resource set r and of its protobuf form. Other tasks may use the same copies.
func (x *Interner) Intern(r resource.Set, written []*mesos.Resource) (*resource.Set, []*mesos.Resource) {
	last := x.written
	// Share only plain sets, which have no reservations or volumes. Other sets can compare equal even though their
	// principals differ.
	if x.set == nil || !x.set.Plain() || !r.Plain() || !x.set.Equal(r) {
		own := r
		x.set, x.written = &own, nil
	}
	if r.WrittenAs(written) {
		if x.written == nil {
			x.written = shareScalars(written, last)
		}
		written = x.written
	}
	return x.set, written
}

// shareScalars deduplicates scalar resource messages. If a scalar in rs equals the message at the same position in the
// list others, it is replaced by that message. Both lists must be the protobuf form of plain sets, whose entries have
// only a name, a value and an allocation role.
func shareScalars(rs, others []*mesos.Resource) []*mesos.Resource {
	out := rs
	for i := range min(len(rs), len(others)) {
		r, o := rs[i], others[i]
		if r.Scalar == nil || o.Scalar == nil || r.GetName() != o.GetName() || r.GetScalar().GetValue() != o.GetScalar().GetValue() ||
			r.GetAllocationInfo().GetRole() != o.GetAllocationInfo().GetRole() {
			continue
		}
		if &out[0] == &rs[0] {
			out = slices.Clone(rs) // copy on write, because the caller owns rs
		}
		out[i] = o
	}
	return out
}

// internReported parses and interns the resources that an agent reports for a task.
func (x *Interner) internReported(written []*mesos.Resource, role string) (*resource.Set, []*mesos.Resource) {
	// The resources equal those of the previous task, so skip parsing.
	if x.written != nil && x.set.WrittenAs(written) {
		return x.set, x.written
	}
	res, complete := ParseResources(written, role)
	if !complete {
		written = res.Proto()
	}
	return x.Intern(res, written)
}

// ParseResources parses the resources that an agent reports for a task or executor. Resources without allocation info
// are allocated to the given role, and the result complete is then false. Invalid resources yield an empty set instead
// of an error, because the agent is responsible for enforcing resource use.
func ParseResources(rs []*mesos.Resource, role string) (set resource.Set, complete bool) {
	set, err := resource.FromProto(rs)
	if err != nil {
		return resource.Set{}, false
	}
	if none := set.AllocatedTo(""); !none.Empty() {
		return set.Sub(none).Add(none.Allocate(role)), false
	}
	return set, true
}
