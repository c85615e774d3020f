package startupgc

import "runtime/debug"

// With 400 percent, the first collection starts at a heap of 16 MB instead of 4 MB.
var usualPercent = debug.SetGCPercent(400)

// Restore returns to the usual frequency of garbage collection.
func Restore() { debug.SetGCPercent(usualPercent) }
