package bpf

import (
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
)

// The revocable container never runs on the second CPU, so only a migration can bring a wait behind it there.
func TestWaitThatEndsOnAnotherCPUIsAttributed(t *testing.T) {
	s := openOrSkip(t)
	isolatetest.SkipUnless(t, runtime.NumCPU() >= 2, "two CPUs")
	a, b := newTestCgroup(t, "a"), newTestCgroup(t, "b")
	batch, server := b.start("spin 600000").pin(), a.start("spin 600000").pinTo(1)
	add(t, s, a.Container)
	add(t, s, b.Container)
	if err := s.MarkRevocable([]string{"b"}); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*process{batch, server} {
		defer p.wait()
		defer p.cmd.Process.Kill()
		p.begin()
	}
	runtime.LockOSThread() // the thread ends with the test
	var second unix.CPUSet
	second.Set(1)
	if err := unix.SchedSetaffinity(0, &second); err != nil {
		t.Fatal(err)
	}
	read := func(cpu int, id string) (u usage) {
		if _, err := s.counters.mem.ReadAt(rawBytes(&u), s.counters.offset(cpu, s.all[id].place)); err != nil {
			t.Fatal(err)
		}
		return u
	}
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		server.pinTo(0)
		for began := mustReadOne(t, s, "b").CPU; mustReadOne(t, s, "b").CPU == began; {
		}
		before := read(1, "a")
		server.pinTo(1)
		for read(1, "a").Switches == before.Switches {
		}
		if u := read(1, "a"); time.Duration(u.Preempted-u.Unrelated) > 10*time.Millisecond {
			return
		}
	}
	t.Errorf("waits behind the revocable container are missing on the second CPU: %+v", read(1, "a"))
}
