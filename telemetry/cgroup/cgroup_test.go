package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/telemetry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// tree creates fake cgroup files in a temporary directory. Each file name starts with the name of the controller, which
// is empty for cgroup2.
func tree(t *testing.T, files map[string]string) telemetry.Container {
	t.Helper()
	root := t.TempDir()
	c := telemetry.Container{ID: "c", Cgroups: map[string]string{}}
	for name, text := range files {
		controller, file, _ := strings.Cut(name, "/")
		dir := filepath.Join(root, "h-"+controller, "muster", "c")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		c.Cgroups[controller] = dir
	}
	return c
}

var unifiedFiles = map[string]string{
	"/cpu.stat":            "usage_usec 3000000\nuser_usec 2000000\nsystem_usec 1000000\nnr_periods 50\nnr_throttled 5\nthrottled_usec 700\n",
	"/memory.current":      "10000\n",
	"/memory.max":          "max\n",
	"/memory.swap.current": "77\n",
	"/memory.stat":         "anon 4000\nfile 5000\nfile_mapped 600\nunevictable 8\ninactive_file 2500\npgfault 120\npgmajfault 20\nworkingset_refault_file 3\n",
	"/memory.events":       "low 0\noom 3\noom_kill 2\n",
	"/io.stat":             "8:0 rbytes=100 wbytes=200 rios=1 wios=2 dbytes=0 dios=0\n253:0 rbytes=11 wbytes=22\n7:0 \n",
	"/pids.current":        "4\n",
	"/cgroup.procs":        "1\n2\n",
}

var hybridFiles = map[string]string{
	"/cpu.stat":                                       "usage_usec 3000000\nuser_usec 2000000\nsystem_usec 1000000\n",
	"/cgroup.procs":                                   "",
	"cpu/cpu.stat":                                    "nr_periods 50\nnr_throttled 5\nthrottled_time 700000\n",
	"cpuacct/cpuacct.usage":                           "99\n",
	"memory/memory.usage_in_bytes":                    "10000\n",
	"memory/memory.limit_in_bytes":                    "9223372036854771712\n",
	"memory/memory.stat":                              "cache 1\nrss 1\ntotal_cache 5000\ntotal_rss 4000\ntotal_swap 77\ntotal_pgfault 120\ntotal_pgmajfault 20\ntotal_inactive_file 2500\ntotal_mapped_file 600\ntotal_unevictable 8\ntotal_workingset_refault_file 3\n",
	"memory/memory.oom_control":                       "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n",
	"blkio/blkio.throttle.io_service_bytes_recursive": "8:0 Read 100\n8:0 Write 200\n8:0 Sync 0\n8:0 Total 300\n253:0 Read 11\n253:0 Write 22\nTotal 333\n",
	"pids/pids.current":                               "4\n",
}

func TestUnifiedAndHybridGiveSameSample(t *testing.T) {
	want := telemetry.Sample{
		CPU: 3 * time.Second, CPUUser: 2 * time.Second, CPUSys: time.Second,
		Throttled: 700 * time.Microsecond, Periods: 50, ThrottledPeriods: 5,
		MemFaults: 120, MinorFlt: 100, MajorFlt: 20, ReadBytes: 111, WriteBytes: 222, OOMKills: 2,
		MemTotal: 10000, MemRSS: 4000, MemCache: 5000, MemWorkingSet: 7500, MemSwap: 77, MemMapped: 600, MemUnevictable: 8,
		Processes: 4, MemRefaulted: 3 * pageSize,
	}
	for name, files := range map[string]map[string]string{"unified": unifiedFiles, "hybrid": hybridFiles} {
		t.Run(name, func(t *testing.T) {
			g, err := Open(tree(t, files))
			if err != nil {
				t.Fatal(err)
			}
			var got telemetry.Sample
			if err := g.Read(&got); err != nil {
				t.Fatal(err)
			}
			if got != want {
				t.Errorf("got\n%+v, expected\n%+v", got, want)
			}
		})
	}
}

