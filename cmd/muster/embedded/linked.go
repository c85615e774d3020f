//go:build cgo

package embedded

import "muster/isolate/runc/shim"

const linked = true

// Main runs the shim and never returns if this process was started as a shim. It must be the first call in muster's
// main function.
func Main() { shim.Main() }
