package runc_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/runc"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// asShim runs the shim, and never returns, if this process was started as one. Acting as a shim requires cgo.
var asShim = func() {}

func TestMain(m *testing.M) {
	asShim()
	if text := os.Getenv(starterVariable); text != "" {
		fmt.Fprintln(os.Stderr, runStarter(text))
		os.Exit(1)
	}
	goleak.VerifyTestMain(m)
}

// bench is a test fixture that holds a driver with its own parent cgroup.
type bench struct {
	*runc.Driver
	t       testing.TB
	cfg     runc.Config
	sandbox string
	n       int
}

// ownUsers makes the test drivers created by newBench run containers in user namespaces.
var ownUsers bool

func newBench(t testing.TB) *bench {
	t.Helper()
	isolatetest.NeedRoot(t)
	b := &bench{t: t, sandbox: t.TempDir(), cfg: runc.Config{
		Dir:     filepath.Join(t.TempDir(), "containers"),
		Program: bytes.NewReader(isolatetest.BuildShim(t)),
		Users:   ownUsers,
		Cgroup:  fmt.Sprintf("muster/test-%d-%d", os.Getpid(), time.Now().UnixNano()),
	}}
	t.Cleanup(b.leftCgroups) // runs after the last Close
	b.Driver = b.open()
	t.Cleanup(b.clean)
	return b
}

// open returns a new driver for the same containers, to simulate a daemon restart.
func (b *bench) open() *runc.Driver {
	b.t.Helper()
	d, err := runc.New(b.cfg, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() {
		if err := d.Close(); err != nil {
			b.t.Error(err)
		}
	})
	return d
}

func (b *bench) leftCgroups() {
	for _, pattern := range []string{"/sys/fs/cgroup/", "/sys/fs/cgroup/*/"} {
		if left, err := filepath.Glob(pattern + b.cfg.Cgroup); err != nil || len(left) > 0 {
			b.t.Errorf("cgroups were not cleaned up: %v, %v", left, err)
		}
	}
}

// clean destroys the remaining containers and fails the test if anything is left.
func (b *bench) clean() {
	ids, err := b.List()
	if err != nil {
		b.t.Error(err)
	}
	for _, id := range ids {
		if err := b.Destroy(context.Background(), id); err != nil {
			b.t.Error(err)
		}
	}
	left, err := isolatetest.Processes(b.cfg.Dir)
	if err != nil || len(left) > 0 {
		b.t.Errorf("processes were not cleaned up: %v, %v", left, err)
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil || strings.Contains(string(mounts), b.cfg.Dir) {
		b.t.Errorf("mounts were not cleaned up (error %v):\n%s", err, mounts)
	}
}

// shell returns a Spec that runs a shell command with half a CPU and 64 MB.
func (b *bench) shell(line string) isolate.Spec {
	b.t.Helper()
	b.n++
	sandbox := filepath.Join(b.sandbox, fmt.Sprint(b.n))
	if err := os.Mkdir(sandbox, 0o755); err != nil {
		b.t.Fatal(err)
	}
	set, err := resource.Parse("cpus:0.5;mem:64")
	if err != nil {
		b.t.Fatal(err)
	}
	return isolate.Spec{
		ID:        isolate.ID(fmt.Sprintf("c%d", b.n)),
		Command:   &mesos.CommandInfo{Value: proto.String(line)},
		Env:       []string{"PATH=/usr/local/bin:/usr/bin:/bin"},
		Sandbox:   sandbox,
		Resources: set,
	}
}

// run runs spec until it exits, and returns its exit status and stdout.
func (b *bench) run(spec isolate.Spec) (isolate.Exit, string) {
	b.t.Helper()
	if _, err := b.Start(b.t.Context(), spec); err != nil {
		b.t.Fatal(err)
	}
	return b.wait(spec), b.output(spec)
}

func (b *bench) wait(spec isolate.Spec) isolate.Exit {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	exit, err := b.Wait(ctx, spec.ID)
	if err != nil {
		b.t.Fatal(err)
	}
	return exit
}

func (b *bench) output(spec isolate.Spec) string {
	b.t.Helper()
	out, err := os.ReadFile(filepath.Join(spec.Sandbox, "stdout"))
	if err != nil {
		b.t.Fatal(err)
	}
	complaints, err := os.ReadFile(filepath.Join(spec.Sandbox, "stderr"))
	if err != nil {
		b.t.Fatal(err)
	}
	if len(complaints) > 0 {
		b.t.Logf("stderr of %s: %s", spec.ID, complaints)
	}
	return string(out)
}

// The processes that start containers must reap their children, so that no zombies accumulate.
func TestDestroyLeavesNoZombies(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exec sleep 1000")
	status, err := b.Start(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	shim := b.shimOf(spec)
	if err := b.Destroy(t.Context(), spec.ID); err != nil {
		t.Fatal(err)
	}
	for _, pid := range []int{status.PID, shim} {
		eventually(t, "a process to be reaped", func() bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) })
	}
}

func TestStatusIdentifiesTheRun(t *testing.T) {
	b := newBench(t)
	spec := b.shell("sleep 1000")
	spec.Boot, spec.Step = "b", &isolate.InitStep{}
	b.start(spec)
	if s, err := b.Status(spec.ID); err != nil || s.Boot != "b" || !s.InitStep {
		t.Errorf("got %+v and the error %v, want an init step of the boot b", s, err)
	}
}

func TestExitCodeIsKept(t *testing.T) {
	b := newBench(t)
	begin := time.Now()
	exit, out := b.run(b.shell("echo hello; exit 7"))
	if exit.At.Before(begin) || exit.At.After(time.Now()) {
		t.Errorf("exit time is %v, want between %v and now", exit.At, begin)
	}
	if exit.Code != 7 || exit.Signal != 0 || exit.OOM || exit.Lost || exit.Message != "" || out != "hello\n" {
		t.Fatalf("unexpected exit %+v or output %q", exit, out)
	}
}
