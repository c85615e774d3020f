package bpf

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/telemetry"
)

// TestMain also lets the test binary act as the worker process that runs inside the cgroups; see worker_test.go.
func TestMain(m *testing.M) {
	if job := os.Getenv("MUSTER_WORKER"); job != "" {
		os.Exit(work(strings.Fields(job)))
	}
	goleak.VerifyTestMain(m)
}

// openOrSkip loads the eBPF programs. It skips the test if the machine lacks the required capabilities or BTF. Any
// other error fails the test.
func openOrSkip(t testing.TB) *Source {
	t.Helper()
	isolatetest.Need(t, unix.CAP_SYS_ADMIN, unix.CAP_BPF, unix.CAP_PERFMON, unix.CAP_NET_ADMIN)
	_, noBTF := os.Stat("/sys/kernel/btf/vmlinux")
	isolatetest.SkipUnless(t, !errors.Is(noBTF, fs.ErrNotExist), "a kernel with BTF")
	s, err := Open(nil)
	if err != nil {
		t.Fatalf("failed to load the eBPF programs on a machine that supports them: %v", err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// testCgroup is a cgroup in every hierarchy of this machine, created without a container runtime.
type testCgroup struct {
	telemetry.Container
	t testing.TB
}

var controllers = []string{"cpu", "cpuacct", "memory", "blkio", "pids"}

func newTestCgroup(t testing.TB, name string) *testCgroup {
	t.Helper()
	isolatetest.NeedRoot(t)
	tree, err := findHierarchy()
	if err != nil {
		t.Fatal(err)
	}
	b := &testCgroup{t: t, ID: name, Cgroups: map[string]string{}}
	path := filepath.Join("muster", fmt.Sprintf("test-bpf-%d-%s", os.Getpid(), name))
	b.mkdir("", filepath.Join(tree.mount, path))
	for _, c := range controllers {
		hierarchy := filepath.Join("/sys/fs/cgroup", c)
		if _, err := os.Stat(filepath.Join(hierarchy, "cgroup.procs")); err == nil {
			b.mkdir(c, filepath.Join(hierarchy, path))
		}
	}
	return b
}

func (b *testCgroup) v2() bool { return len(b.Cgroups) == 1 }

func (b *testCgroup) mkdir(controller, dir string) {
	b.t.Helper()
	parent := filepath.Dir(dir)
	err := os.MkdirAll(dir, 0o755)
	for tries := 0; errors.Is(err, fs.ErrNotExist) && tries < 10; tries++ {
		err = os.MkdirAll(dir, 0o755) // another test removed the parent concurrently
	}
	if err != nil {
		b.t.Fatal(err)
	}
	if controller == "" {
		for _, p := range []string{filepath.Dir(parent), parent} {
			for _, c := range []string{"cpu", "memory", "io", "pids"} {
				// Enabling a controller fails on a hybrid machine, where the controllers are on cgroup v1.
				_ = os.WriteFile(filepath.Join(p, "cgroup.subtree_control"), []byte("+"+c), 0)
			}
		}
	}
	b.Cgroups[controller] = dir
	b.t.Cleanup(func() {
		if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			b.t.Errorf("failed to remove cgroup: %v", err)
		}
		_ = os.Remove(parent) // succeeds only if no other test is using the cgroup
	})
}

// process is a worker that runs in a testCgroup. It waits until begin is called.
type process struct {
	t    testing.TB
	cmd  *exec.Cmd
	in   *os.File
	out  *bufio.Scanner
	from *os.File
}

// start starts a worker in the cgroup, or in the given nested cgroup2 directory.
func (b *testCgroup) start(job string, nested ...string) *process {
	b.t.Helper()
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), "MUSTER_WORKER="+job, "GOMAXPROCS=2")
	cmd.Stderr = os.Stderr
	inR, inW, err1 := os.Pipe()
	outR, outW, err2 := os.Pipe()
	if err := errors.Join(err1, err2); err != nil {
		b.t.Fatal(err)
	}
	cmd.Stdin, cmd.Stdout = inR, outW
	if err := cmd.Start(); err != nil {
		b.t.Fatal(err)
	}
	inR.Close()
	outW.Close()
	p := &process{b.t, cmd, inW, bufio.NewScanner(outR), outR}
	if p.line() != "ready" {
		b.t.Fatal("the worker did not start")
	}
	for controller, dir := range b.Cgroups {
		if controller == "" && len(nested) > 0 {
			dir = nested[0]
		}
		pid := fmt.Sprint(cmd.Process.Pid)
		if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(pid), 0); err != nil {
			b.t.Fatal(err)
		}
	}
	return p
}

// begin signals the worker to start its job.
func (p *process) begin() *process {
	if _, err := p.in.WriteString("go\n"); err != nil {
		p.t.Fatal(err)
	}
	return p
}

// line returns the worker's next line of output. Before returning, it waits until the worker sleeps, so that the kernel
// has accounted for all of the worker's usage.
func (p *process) line() string {
	p.t.Helper()
	if !p.out.Scan() {
		p.t.Fatalf("the worker printed nothing: %v", p.out.Err())
	}
	for p.busy() {
	}
	return p.out.Text()
}

func (p *process) busy() bool {
	stats, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.cmd.Process.Pid))
	if err != nil || len(stats) == 0 {
		p.t.Fatal("the worker has exited")
	}
	for _, file := range stats {
		text, err := os.ReadFile(file)
		if _, after, ok := strings.Cut(string(text), ") "); err == nil && ok && after[0] != 'S' {
			return true
		}
	}
	return false
}

// schedstat returns the total run-queue wait of the worker's threads and the number of times they were scheduled. The
// threads must be asleep.
func (p *process) schedstat() (waited time.Duration, times uint64) {
	p.t.Helper()
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.cmd.Process.Pid))
	if err != nil || len(files) == 0 {
		p.t.Fatal("the worker has exited")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			p.t.Fatal(err)
		}
		var on, wait, n uint64
		if _, err := fmt.Sscan(string(text), &on, &wait, &n); err != nil {
			p.t.Fatal(err)
		}
		waited, times = waited+time.Duration(wait), times+n
	}
	return waited, times
}

// wait closes the worker's input, waits for it to exit and returns its status.
func (p *process) wait() syscall.WaitStatus {
	p.in.Close()
	p.cmd.Wait()
	p.from.Close()
	return p.cmd.ProcessState.Sys().(syscall.WaitStatus)
}

// done stops the worker and fails the test unless it exited successfully.
func (p *process) done() {
	p.t.Helper()
	if st := p.wait(); st.ExitStatus() != 0 {
		p.t.Fatalf("worker failed: %v", p.cmd.ProcessState)
	}
}
