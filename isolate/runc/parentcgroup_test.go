package runc_test

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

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
	number := func(controller, cgroup, file string) int {
		text, readErr := os.ReadFile(filepath.Join(dir(controller, cgroup), file))
		n, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err := errors.Join(readErr, err); err != nil {
			t.Fatal(err)
		}
		return n
	}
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
