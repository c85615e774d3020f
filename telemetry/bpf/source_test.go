package bpf

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/telemetry"
	"muster/telemetry/cgroup"
)

func add(t testing.TB, s telemetry.Source, c telemetry.Container) {
	t.Helper()
	if err := s.Add(c); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Remove(c.ID) })
}

func mustReadOne(t testing.TB, s telemetry.SingleReader, id string) telemetry.Sample {
	t.Helper()
	sample, ok := s.ReadOne(id)
	if !ok {
		t.Fatalf("ReadOne(%s) returned no sample", id)
	}
	return sample
}

// kernelCPU returns the CPU time that the kernel has accounted to the cgroup.
func (b *testCgroup) kernelCPU() time.Duration {
	b.t.Helper()
	if dir := b.Cgroups["cpuacct"]; dir != "" {
		text, err := os.ReadFile(filepath.Join(dir, "cpuacct.usage"))
		if err != nil {
			b.t.Fatal(err)
		}
		ns, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if err != nil {
			b.t.Fatal(err)
		}
		return time.Duration(ns)
	}
	text, err := os.ReadFile(filepath.Join(b.Cgroups[""], "cpu.stat"))
	if err != nil {
		b.t.Fatal(err)
	}
	var us int64
	if _, err := fmt.Sscanf(string(text), "usage_usec %d", &us); err != nil {
		b.t.Fatal(err)
	}
	return time.Duration(us) * time.Microsecond
}

func near(t testing.TB, what string, got, want, tolerance float64) {
	t.Helper()
	off := got/want - 1
	t.Logf("%s: %.4g, expected %.4g (%+.3f %%)", what, got, want, 100*off)
	if math.IsNaN(off) || math.Abs(off) > tolerance {
		t.Errorf("%s: %v, expected %v (%+.2f %%)", what, got, want, 100*off)
	}
}

// sameCPU checks that the measured CPU time matches the reference value from the given function. It reads the reference
// both before and after the measurement, because a sleeping worker may still wake up briefly.
func sameCPU(t testing.TB, s *Source, id string, account func() time.Duration) {
	t.Helper()
	before := account()
	got := mustReadOne(t, s, id).CPU
	after := account()
	near(t, "cpu time", got.Seconds(), max(before, min(got, after)).Seconds(), .005)
}

func TestCPUTimeMatchesKernelAccounting(t *testing.T) {
	s := openOrSkip(t)
	for _, workers := range []int{1, 2, 6} {
		t.Run(fmt.Sprint(workers, " workers"), func(t *testing.T) {
			b := newTestCgroup(t, "cpu")
			var ps []*process
			for range workers {
				ps = append(ps, b.start("spin 300"))
			}
			add(t, s, b.Container)
			for _, p := range ps {
				p.begin()
			}
			for _, p := range ps {
				p.line()
			}
			sameCPU(t, s, "cpu", b.kernelCPU)
			got := mustReadOne(t, s, "cpu")
			for _, p := range ps {
				p.done()
			}
			// The system time may be 0, because the kernel samples it at clock ticks and the worker spins mostly in
			// user space.
			if got.CPUUser+got.CPUSys != got.CPU || got.CPUUser <= 0 || got.CPUSys < 0 {
				t.Errorf("user time %v and system time %v do not add up to %v", got.CPUUser, got.CPUSys, got.CPU)
			}
		})
	}
}

func TestCPUTimeOfRunningTaskIsCurrent(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "running")
	p := b.start("spin 60000")
	add(t, s, b.Container)
	p.begin()
	defer p.wait()
	defer p.cmd.Process.Kill()
	for b.kernelCPU() < 200*time.Millisecond {
	}
	// Both the kernel's CPU time and the measured CPU time are current as of the last clock tick.
	before := b.kernelCPU()
	got := mustReadOne(t, s, "running").CPU
	after := b.kernelCPU()
	if slack := 10 * time.Millisecond; got < before-slack || got > after+slack {
		t.Errorf("CPU time is %v, but the kernel reports %v to %v", got, before, after)
	}
}

