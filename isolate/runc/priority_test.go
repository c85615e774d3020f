package runc_test

import (
	"cmp"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestRevocableContainerHasTheIdleIOClass(t *testing.T) {
	const whoProcess, classShift, classIdle = 1, 13, 3
	_, s := newBench(t).startSeparated()
	got, _, errno := unix.Syscall(unix.SYS_IOPRIO_GET, whoProcess, uintptr(s.PID), 0)
	if errno != 0 || got>>classShift != classIdle {
		t.Errorf("got the I/O priority %#x (%v), want the idle class", got, errno)
	}
}

func TestExpediteRaisesTheCPUPriorityUntilItIsUndone(t *testing.T) {
	b := newBench(t)
	id, s := b.startSeparated()
	own := cmp.Or(s.Cgroups["cpu"], s.Cgroups[""])
	expedite := func(on bool, wantIdle int, dirs ...string) {
		t.Helper()
		if err := b.Expedite(id, on); err != nil {
			t.Fatal(err)
		}
		for _, dir := range dirs {
			if got := readNumber(t, dir, "cpu.idle"); got != wantIdle {
				t.Errorf("on = %v: cpu.idle of %s is %d, want %d", on, dir, got, wantIdle)
			}
		}
	}
	expedite(true, 0, own, filepath.Dir(own))
	expedite(false, 1, own, filepath.Dir(own))
	expedite(true, 0, own, filepath.Dir(own))
	if err := b.Destroy(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	expedite(false, 1, filepath.Dir(own))
}