func TestRefaultsAreBytesOnAllKernels(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"v2 before 5.9": {"/memory.current": "1", "/memory.stat": "workingset_refault 33"},
		"v1 in bytes": {
			"memory/memory.usage_in_bytes": "1", "memory/memory.stat": fmt.Sprint("total_workingset_refault_file ", 33*pageSize),
		},
	} {
		g, err := Open(tree(t, files))
		if err != nil {
			t.Fatal(err)
		}
		var got telemetry.Sample
		if err := g.Read(&got); err != nil || got.MemRefaulted != 33*pageSize {
			t.Errorf("%s: got %d bytes and %v, want 33 pages", name, got.MemRefaulted, err)
		}
	}
}

func TestReadV1WithoutCgroup2(t *testing.T) {
	g, err := Open(tree(t, map[string]string{
		"cpuacct/cpuacct.usage":        "3000000000\n",
		"cpuacct/cpuacct.usage_user":   "2000000000\n",
		"cpuacct/cpuacct.usage_sys":    "1000000000\n",
		"memory/memory.usage_in_bytes": "10000\n",
		"memory/memory.limit_in_bytes": "20000\n",
		"memory/cgroup.procs":          "1\n2\n3\n",
	}))
	if err != nil {
		t.Fatal(err)
	}
	var got telemetry.Sample
	if err := g.Read(&got); err != nil {
		t.Fatal(err)
	}
	want := telemetry.Sample{CPU: 3 * time.Second, CPUUser: 2 * time.Second, CPUSys: time.Second,
		MemTotal: 10000, MemWorkingSet: 10000, MemLimit: 20000, Processes: 3}
	if got != want {
		t.Errorf("got\n%+v, expected\n%+v", got, want)
	}
}

func TestMalformedFilesReadAsZero(t *testing.T) {
	files := map[string]string{}
	for name := range unifiedFiles {
		files[name] = "\x00 -1 99999999999999999999\n\nrbytes= wbytes=x\n"
	}
	g, err := Open(tree(t, files))
	if err != nil {
		t.Fatal(err)
	}
	var got telemetry.Sample
	if err := g.Read(&got); err != nil {
		t.Fatal(err)
	}
	if got.CPU != 0 || got.MemTotal != 0 {
		t.Errorf("got sample %+v from malformed files, want zero CPU and memory usage", got)
	}
}

