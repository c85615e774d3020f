package runc_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/runc"
	"muster/isolate/runc/state"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// starter describes a container that a child process of the test starts. The test then kills the child to simulate a
// daemon crash.
type starter struct {
	Config  runc.Config // driver configuration, without Program
	Program string      // path of the shim's binary
	ID      isolate.ID
	Sandbox string
	Line    string
	Parent  isolate.ID
	Debug   bool
}

const starterVariable = "MUSTER_TEST_STARTER"

// runStarter starts a container, reports that on stdout, and waits to be killed.
func runStarter(text string) error {
	var s starter
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return err
	}
	program, err := os.Open(s.Program)
	if err != nil {
		return err
	}
	defer program.Close()
	s.Config.Program = program
	d, err := runc.New(s.Config, nil)
	if err != nil {
		return err
	}
	set, err := resource.Parse("cpus:0.5;mem:64")
	if err != nil {
		return err
	}
	fmt.Println("starting")
	status, err := d.Start(context.Background(), isolate.Spec{
		ID: s.ID, Sandbox: s.Sandbox, Resources: set, Parent: s.Parent, Debug: s.Debug,
		Command: &mesos.CommandInfo{Value: proto.String(s.Line)}, Env: []string{"PATH=/usr/bin:/bin"},
	})
	if err != nil {
		return err
	}
	fmt.Println(status.PID)
	select {}
}

// daemon simulates a daemon crash. It starts a container from a child process, and kills the child after the given
// delay. If the delay is 0, it kills the child as soon as the container is running.
func (b *bench) daemon(spec isolate.Spec, after time.Duration) (pid int) {
	b.t.Helper()
	s := starter{b.cfg, filepath.Join(b.sandbox, "shim"), spec.ID, spec.Sandbox, spec.Command.GetValue(), spec.Parent, spec.Debug}
	if err := os.WriteFile(s.Program, isolatetest.BuildShim(b.t), 0o600); err != nil {
		b.t.Fatal(err)
	}
	s.Config.Program = nil
	text, err := json.Marshal(s)
	if err != nil {
		b.t.Fatal(err)
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), starterVariable+"="+string(text))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		b.t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	lines.Scan()
	if after > 0 {
		<-time.After(after) // the kill lands at an arbitrary point of the start, depending on machine speed
	} else if lines.Scan() {
		if pid, err = strconv.Atoi(lines.Text()); err != nil {
			b.t.Fatal(err)
		}
	}
	if err := cmd.Process.Kill(); err != nil {
		b.t.Fatal(err)
	}
	_ = cmd.Wait() // fails, because the process was killed
	return pid
}

// eventually polls ok until it returns true. It is for state that is visible only in the kernel's files.
func eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
		syscall.Select(0, nil, nil, nil, &syscall.Timeval{Usec: 1000})
	}
}

