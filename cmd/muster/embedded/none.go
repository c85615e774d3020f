//go:build !cgo

package embedded

const linked = false

// Main does nothing, because a binary built without cgo cannot act as a shim.
func Main() {}
