package startupgc

import (
	"runtime/debug"
	"testing"
)

func TestSecondRestoreKeepsLaterTuning(t *testing.T) {
	Restore()
	debug.SetGCPercent(123)
	Restore()
	if got := debug.SetGCPercent(usualPercent); got != 123 {
		t.Errorf("the GC percentage is %d, want 123", got)
	}
}
