package mesos

import "slices"

// Path returns the container's full ID in the form that Mesos logs, such as root.child.grandchild. The result is
// unambiguous because the ID of a single container cannot contain a period.
func (x *ContainerID) Path() string {
	path := x.GetValue()
	for p := x.GetParent(); p != nil; p = p.GetParent() {
		path = p.GetValue() + "." + path
	}
	return path
}

// Chain returns the ID values of the container's ancestors and of the container itself, outermost first.
func (x *ContainerID) Chain() []string {
	var chain []string
	for ; x != nil; x = x.GetParent() {
		chain = append(chain, x.GetValue())
	}
	slices.Reverse(chain)
	return chain
}

// Nested returns the ID of a child container of x with the given value.
func (x *ContainerID) Nested(value string) *ContainerID {
	return &ContainerID{Value: &value, Parent: x}
}
