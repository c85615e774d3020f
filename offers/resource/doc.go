// Package resource implements arithmetic on Mesos resources. A resource is a scalar (stored in thousandths), a list of
// ranges or a set of items. It may be reserved, revocable, a volume, or allocated to a role.
//
// A Set is an immutable value, and its zero value is empty. The two wire formats (the older role and reservation
// fields, and the reservations list) appear only in the conversion functions FromProto, Proto and PreRefinement. The
// package does no I/O and has no state.
package resource
