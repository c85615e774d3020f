package startupgc

import (
	"runtime/debug"
	"testing"
)

func TestSecondRestoreKeepsLaterTuning(t *testing.T) {
	Restore()
	if got := debug.SetGCPercent(123); got != usualPercent {
		t.Errorf("the GC percentage is %d, want %d", got, usualPercent)
	}
	Restore()
	if got := debug.SetGCPercent(usualPercent); got != 123 {
		t.Errorf("the GC percentage is %d, want 123", got)
	}
}
