// Package reconcile keeps the machine in the state that running tasks depend on. Entries lists the parts of that state.
// A Loop checks each part when the kernel reports a change, and repairs it or records a Fault. The checks themselves
// belong to the packages that set those parts up.
package reconcile
