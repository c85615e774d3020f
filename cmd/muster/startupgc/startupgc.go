package startupgc

import (
	"runtime/debug"
	"sync"
)

// With 400 percent, the first collection starts at a heap of 16 MB instead of 4 MB.
var usualPercent = debug.SetGCPercent(400)

var restored sync.Once

// Restore returns to the usual frequency of garbage collection. Later calls do nothing, so they undo no other tuning.
func Restore() { restored.Do(func() { debug.SetGCPercent(usualPercent) }) }