func TestSourceOmitsRemovedAndVanishedContainers(t *testing.T) {
	s := New()
	a, b := tree(t, unifiedFiles), tree(t, hybridFiles)
	a.ID, b.ID = "a", "b"
	for _, c := range []telemetry.Container{a, b} {
		if err := s.Add(c); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Add(telemetry.Container{ID: "x", Cgroups: map[string]string{"": "/nowhere"}}); !errors.Is(err, telemetry.ErrCgroupGone) {
		t.Errorf("adding a removed container: got %v, want ErrVanished", err)
	}
	if got, err := s.Read(); err != nil || len(got) != 2 || got["a"].At.IsZero() {
		t.Errorf("read %v %v", got, err)
	}
	if err := os.RemoveAll(a.Cgroups[""]); err != nil {
		t.Fatal(err)
	}
	if _, ok := s.ReadOne("a"); ok {
		t.Error("ReadOne returned a sample for a removed container")
	}
	if got, err := s.Read(); err != nil || len(got) != 1 {
		t.Errorf("read %v %v", got, err)
	}
	s.Remove("b")
	s.Remove("b")
	if got, err := s.Read(); err != nil || len(got) != 0 {
		t.Errorf("read %v %v", got, err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// The test runs a busy shell in a real cgroup and checks that the cgroup files report its usage.
func TestRealCgroupReportsCPUTimeAndRunQueue(t *testing.T) {
	isolatetest.NeedRoot(t)
	root := "/sys/fs/cgroup/unified"
	if _, err := os.Stat(root); err != nil {
		root = "/sys/fs/cgroup"
	}
	dir := filepath.Join(root, "muster", "test-cgroup-"+strconv.Itoa(os.Getpid()))
	err := os.MkdirAll(dir, 0o755)
	for tries := 0; errors.Is(err, fs.ErrNotExist) && tries < 10; tries++ {
		err = os.MkdirAll(dir, 0o755) // another test removed the parent concurrently
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.Remove(dir); err != nil {
			t.Error(err)
		}
		_ = os.Remove(filepath.Dir(dir)) // succeeds only if no other test is using the cgroup
	})
	cmd := exec.Command("sh", "-c", "while :; do :; done")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	nested := filepath.Join(dir, "nested") // threads in a nested cgroup also belong to the container
	if err := os.Mkdir(nested, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.Remove(nested); err != nil {
			t.Error(err)
		}
	})
	if err := os.WriteFile(filepath.Join(nested, "cgroup.procs"), []byte(strconv.Itoa(cmd.Process.Pid)), 0); err != nil {
		t.Fatal(err)
	}
	s := New()
	if err := s.Add(telemetry.Container{ID: "c", Cgroups: map[string]string{"": dir}}); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); ; {
		got, ok := s.ReadOne("c")
		if !ok || time.Now().After(deadline) {
			t.Fatalf("timed out waiting for CPU and run queue time; last ReadOne() = %+v, %v", got, ok)
		}
		if got.CPU > 100*time.Millisecond && got.Switches > 0 && got.CPUUser > 0 && got.Processes == 1 {
			break
		}
	}
	cmd.Process.Kill()
	cmd.Wait()
}

// When threads exit, their wait time disappears from the statistics, but the container's throttled time remains. This
// leftover throttled time must not be subtracted from the wait time of the remaining threads.
func TestOldThrottlingHidesNoWaits(t *testing.T) {
	c := &threads{}
	const old = 10 * time.Hour
	c.estimatePreempted(time.Minute, old)
	before := c.estimatePreempted(time.Minute, old)
	for _, step := range []struct{ waited, throttled, want time.Duration }{
		{2 * time.Second, 0, 2 * time.Second},
		{3 * time.Second, time.Second, 2 * time.Second},
		{3 * time.Second, 2 * time.Second, 2 * time.Second}, // the throttled threads resume after this reading
		{4 * time.Second, 2 * time.Second, 2 * time.Second},
		{5 * time.Second, 2 * time.Second, 3 * time.Second},
		{4 * time.Second, time.Second, 3 * time.Second}, // a stale reading from another goroutine
	} {
		if got := c.estimatePreempted(time.Minute+step.waited, old+step.throttled) - before; got != step.want {
			t.Errorf("after waiting %v and being throttled for %v: preempted %v, want %v", step.waited, step.throttled, got, step.want)
		}
	}
}

// Running out of file descriptors must produce an error instead of zero usage, and must not cause waits to be counted
// twice later.
func TestDescriptorExhaustionIsNotZeroUsage(t *testing.T) {
	s := New()
	c := tree(t, unifiedFiles)
	if err := os.WriteFile(filepath.Join(c.Cgroups[""], "cgroup.threads"), []byte(strconv.Itoa(os.Getpid())), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := s.Add(c); err != nil {
		t.Fatal(err)
	}
	before, ok := s.ReadOne("c")
	if !ok || before.CPU == 0 || before.Switches == 0 {
		t.Fatalf("got sample %+v, want non-zero CPU time and context switches", before)
	}
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 0, Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	one, ok := s.ReadOne("c")
	all, err := s.Read()
	pulses, perr := s.ReadCounters([]string{"c"})
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if ok || err == nil || perr == nil {
		t.Errorf("without free file descriptors: read %+v, %v and %v, want failures", one, all, pulses)
	}
	if after, ok := s.ReadOne("c"); !ok || after.Switches >= 2*before.Switches {
		t.Errorf("context switches went from %d to %d after the failed reads, want less than double",
			before.Switches, after.Switches)
	}
}