func TestCPUTimeBeforeAddCounts(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "before")
	p, q := b.start("spin 200"), b.start("spin 200")
	p.begin().line()
	q.begin()
	add(t, s, b.Container) // add the container while q is working
	q.line()
	sameCPU(t, s, "before", b.kernelCPU)
	p.done()
	q.done()
}

func TestRunQueueShowsContention(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "contended")
	var ps []*process
	for range 3 {
		ps = append(ps, b.start("spin 200"))
	}
	add(t, s, b.Container)
	var want time.Duration
	for _, p := range ps {
		waited, _ := p.schedstat()
		want -= waited
		p.begin()
	}
	for _, p := range ps {
		p.line()
	}
	got := mustReadOne(t, s, "contended")
	for _, p := range ps {
		waited, _ := p.schedstat()
		want += waited
		p.done()
	}
	t.Logf("delays %v", got.Delays)
	near(t, "run-queue delay", got.RunQueue.Seconds(), want.Seconds(), .02)
	var long uint64
	for _, n := range got.Delays[telemetry.DelayBucket(2*time.Millisecond):] {
		long += n
	}
	if long == 0 {
		t.Error("expected a run queue wait of at least 1ms under contention, but none was recorded")
	}
}

func TestSwitchesAreCounted(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "switches")
	p := b.start("pingpong 5000")
	add(t, s, b.Container)
	_, before := p.schedstat()
	p.begin().line()
	got := mustReadOne(t, s, "switches")
	_, after := p.schedstat()
	p.done()
	near(t, "switches", float64(got.Switches), float64(after-before), .02)
}

func TestFaultsAndMemoryAreReported(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "faults")
	p := b.start("touch 64")
	add(t, s, b.Container)
	p.begin().line()
	got := mustReadOne(t, s, "faults")
	pages := uint64(64<<20) / uint64(os.Getpagesize())
	if got.MinorFlt < pages || got.MinorFlt > pages+pages/4 {
		t.Errorf("got %d minor page faults after touching %d pages, want about one per page", got.MinorFlt, pages)
	}
	if got.MemTotal < 64<<20 || got.MemRSS < 64<<20 || got.MemWorkingSet < 64<<20 || got.MemTotal > 128<<20 {
		t.Errorf("implausible memory usage: %d total, %d RSS, %d working set",
			got.MemTotal, got.MemRSS, got.MemWorkingSet)
	}
	if got.Processes == 0 {
		t.Error("no process was counted")
	}
	p.done()
}

func TestBlockIOIsCounted(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "disk")
	needDisk(t, "/var/tmp")
	dir, err := os.MkdirTemp("/var/tmp", "muster-disk-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	p := b.start("disk 16 " + filepath.Join(dir, "file"))
	add(t, s, b.Container)
	readBefore, writtenBefore := p.io()
	p.begin().line()
	read, written := p.io()
	p.done()
	got := mustReadOne(t, s, "disk")
	// Compare with the kernel's accounting, which counts a page twice if it is modified during writeback.
	near(t, "written", float64(got.WriteBytes), written-writtenBefore, .02)
	near(t, "read", float64(got.ReadBytes), read-readBefore, .02)
	if min(got.WriteBytes, got.ReadBytes) < 15<<20 {
		t.Errorf("counted %d bytes written and %d read, want about 16 MB", got.WriteBytes, got.ReadBytes)
	}
}

// io returns the bytes that the process has read from and written to disks, according to the kernel.
func (p *process) io() (read, written float64) {
	p.t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.cmd.Process.Pid))
	if err != nil {
		p.t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		n, err := strconv.ParseFloat(value, 64)
		switch {
		case err != nil:
			p.t.Fatalf("%q: %v", line, err)
		case name == "read_bytes":
			read = n
		case name == "write_bytes":
			written = n
		}
	}
	return read, written
}

// needDisk skips the test if dir is on an in-memory file system.
func needDisk(t *testing.T, dir string) {
	t.Helper()
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		t.Fatal(err)
	}
	isolatetest.SkipUnless(t, fs.Type != unix.TMPFS_MAGIC && fs.Type != unix.RAMFS_MAGIC, "a temporary directory on a disk")
}

