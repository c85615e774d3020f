package runc_test

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"muster/isolate"
	"muster/isolate/reconcile"
	"muster/isolate/runc"
	"muster/isolate/runc/state"
)

func TestRevocableContainersAreSeparatedOnlyOnRequest(t *testing.T) {
	b := newBench(t)
	parent := "/" + b.cfg.Cgroup
	sibling := state.RevocableCgroup(parent)
	roots, err := state.Hierarchies()
	if err != nil {
		t.Fatal(err)
	}
	dir := func(controller, cgroup string) string { return cmp.Or(roots[controller], roots[""]) + cgroup }
	number := func(controller, cgroup, file string) int { return readNumber(t, dir(controller, cgroup), file) }
	for _, c := range []struct {
		separate, revocable bool
		want                string
	}{{false, true, parent}, {true, false, parent}, {true, true, sibling}} {
		b.cfg.SeparateRevocable = c.separate
		b.Driver = b.open()
		spec := b.shell("exec sleep 1000")
		spec.Revocable = c.revocable
		s, err := b.Start(t.Context(), spec)
		if err := errors.Join(err, b.Destroy(t.Context(), spec.ID)); err != nil {
			t.Fatal(err)
		}
		if got := filepath.Dir(cmp.Or(s.Cgroups["memory"], s.Cgroups[""])); got != dir("memory", c.want) {
			t.Errorf("%+v: the container was in %s", c, got)
		}
	}
	state.PruneCgroups(sibling+"/exited", parent) // must keep the sibling, in which another container may be starting
	if idle := number("cpu", sibling, "cpu.idle"); idle != 1 {
		t.Errorf("cpu.idle is %d, want 1", idle)
	}
	if got, others := number("pids", sibling, "pids.max"), number("pids", parent, "pids.max"); got > others/6+1 {
		t.Errorf("pids.max is %d, want a sixth of %d", got, others)
	}
	other, err := runc.New(b.cfg, nil)
	if err == nil {
		err = other.Close()
	}
	if removed, checkErr := state.CgroupsRemoved(sibling); !removed || err != nil {
		t.Errorf("the sibling remains after Close: %v", errors.Join(err, checkErr))
	}
}

// startSeparated starts a revocable container with a driver that separates them.
func (b *bench) startSeparated() (isolate.ID, isolate.Status) {
	b.cfg.SeparateRevocable, b.cfg.Pids = true, 1<<22
	b.Driver = b.open()
	spec := b.shell("exec sleep 1000")
	spec.Revocable = true
	s, err := b.Start(b.t.Context(), spec)
	if err != nil {
		b.t.Fatal(err)
	}
	return spec.ID, s
}

func TestRevocableContainersAreKeptWithinTheParentsMemoryLimit(t *testing.T) {
	b := newBench(t)
	b.startSeparated()
	ordinary, err := b.Start(t.Context(), b.shell("exec sleep 1000"))
	check := b.Checks()[reconcile.TaskCgroups]
	if err := errors.Join(err, check(nil)); err != nil {
		t.Fatal(err)
	}
	controller, file := "memory", "memory.limit_in_bytes"
	if state.IsCgroupV2() {
		controller, file = "", "memory.max"
	}
	parent := filepath.Dir(ordinary.Cgroups[controller])
	if err := os.WriteFile(filepath.Join(parent, file), []byte("512M"), 0); err != nil {
		t.Fatal(err)
	}
	if _, s := b.startSeparated(); filepath.Dir(s.Cgroups[controller]) != parent {
		t.Errorf("a new container is in %s, outside the limit", s.Cgroups[controller])
	}
	if err := check(nil); err == nil || strings.Count(err.Error(), "outside the new memory limit") != 1 {
		t.Errorf("got %v, want a report of the earlier container", err)
	}
}

func TestSeparatedContainerCannotUseAllProcessesOfItsParent(t *testing.T) {
	_, s := newBench(t).startSeparated()
	dir := cmp.Or(s.Cgroups["pids"], s.Cgroups[""])
	if own, all := readNumber(t, dir, "pids.max"), readNumber(t, filepath.Dir(dir), "pids.max"); own > all/4+1 {
		t.Errorf("the container may use %d of %d processes", own, all)
	}
}

func TestDestroyFindsASeparatedContainerWithoutItsRecord(t *testing.T) {
	b := newBench(t)
	id, s := b.startSeparated()
	err := os.WriteFile(filepath.Join(b.cfg.Dir, string(id), "task.json"), []byte("{"), 0o600)
	if err := errors.Join(err, b.Destroy(t.Context(), id)); err != nil {
		t.Fatal(err)
	}
	if _, alive := state.StartTime(s.PID); alive {
		t.Error("the container is still running")
	}
}

func readNumber(t *testing.T, dir, file string) int {
	text, readErr := os.ReadFile(filepath.Join(dir, file))
	n, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err := errors.Join(readErr, err); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestKilledRevocableContainerLeavesTheOthersIdle(t *testing.T) {
	b := newBench(t)
	_, other := b.startSeparated()
	id, _ := b.startSeparated()
	parent := filepath.Dir(cmp.Or(other.Cgroups["cpu"], other.Cgroups[""]))
	if err := errors.Join(b.Freeze(id), b.Signal(id, int(syscall.SIGKILL), true), b.Destroy(t.Context(), id)); err != nil {
		t.Fatal(err)
	}
	if idle := readNumber(t, parent, "cpu.idle"); idle != 1 {
		t.Errorf("cpu.idle of the revocable containers is %d, want 1", idle)
	}
}
