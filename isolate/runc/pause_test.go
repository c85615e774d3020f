package runc_test

import (
	"syscall"
	"testing"
)

func TestPauseContainerHostsNestedContainers(t *testing.T) {
	b := newBench(t)
	pod := b.shell("")
	pod.Command, pod.Pause, pod.Hostname = nil, true, "pod-1"
	status := b.start(pod)
	for range 2 { // the pause container reaps orphans and keeps running
		if exit, out := b.run(b.in(pod, "uname -n; true & exit 3")); exit.Code != 3 || out != "pod-1\n" {
			t.Fatalf("%+v, %q", exit, out)
		}
	}
	if err := b.Signal(pod.ID, int(syscall.SIGUSR1), false); err != nil {
		t.Fatal(err)
	}
	if exit, out := b.run(b.debug(pod, "cat /proc/1/comm")); exit.Code != 0 || out != "muster-init\n" {
		t.Fatalf("%+v, %q", exit, out)
	}
	if kb := private(t, status.PID); kb > 512 {
		t.Errorf("the pause process uses %d KB of private memory, want at most 512", kb)
	}
	if err := b.Signal(pod.ID, int(syscall.SIGTERM), false); err != nil {
		t.Fatal(err)
	}
	if exit, err := b.Wait(t.Context(), pod.ID); err != nil || exit.Signal != int(syscall.SIGTERM) {
		t.Fatalf("%+v, %v", exit, err)
	}
	if _, err := b.Start(t.Context(), b.in(pod, "true")); err == nil {
		t.Error("starting a container inside an exited parent succeeded, want an error")
	}
}
