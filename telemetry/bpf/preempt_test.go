package bpf

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// pin binds all of the worker's threads to the first CPU. Call pin before begin.
func (p *process) pin() *process { return p.pinTo(0) }

func (p *process) pinTo(cpu int) *process {
	p.t.Helper()
	var set unix.CPUSet
	set.Set(cpu)
	tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", p.cmd.Process.Pid))
	if err != nil || len(tasks) == 0 {
		p.t.Fatal("the worker has exited")
	}
	for _, task := range tasks {
		tid, err := strconv.Atoi(filepath.Base(task))
		if err == nil {
			err = unix.SchedSetaffinity(tid, &set)
		}
		if err != nil {
			p.t.Fatal(err)
		}
	}
	return p
}

// contended runs several workers on one CPU. It returns the fraction of the container's waiting time that was
// attributed to other containers. It also returns the container's share of the CPU during the run.
func contended(t *testing.T, s *Source, id string, starts ...func() *process) (others, had float64) {
	t.Helper()
	var ps []*process
	for _, start := range starts {
		ps = append(ps, start().pin())
	}
	before := mustReadOne(t, s, id)
	for _, p := range ps {
		p.begin()
	}
	for _, p := range ps {
		p.line()
	}
	after := mustReadOne(t, s, id)
	for _, p := range ps {
		p.done()
	}
	return (after.Preempted - before.Preempted).Seconds() / (after.RunQueue - before.RunQueue).Seconds(),
		(after.CPU - before.CPU).Seconds() / after.At.Sub(before.At).Seconds()
}

// lowerWeight gives the cgroup a low CPU weight, so that it has to wait for other cgroups. With equal weights, the
// kernel could run this cgroup first, and its work might finish without any waiting.
func (b *testCgroup) lowerWeight() {
	b.t.Helper()
	file, text := filepath.Join(b.Cgroups["cpu"], "cpu.shares"), "16"
	if b.v2() {
		file, text = filepath.Join(b.Cgroups[""], "cpu.weight"), "1"
	}
	if err := os.WriteFile(file, []byte(text), 0); err != nil {
		b.t.Fatal(err)
	}
}

// checkPreemptedShares checks that waiting for other containers counts as preemption, and that waiting for the
// container's own threads does not. The second check is relaxed if unrelated load took much of the CPU, because such
// load causes real preemption.
func checkPreemptedShares(t *testing.T, own, had, foreign float64) {
	t.Helper()
	t.Logf("preempted share of wait time: %.2f when alone (at %.2f CPU), %.2f with a competing container",
		own, had, foreign)
	if foreign < .75 || own >= foreign || had > .8 && own > .4 {
		t.Errorf("preempted share of wait time: got %.2f alone (at %.2f CPU), %.2f with a competitor; want low, high",
			own, had, foreign)
	}
}

// Threads that share a container mostly wait for each other, which must not count as preemption. Two containers on one
// CPU do preempt each other.
func TestPreemptedExcludesOwnThreads(t *testing.T) {
	s := openOrSkip(t)
	a, b := newTestCgroup(t, "a"), newTestCgroup(t, "b")
	add(t, s, a.Container)
	add(t, s, b.Container)
	ours, theirs := func() *process { return a.start("spin 300") }, func() *process { return b.start("spin 300") }
	own, had := contended(t, s, "a", ours, ours, ours, ours, ours, ours)
	a.lowerWeight()
	foreign, _ := contended(t, s, "a", theirs, theirs, ours)
	checkPreemptedShares(t, own, had, foreign)
}

// Threads in a nested cgroup belong to the container, so waiting for these threads must not count as preemption.
func TestPreemptedExcludesNestedCgroups(t *testing.T) {
	s := openOrSkip(t)
	a, b := newTestCgroup(t, "outer"), newTestCgroup(t, "beside")
	nested := filepath.Join(a.Cgroups[""], "inner", "most")
	if err := os.MkdirAll(nested, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.Remove(nested); err != nil {
			t.Error(err)
		}
		if err := os.Remove(filepath.Dir(nested)); err != nil {
			t.Error(err)
		}
	})
	add(t, s, a.Container)
	add(t, s, b.Container)
	inner := func() *process { return a.start("spin 200", nested) }
	outer := func() *process { return a.start("spin 200") }
	beside := func() *process { return b.start("spin 200") }
	own, had := contended(t, s, "outer", outer, inner, outer, inner, inner, outer)
	a.lowerWeight()
	foreign, _ := contended(t, s, "outer", beside, beside, inner)
	checkPreemptedShares(t, own, had, foreign)
}

// Time throttled by the container's own quota does not count as preemption.
func TestPreemptedExcludesThrottling(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "quota")
	file, text := filepath.Join(b.Cgroups["cpu"], "cpu.cfs_quota_us"), "2000"
	if b.v2() {
		file, text = filepath.Join(b.Cgroups[""], "cpu.max"), "2000 100000"
	}
	if err := os.WriteFile(file, []byte(text), 0); err != nil {
		t.Fatal(err)
	}
	add(t, s, b.Container)
	p := b.start("spin 40").pin()
	p.begin().line()
	got := mustReadOne(t, s, "quota")
	p.done()
	t.Logf("throttled %v, waited %v, preempted by other containers %v", got.Throttled, got.RunQueue, got.Preempted)
	if got.Throttled < 500*time.Millisecond {
		t.Fatalf("the container was throttled for %v, want at least 500ms", got.Throttled)
	}
	if most := got.RunQueue - got.Throttled*8/10; got.Preempted > most {
		t.Errorf("throttling (%v) was counted as preemption (%v of %v total wait time)",
			got.Throttled, got.Preempted, got.RunQueue)
	}
}

// Preemption is also reported for a container that is measured only from its cgroup files.
func TestPreemptedIsReportedWithoutCounters(t *testing.T) {
	openOrSkip(t)
	s, err := open(nil, options{places: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	first, late := newTestCgroup(t, "first"), newTestCgroup(t, "late")
	add(t, s, first.Container)
	add(t, s, late.Container)
	ps := []*process{first.start("spin 300").pin(), late.start("spin 300").pin()}
	before, err := s.ReadCounters([]string{"late"})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range ps {
		p.begin()
	}
	for _, p := range ps {
		p.line()
	}
	after, err := s.ReadCounters([]string{"late"})
	for _, p := range ps {
		p.done()
	}
	if waited := after["late"].Preempted - before["late"].Preempted; err != nil || waited < 50*time.Millisecond {
		t.Errorf("got preemption time %v (error: %v), want at least 50ms", waited, err)
	}
}

func TestWaitBehindARevocableContainerIsNotUnrelated(t *testing.T) {
	s := openOrSkip(t)
	a, b := newTestCgroup(t, "a"), newTestCgroup(t, "b")
	add(t, s, a.Container)
	add(t, s, b.Container)
	a.lowerWeight()
	ours, theirs := func() *process { return a.start("spin 50") }, func() *process { return b.start("spin 500") }
	related := func() time.Duration {
		before := mustReadOne(t, s, "a")
		contended(t, s, "a", theirs, theirs, ours)
		after := mustReadOne(t, s, "a")
		return after.Preempted - before.Preempted - (after.Unrelated - before.Unrelated)
	}
	unmarked := related()
	if err := s.MarkRevocable([]string{"b", "unknown"}); err != nil {
		t.Fatal(err)
	}
	if marked := related(); unmarked > time.Millisecond || marked < 10*time.Millisecond {
		t.Errorf("related waits: %v behind an ordinary container, %v behind a revocable one", unmarked, marked)
	}
}