func TestNetworkTrafficIsCounted(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "net")
	p := b.start("net 16")
	add(t, s, b.Container)
	p.begin().line()
	p.done()
	got := mustReadOne(t, s, "net")
	t.Logf("sent %d bytes in %d packets, received %d bytes in %d packets",
		got.TxBytes, got.TxPackets, got.RxBytes, got.RxPackets)
	near(t, "sent", float64(got.TxBytes), 16<<20, .05)
	near(t, "received", float64(got.RxBytes), 16<<20, .05)
	if got.RxPackets == 0 || got.TxPackets == 0 {
		t.Error("no packets were counted")
	}
}

func TestOOMKillIsCounted(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "oom")
	limit, swap := "memory.limit_in_bytes", "memory.memsw.limit_in_bytes"
	dir := b.Cgroups["memory"]
	if b.v2() {
		limit, swap, dir = "memory.max", "memory.swap.max", b.Cgroups[""]
	}
	if err := os.WriteFile(filepath.Join(dir, limit), []byte("33554432"), 0); err != nil {
		t.Fatal(err)
	}
	_ = os.WriteFile(filepath.Join(dir, swap), []byte("33554432"), 0) // fails if the machine has no swap accounting
	p := b.start("touch 256")
	add(t, s, b.Container)
	p.begin()
	if st := p.wait(); !st.Signaled() {
		t.Fatalf("the worker was not killed: %v", p.cmd.ProcessState)
	}
	got := mustReadOne(t, s, "oom")
	if got.OOMKills != 1 || got.MemLimit != 32<<20 {
		t.Errorf("got %d OOM kills at a limit of %d, want 1 at 32 MiB", got.OOMKills, got.MemLimit)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	counted, err := s.counters.sum(s.all["oom"].place)
	if err != nil {
		t.Fatal(err)
	}
	if s.p.oom && counted.OomKills != 1 {
		t.Errorf("the eBPF program counted %d OOM kills, want 1", counted.OomKills)
	}
}

func TestNestedCgroupsCountForTheirContainer(t *testing.T) {
	s := openOrSkip(t)
	b := newTestCgroup(t, "nested")
	inner := filepath.Join(b.Cgroups[""], "a", "b")
	if err := os.MkdirAll(inner, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(inner); os.Remove(filepath.Dir(inner)) })
	p, q := b.start("spin 200", inner), b.start("net 4", inner)
	add(t, s, b.Container)
	p.begin().line()
	q.begin().line()
	sameCPU(t, s, "nested", b.kernelCPU)
	near(t, "sent", float64(mustReadOne(t, s, "nested").TxBytes), 4<<20, .05)
	p.done()
	q.done()
}

func TestSourcesDoNotDisturbEachOther(t *testing.T) {
	s1, s2 := openOrSkip(t), openOrSkip(t)
	b1, b2 := newTestCgroup(t, "first"), newTestCgroup(t, "second")
	p1, p2 := b1.start("spin 150"), b2.start("spin 300")
	add(t, s1, b1.Container)
	add(t, s2, b2.Container)
	p1.begin().line()
	sameCPU(t, s1, "first", b1.kernelCPU)
	if err := s1.Close(); err != nil {
		t.Fatal(err)
	}
	p2.begin().line()
	sameCPU(t, s2, "second", b2.kernelCPU)
	p1.done()
	p2.done()
	if _, ok := s2.ReadOne("first"); ok {
		t.Error("one source reports the other source's container")
	}
}

func TestCPUTimeMatchesCgroupSource(t *testing.T) {
	s, files := openOrSkip(t), cgroup.New()
	b := newTestCgroup(t, "both")
	p := b.start("spin 300")
	add(t, s, b.Container)
	add(t, files, b.Container)
	p.begin().line()
	sameCPU(t, s, "both", func() time.Duration { return mustReadOne(t, files, "both").CPU })
	p.done()
}
