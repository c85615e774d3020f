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

func TestHighLimitsRaiseOnlyTheDefaultProcessLimit(t *testing.T) {
	for _, c := range []struct {
		high          bool
		machine       int
		setting, want int64
	}{{false, 8192, 0, 4096}, {true, 8192, 0, 8192}, {true, 1000, 0, 4096}, {true, 8192, 4096, 4096}} {
		d := &Driver{cfg: Config{Pids: c.setting}, highPids: c.machine}
		if got := d.limits(isolate.Spec{HighLimits: c.high}).Pids; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
