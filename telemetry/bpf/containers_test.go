package bpf

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/isolate/isolatetest"
	"muster/telemetry"
)

func TestRemovedAndVanishedContainersAreLeftOut(t *testing.T) {
	s := openOrSkip(t)
	b, c := newTestCgroup(t, "stays"), newTestCgroup(t, "goes")
	add(t, s, b.Container)
	add(t, s, c.Container)
	p := c.start("spin 50")
	p.begin().line()
	p.done()
	for _, dir := range c.Cgroups {
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
	}
	got, err := s.Read()
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := got["stays"]; !ok || len(got) != 1 {
		t.Errorf("read %v", got)
	}
	if last := mustReadOne(t, s, "goes"); last.CPU < 50*time.Millisecond {
		t.Errorf("CPU time of a removed container = %v, want at least 50ms", last.CPU)
	}
	s.Remove("goes")
	if _, ok := s.ReadOne("goes"); ok {
		t.Error("a removed container is still measured")
	}
	if err := s.Add(c.Container); !errors.Is(err, telemetry.ErrCgroupGone) {
		t.Errorf("adding a removed container: got %v, want ErrVanished", err)
	}
	s.Remove("never added")
}

func TestAddAgainResetsCounters(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "again")
	add(t, s, b.Container)
	p := b.start("net 1")
	p.begin().line()
	p.done()
	if mustReadOne(t, s, "again").TxBytes == 0 {
		t.Fatal("no traffic was counted")
	}
	add(t, s, b.Container)
	if n := mustReadOne(t, s, "again").TxBytes; n != 0 {
		t.Errorf("TxBytes = %d after the container was added again, want 0", n)
	}
	if err := s.Add(telemetry.Container{ID: "thief", Cgroups: b.Cgroups}); err == nil {
		t.Error("adding a second container with the same cgroup succeeded, want an error")
	}
}

func TestNestedContainerIsPartOfItsOutermost(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "outer")
	dir := filepath.Join(b.Cgroups[""], "inner")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(dir) })
	inner := telemetry.Container{ID: "inner", Cgroups: map[string]string{"": dir}, Nested: true}
	p := b.start("spin 300", dir)
	add(t, s, inner) // a restarted daemon may find the nested container first
	add(t, s, b.Container)
	before := mustReadOne(t, s, "outer")
	p.begin().line()
	p.done()
	outer, within := mustReadOne(t, s, "outer"), mustReadOne(t, s, "inner")
	if outer.CPU-before.CPU < 300*time.Millisecond || outer.Switches == before.Switches {
		t.Errorf("the outer container used %v of CPU in %d context switches, want at least 300ms and 1",
			outer.CPU-before.CPU, outer.Switches-before.Switches)
	}
	if within.CPU < 300*time.Millisecond || within.CPU > outer.CPU+50*time.Millisecond {
		t.Errorf("got CPU time %v (outer) and %v (nested), want the nested time >= 300ms and within the outer",
			outer.CPU, within.CPU)
	}
	all, err := s.Read()
	if err != nil || all["inner"].CPU == 0 || len(all) != 2 {
		t.Errorf("read %v %v", all, err)
	}
	pulses, err := s.ReadCounters([]string{"inner", "outer"})
	if err != nil || pulses["inner"].CPU == 0 || pulses["outer"].CPU == 0 {
		t.Errorf("pulses %v %v", pulses, err)
	}
	s.Remove("inner")
	if all, err := s.Read(); err != nil || len(all) != 1 {
		t.Errorf("read %v %v", all, err)
	}
}

// On a host with both cgroup versions, cgroup2 may be mounted only for other software. Containers then have no cgroup2
// directory, and must be measured from their cgroup files.
func TestContainerOutsideCgroup2IsMeasuredFromItsFiles(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "old")
	isolatetest.SkipUnless(t, !b.v2(), "cgroup v1 controllers")
	p := b.start("spin 50")
	delete(b.Cgroups, "")
	add(t, s, b.Container)
	p.begin().line()
	p.done()
	all, err := s.Read()
	pulses, perr := s.ReadCounters([]string{"old"})
	if err != nil || perr != nil || all["old"].CPU < 50*time.Millisecond || pulses["old"].CPU < 50*time.Millisecond {
		t.Errorf("read %v %v, %v %v", all["old"].CPU, err, pulses, perr)
	}
}

func TestAttachFailureDisablesOnlyItsMetric(t *testing.T) {
	openOrSkip(t)
	var text bytes.Buffer
	p, err := load("/nowhere", options{}, slog.New(slog.NewTextHandler(&text, nil)))
	if err != nil {
		t.Fatal(err)
	}
	if p.network || len(p.links) == 0 {
		t.Errorf("got network metrics = %v with %d eBPF programs attached, want false and at least 1",
			p.network, len(p.links))
	}
	if n := strings.Count(text.String(), "network traffic is not measured"); n != 1 {
		t.Errorf("logged %d times, want 1: %s", n, &text)
	}
	if err := p.close(); err != nil {
		t.Error(err)
	}
}

func TestSourceIsSafeForConcurrentUse(t *testing.T) {
	s := openOrSkip(t)
	var all []*testCgroup
	for i := range 8 {
		all = append(all, newTestCgroup(t, fmt.Sprint("many", i)))
	}
	var callers sync.WaitGroup
	for _, b := range all {
		callers.Go(func() {
			for range 50 {
				if err := s.Add(b.Container); err != nil {
					t.Error(err)
				}
				if got, err := s.Read(); err != nil || got[b.ID].At.IsZero() {
					t.Errorf("read %v %v", got, err)
				}
				s.ReadOne(b.ID)
				s.Remove(b.ID)
			}
		})
	}
	callers.Wait()
	if got, err := s.Read(); err != nil || len(got) != 0 {
		t.Errorf("read %v %v", got, err)
	}
	if levels := s.levels; len(levels) != 0 {
		t.Errorf("cgroup levels were not released: %v", levels)
	}
}

func TestSplitContainerHasItsOwnCounters(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "outer")
	dir := filepath.Join(b.Cgroups[""], "inner")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(dir) })
	p := b.start("spin 50", dir)
	add(t, s, b.Container)
	add(t, s, telemetry.Container{ID: "inner", Cgroups: map[string]string{"": dir}, SplitFrom: "outer"})
	p.begin().line()
	p.done()
	inner, outer := mustReadOne(t, s, "inner").Switches, mustReadOne(t, s, "outer").Switches
	s.Remove("inner")
	if after := mustReadOne(t, s, "outer").Switches; inner == 0 || outer < inner || after < outer {
		t.Errorf("context switches: inner %d, outer %d, outer after removing inner %d", inner, outer, after)
	}
}

// A pod's processes usually run before the agent finds its cgroup, and the programs cache each thread's container.
func TestSplitContainerTakesOverRunningThreads(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "outer")
	dir := filepath.Join(b.Cgroups[""], "inner")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(dir) })
	add(t, s, b.Container)
	p := b.start("time 100", dir)
	for range 3 { // so that all of the worker's threads have run
		p.begin().line()
	}
	add(t, s, telemetry.Container{ID: "inner", Cgroups: map[string]string{"": dir}, SplitFrom: "outer"})
	before := mustReadOne(t, s, "outer").Switches
	p.begin().line()
	p.done()
	all := mustReadOne(t, s, "outer").Switches - before
	if inner := mustReadOne(t, s, "inner").Switches; all == 0 || inner < all {
		t.Errorf("the inner container was charged %d of its %d context switches", inner, all)
	}
}