func TestContainerOutlivesItsDaemon(t *testing.T) {
	b := newBench(t)
	spec := b.shell("echo begun; while ! test -e go; do sleep 0.01; done; exit 9")
	pid := b.daemon(spec, 0)
	if ids, err := b.List(); err != nil || len(ids) != 1 || ids[0] != spec.ID {
		t.Fatalf("list: %v, %v", ids, err)
	}
	status, err := b.Start(t.Context(), spec)
	if err != nil || status.PID != pid {
		t.Fatalf("got container status %+v (error %v), want PID %d", status, err, pid)
	}
	if err := os.WriteFile(filepath.Join(spec.Sandbox, "go"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if exit := b.wait(spec); exit.Code != 9 || exit.Lost {
		t.Fatalf("exit %+v", exit)
	}
	if out := b.output(spec); out != "begun\n" {
		t.Fatalf("output %q", out)
	}
}

func TestExitIsRecordedWithoutDaemon(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exit 4")
	b.daemon(spec, 0)
	for range 2 {
		if exit := b.wait(spec); exit.Code != 4 || exit.Lost {
			t.Fatalf("exit %+v", exit)
		}
		b.Driver = b.open()
	}
}

// A directory in place of exit.json simulates a full disk.
func TestShimRetriesRecordingExit(t *testing.T) {
	b := newBench(t)
	spec := b.shell("while ! test -e go; do sleep 0.01; done; exit 9")
	b.daemon(spec, 0)
	dir := state.Dir(filepath.Join(b.cfg.Dir, string(spec.ID)))
	inTheWay := filepath.Join(string(dir), "exit.json")
	if err := os.Mkdir(inTheWay, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(spec.Sandbox, "go"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the shim's error message", func() bool {
		log, err := os.ReadFile(dir.Log())
		return err == nil && strings.Contains(string(log), "exit.json")
	})
	if err := os.Remove(inTheWay); err != nil {
		t.Fatal(err)
	}
	if exit := b.wait(spec); exit.Code != 9 || exit.Lost {
		t.Fatalf("exit %+v", exit)
	}
}

func TestDestroyWorksWhileExitCannotBeRecorded(t *testing.T) {
	b := newBench(t)
	spec := b.shell("sleep 1000")
	if _, err := b.Start(t.Context(), spec); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(b.cfg.Dir, string(spec.ID), "exit.json"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := b.Destroy(t.Context(), spec.ID); err != nil {
		t.Fatal(err)
	}
}

func TestDaemonKilledAtAnyMomentOfAStart(t *testing.T) {
	b := newBench(t)
	for after := time.Millisecond; after < 100*time.Millisecond; after += 7 * time.Millisecond {
		spec := b.shell("echo run; exec sleep 1000")
		b.daemon(spec, after)
		b.Driver = b.open()
		status, err := b.Start(t.Context(), spec)
		if err != nil {
			t.Fatalf("after %v: %v", after, err)
		}
		if err := syscall.Kill(status.PID, 0); err != nil {
			t.Fatalf("after %v: PID %d: %v", after, status.PID, err)
		}
		eventually(t, "the output", func() bool { return b.output(spec) != "" })
		if out := b.output(spec); out != "run\n" {
			t.Fatalf("with a crash after %v, the container printed %q, want \"run\" exactly once", after, out)
		}
		if err := b.Destroy(t.Context(), spec.ID); err != nil {
			t.Fatal(err)
		}
	}
}

func TestStartInterruptedBeforeShimIsRetried(t *testing.T) {
	b := newBench(t)
	spec := b.shell("echo run")
	dir := state.Dir(filepath.Join(b.cfg.Dir, string(spec.ID)))
	if err := dir.WriteTask(&state.Task{ID: string(spec.ID), Cgroup: "/" + b.cfg.Cgroup + "/" + string(spec.ID)}); err != nil {
		t.Fatal(err)
	}
	if _, out := b.run(spec); out != "run\n" {
		t.Fatalf("output %q", out)
	}
}

// After a power failure, new files may exist but be empty.
func TestTruncatedStateAfterPowerFailureIsRemoved(t *testing.T) {
	b := newBench(t)
	for _, emptied := range [][]string{{"start.json"}, {"start.json", "task.json"}} {
		spec := b.shell("true")
		b.run(spec)
		dir := filepath.Join(b.cfg.Dir, string(spec.ID))
		if err := os.Remove(filepath.Join(dir, "exit.json")); err != nil {
			t.Fatal(err)
		}
		for _, name := range emptied {
			if err := os.Truncate(filepath.Join(dir, name), 0); err != nil {
				t.Fatal(err)
			}
		}
		if err := b.Destroy(t.Context(), spec.ID); err != nil {
			t.Errorf("without %v: %v", emptied, err)
		}
	}
}

// The test uses a mount point as an example of something that cannot be removed. Files that a privileged container has
// made immutable are another example.
func TestUnremovableFilesDoNotBlockDestroy(t *testing.T) {
	b := newBench(t)
	spec := b.shell("true")
	b.run(spec)
	held := filepath.Join(b.cfg.Dir, string(spec.ID), "tmp", "held")
	if err := errors.Join(os.Mkdir(held, 0o755), syscall.Mount("tmpfs", held, "tmpfs", 0, "")); err != nil {
		t.Fatal(err)
	}
	aside := filepath.Join(b.cfg.Dir, ".gone-"+string(spec.ID), "tmp", "held")
	defer func() {
		if syscall.Unmount(aside, 0) != nil {
			t.Error(syscall.Unmount(held, 0))
		}
	}()
	if err := b.Destroy(t.Context(), spec.ID); err != nil {
		t.Error(err)
	}
	if ids, err := b.List(); len(ids) > 0 || err != nil {
		t.Errorf("list: %v, %v", ids, err)
	}
	b.open()
}

func TestDirectoryMayHaveAnyName(t *testing.T) {
	b := newBench(t)
	b.cfg.Dir = filepath.Join(t.TempDir(), "containers [of *")
	left := filepath.Join(b.cfg.Dir, ".gone-c")
	if err := os.MkdirAll(left, 0o755); err != nil {
		t.Fatal(err)
	}
	b.Driver = b.open()
	if _, err := os.Stat(left); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("expected the files that an earlier daemon left for deletion to be removed: %v", err)
	}
	if exit, out := b.run(b.shell("echo run")); exit.Code != 0 || out != "run\n" {
		t.Errorf("unexpected exit %+v or output %q", exit, out)
	}
}

// shimOf returns the PID of a container's shim.
func (b *bench) shimOf(spec isolate.Spec) int {
	b.t.Helper()
	shim, err := state.Dir(filepath.Join(b.cfg.Dir, string(spec.ID))).Shim()
	if err != nil || shim == nil {
		b.t.Fatalf("shim of %s: %v, %v", spec.ID, shim, err)
	}
	shim.File.Close()
	return shim.PID
}

func TestDeadShimIsLost(t *testing.T) {
	b := newBench(t)
	spec := b.shell("sleep 1000 & exec sleep 1000")
	status, err := b.Start(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	waiting := make(chan isolate.Exit)
	go func() { waiting <- b.wait(spec) }()
	if err := syscall.Kill(b.shimOf(spec), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	exit := <-waiting
	if !exit.Lost || exit.Message == "" {
		t.Fatalf("exit %+v", exit)
	}
	eventually(t, "the container's processes to end", func() bool {
		return errors.Is(syscall.Kill(status.PID, 0), syscall.ESRCH)
	})
	if again := b.wait(spec); !again.Lost || !again.At.Equal(exit.At) {
		t.Fatalf("second Wait returned %+v, but the first returned %+v", again, exit)
	}
	// The command has run, so it must not run again.
	if again, err := b.Start(t.Context(), spec); err != nil || again.PID != status.PID {
		t.Fatalf("second Start: got %+v, %v, want the same PID", again, err)
	}
}

func TestDeadStarterLosesNoContainer(t *testing.T) {
	b := newBench(t)
	spec := b.shell("while ! test -e go; do sleep 0.01; done; exit 9")
	status, err := b.Start(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(parent(t, status.PID), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if exit, out := b.run(b.shell("echo another")); exit.Code != 0 || out != "another\n" {
		t.Errorf("next container: unexpected exit %+v or output %q", exit, out)
	}
	if err := os.WriteFile(filepath.Join(spec.Sandbox, "go"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if exit := b.wait(spec); exit.Code != 9 || exit.Lost {
		t.Fatalf("exit %+v", exit)
	}
}

// After a failed start, the starter process must no longer hold the container's lock. The caller destroys the container
// immediately, and Destroy kills whichever process holds the lock. By then, the starter may be starting other
// containers.
func TestFailedStartReleasesLock(t *testing.T) {
	b := newBench(t)
	for range 10 {
		spec := b.shell("")
		spec.Command = &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("/nowhere/to/be/found")}
		dir := filepath.Join(b.cfg.Dir, string(spec.ID))
		if err := os.MkdirAll(filepath.Join(dir, "exit.json"), 0o755); err != nil { // prevents the exit from being recorded
			t.Fatal(err)
		}
		if _, err := b.Start(t.Context(), spec); !errors.Is(err, isolate.ErrStart) {
			t.Fatalf("started: %v", err)
		}
		if shim, err := state.Dir(dir).Shim(); err != nil || shim != nil {
			t.Fatalf("the directory is still locked by %+v, %v", shim, err)
		}
	}
}

func TestIdleStarterExits(t *testing.T) {
	b := newBench(t)
	status, err := b.Start(t.Context(), b.shell("exec sleep 1000"))
	if err != nil {
		t.Fatal(err)
	}
	starter := parent(t, status.PID)
	eventually(t, "its end", func() bool { return errors.Is(syscall.Kill(starter, 0), syscall.ESRCH) })
}

func parent(t *testing.T, pid int) (parent int) {
	t.Helper()
	body, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, line, _ := strings.Cut(string(body), "PPid:")
	if _, err := fmt.Sscan(line, &parent); err != nil || parent < 2 {
		t.Fatalf("parent of %d: %d, %v", pid, parent, err)
	}
	return parent
}

func TestShimIsSmallAndDetached(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exec sleep 1000")
	status, err := b.Start(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	shim := b.shimOf(spec)
	session, err := syscall.Getpgid(shim)
	if err != nil || session != shim {
		t.Errorf("shim %d is in process group %d, want its own (%v)", shim, session, err)
	}
	links, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", shim))
	if err != nil || len(links) > 16 {
		t.Errorf("the shim has %d open files, want at most 16 (error: %v)", len(links), err)
	}
	for _, l := range links {
		target, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/%s", shim, l.Name()))
		if err == nil && strings.HasSuffix(target, "/stdout") {
			t.Errorf("the shim keeps the task's stdout file open: %s", target)
		}
	}
	var first, parent int
	defer func() { t.Logf("private memory: shim %d KB, init process %d KB", parent, first) }()
	eventually(t, "the shim's memory to shrink", func() bool {
		first, parent = private(t, status.PID), private(t, shim)
		return first+parent < 300
	})
}

// private returns the private memory of a process in KB. This excludes the pages of the binary, which all shims share.
func private(t *testing.T, pid int) (kb int) {
	t.Helper()
	body, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(body)) {
		if words := strings.Fields(line); len(words) == 3 && words[0] == "Anonymous:" {
			if kb, err = strconv.Atoi(words[1]); err != nil {
				t.Fatal(err)
			}
		}
	}
	return kb
}

func TestDestroyKillsFrozenContainer(t *testing.T) {
	b := newBench(t)
	spec := b.shell("sleep 1000 & exec sleep 1000")
	status, err := b.Start(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	file, text := filepath.Join(status.Cgroups["freezer"], "freezer.state"), "FROZEN"
	if state.IsCgroupV2() {
		file, text = filepath.Join(status.Cgroups[""], "cgroup.freeze"), "1"
	}
	if err := os.WriteFile(file, []byte(text), 0); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := b.Destroy(t.Context(), spec.ID); err != nil {
			t.Fatal(err)
		}
	}
	for name, dir := range status.Cgroups {
		if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("cgroup %q: %v", name, err)
		}
	}
	if _, err := b.Status(spec.ID); !errors.Is(err, isolate.ErrUnknownContainer) {
		t.Errorf("status: %v", err)
	}
}

func TestWaitReturnsWhenContextIsCanceled(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exec sleep 1000")
	if _, err := b.Start(t.Context(), spec); err != nil {
		t.Fatal(err)
	}
	cause := errors.New("enough")
	ctx, cancel := context.WithCancelCause(t.Context())
	waiting := make(chan error)
	go func() {
		_, err := b.Wait(ctx, spec.ID)
		waiting <- err
	}()
	cancel(cause)
	if err := <-waiting; !errors.Is(err, cause) {
		t.Fatalf("wait: %v", err)
	}
}
