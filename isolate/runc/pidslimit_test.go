package runc

import (
	"testing"

	"muster/isolate"
)

func TestContainerCanOnlyLowerItsProcessLimit(t *testing.T) {
	d := &Driver{cfg: Config{Pids: 100}}
	for requested, want := range map[int64]int64{0: 100, -1: 100, 10: 10 + setupThreads, 99: 100, 5000: 100} {
		if got := d.limits(isolate.Spec{PidsLimit: requested}).Pids; got != want {
			t.Errorf("requested %d: got %d, want %d", requested, got, want)
		}
	}
}
