// Package check finds invariant violations in a recorded history. It performs no I/O.
package check
