package runc_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/runc/state"
	"muster/offers/resource"
)

// in is like shell, but nests the container in parent.
func (b *bench) in(parent isolate.Spec, line string) isolate.Spec {
	spec := b.shell(line)
	spec.Parent = parent.ID
	return spec
}

// debug is like shell, but returns a debug container that joins parent.
func (b *bench) debug(parent isolate.Spec, line string) isolate.Spec {
	spec := b.in(parent, line)
	spec.Debug = true
	return spec
}

func (b *bench) start(spec isolate.Spec) isolate.Status {
	b.t.Helper()
	status, err := b.Start(b.t.Context(), spec)
	if err != nil {
		b.t.Fatal(err)
	}
	return status
}

func resources(t *testing.T, text string) resource.Set {
	t.Helper()
	set, err := resource.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func namespace(t *testing.T, pid int, kind string) string {
	t.Helper()
	link, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/%s", pid, kind))
	if err != nil {
		t.Fatal(err)
	}
	return link
}

func TestNestedContainerSharesNetworkIPCAndHostName(t *testing.T) {
	b := newBench(t)
	parent := b.shell("echo shared > /dev/shm/file; echo x > /tmp/own; exec sleep 1000")
	parent.Hostname = "pod-1"
	above := b.start(parent)
	nested := b.in(parent, `cat /dev/shm/file; uname -n; ls /tmp | wc -l; ls /proc | grep -c '^[0-9]' ; pwd; exec sleep 1000`)
	below := b.start(nested)
	for kind, shared := range map[string]bool{"net": true, "ipc": true, "uts": true, "mnt": false, "pid": false} {
		if got := namespace(t, above.PID, kind) == namespace(t, below.PID, kind); got != shared {
			t.Errorf("shares %s: %v, want %v", kind, got, shared)
		}
	}
	for name, dir := range below.Cgroups {
		if filepath.Dir(dir) != above.Cgroups[name] {
			t.Errorf("the nested container's %s cgroup is %s, want a child of %s", name, dir, above.Cgroups[name])
		}
	}
	eventually(t, "output", func() bool { return strings.Count(b.output(nested), "\n") == 5 })
	lines := strings.Split(b.output(nested), "\n")
	if lines[0] != "shared" || lines[1] != "pod-1" || lines[2] != "0" || lines[4] != isolate.SandboxPath {
		t.Errorf("seen: %q", lines)
	}
	deeper := b.in(nested, "uname -n")
	if exit, out := b.run(deeper); out != "pod-1\n" || exit.Code != 0 {
		t.Errorf("doubly nested container exited with %+v and output %q, want code 0 and \"pod-1\"", exit, out)
	}
	if exit, out := b.run(b.debug(nested, "cat /dev/shm/file")); out != "shared\n" || exit.Code != 0 {
		t.Errorf("debug container in a nested container exited with %+v and output %q, want code 0 and \"shared\"",
			exit, out)
	}
}

func TestNestedContainerMayHaveANetworkOfItsOwn(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	parent.Network, parent.Hostname = b.network(), "pod-1"
	above := b.start(parent)
	spec := b.in(parent, "uname -n; exec sleep 1000")
	spec.Network, spec.Hostname = b.network(), "apart"
	below := b.start(spec)
	if namespace(t, above.PID, "net") == namespace(t, below.PID, "net") {
		t.Error("the nested container shares its parent's network namespace, want a separate one")
	}
	eventually(t, "output", func() bool { return b.output(spec) == "apart\n" })
	if _, out := b.run(b.in(spec, "uname -n; cat /etc/hostname")); out != "apart\nmade\n" {
		t.Errorf("unexpected output of the nested container: %q", out)
	}
}

func TestNestedContainerHasLimitsOfItsOwn(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	parent.Resources = resources(t, "cpus:1;mem:256")
	b.start(parent)
	if exit, _ := b.run(b.in(parent, "exec tail /dev/zero")); !exit.OOM || exit.PeakMem > 65<<20 {
		t.Errorf("exit %+v", exit)
	}
	if exit, out := b.run(b.debug(parent, "exit 7")); exit.Code != 7 {
		t.Errorf("the parent container is no longer usable: %+v, %q", exit, out)
	}
	small := b.shell("exec sleep 1000")
	b.start(small)
	hog := b.in(small, "exec tail /dev/zero")
	hog.Resources = resources(t, "cpus:1;mem:256")
	if exit, _ := b.run(hog); exit.Signal != int(syscall.SIGKILL) || exit.PeakMem > 65<<20 {
		t.Errorf("a container that exceeds its parent's memory limit exited with %+v, want SIGKILL", exit)
	}
}

// A nested container may request a higher CPU limit than its parent, and the lower limit applies. This also works on
// cgroup v1, which rejects a child quota above the parent's.
func TestNestedCPULimitMayExceedParents(t *testing.T) {
	b := newBench(t)
	limited := func(spec isolate.Spec, cpus float64) isolate.Spec {
		spec.Limits = map[string]float64{"cpus": cpus}
		return spec
	}
	parent := limited(b.shell("exec sleep 1000"), 1)
	outer := b.start(parent)
	more, less := b.start(limited(b.in(parent, "exec sleep 1000"), 2)), b.start(limited(b.in(parent, "exec sleep 1000"), 0.5))
	for _, step := range []struct {
		cpus              float64
		outer, more, less string
	}{{0.2, "20000", "-1", "-1"}, {3, "300000", "200000", "50000"}, {math.Inf(1), "100000", "-1", "50000"}} {
		if err := b.LimitCPU(parent.ID, step.cpus); err != nil {
			t.Fatal(err)
		}
		want := [3]string{step.outer, step.more, step.less}
		if state.IsCgroupV2() {
			want[1], want[2] = "200000", "50000"
		}
		if got := [3]string{quota(t, outer), quota(t, more), quota(t, less)}; got != want {
			t.Errorf("with a limit of %v CPUs, the CPU quotas are %v, want %v", step.cpus, got, want)
		}
	}
}

func TestDebugContainerJoinsParent(t *testing.T) {
	b := newBench(t)
	parent := b.shell("echo secret > /tmp/file; cd /tmp; sleep 1000; true")
	parent.Env = append(parent.Env, "NAME=parent", "OTHER=parent")
	above := b.start(parent)
	eventually(t, "file", func() bool {
		_, err := os.Stat(filepath.Join(b.cfg.Dir, string(parent.ID), "tmp", "file"))
		return err == nil
	})
	debug := b.debug(parent, `cat /tmp/file; echo $NAME $OTHER; pwd; echo $$ > /tmp/pid
		grep -E '^(NoNewPrivs|Seccomp|CapEff|CapBnd|CapPrm|CapInh|CapAmb):' /proc/self/status | tr -d '\t '
		readlink /proc/1/exe >/dev/null || echo hidden; ls /proc/self/fd | wc -l; cut -d: -f3 /proc/self/cgroup | sort -u | head -1
		exec sleep 1000`)
	debug.Env = []string{"NAME=own"}
	below := b.start(debug)
	for _, kind := range []string{"net", "ipc", "uts", "mnt", "cgroup"} {
		if namespace(t, above.PID, kind) != namespace(t, below.PID, kind) {
			t.Errorf("expected the container to share its parent's %s namespace", kind)
		}
	}
	if namespace(t, above.PID, "pid_for_children") != namespace(t, below.PID, "pid_for_children") {
		t.Error("expected the container to share its parent's PID namespace")
	}
	eventually(t, "output", func() bool { return strings.Count(b.output(debug), "\n") >= 12 })
	t.Log(b.output(debug))
	task := b.debug(parent, `grep -E '^(NoNewPrivs|Seccomp|CapEff|CapBnd|CapPrm|CapInh|CapAmb):' /proc/self/status | tr -d '\t '`)
	_, status := b.run(task)
	same := b.shell(task.Command.GetValue())
	if _, want := b.run(same); status != want || !strings.Contains(b.output(debug), want) {
		t.Errorf("rights\n%swant\n%s", status, want)
	}
	if out := b.output(debug); !strings.HasPrefix(out, "secret\nown parent\n"+isolate.SandboxPath+"\n") || !strings.Contains(out, "\n4\n/") {
		t.Errorf("seen: %s", out)
	}
}

func TestDebugContainerRunsAsItsParentOrAnother(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	parent.User = "nobody"
	b.start(parent)
	line := "id -u; id -G; grep CapEff /proc/self/status | tr -d '\t '"
	if exit, out := b.run(b.debug(parent, line)); out != "65534\n65534\nCapEff:0000000000000000\n" {
		t.Errorf("%+v %q", exit, out)
	}
	other := b.debug(parent, line)
	other.User = "daemon"
	if exit, out := b.run(other); out != "1\n1\nCapEff:0000000000000000\n" {
		t.Errorf("%+v %q", exit, out)
	}
}

func TestDebugContainerLeavesNoProcess(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	above := b.start(parent)
	debug := b.debug(parent, "setsid sleep 1000 & setsid sleep 1001 & exit 3")
	if exit, _ := b.run(debug); exit.Code != 3 || exit.Lost {
		t.Errorf("exit %+v", exit)
	}
	long := b.debug(parent, "trap '' TERM; setsid sleep 1000 & wait; sleep 1000")
	b.start(long)
	if err := b.Signal(long.ID, int(syscall.SIGKILL), true); err != nil {
		t.Fatal(err)
	}
	if exit := b.wait(long); exit.Signal != int(syscall.SIGKILL) {
		t.Errorf("exit %+v", exit)
	}
	term := b.debug(parent, "sleep 1000; true")
	b.start(term)
	if err := b.Signal(term.ID, int(syscall.SIGTERM), false); err != nil {
		t.Fatal(err)
	}
	if exit := b.wait(term); exit.Signal != int(syscall.SIGTERM) {
		t.Errorf("exit %+v", exit)
	}
	pids, err := state.Processes("/" + b.cfg.Cgroup + "/" + string(parent.ID))
	if err != nil || len(pids) != 2 {
		t.Errorf("the cgroup contains processes %v (error %v), want only the 2 of the parent container with PID %d",
			pids, err, above.PID)
	}
}

// Killing a debug container must leave no orphaned processes. Orphans could be reparented to a process that never reaps
// them, such as a daemon that runs as PID 1 of a container. They would then stay zombies, which keeps the parent
// container's PID namespace from exiting.
func TestKilledDebugContainerLeavesNothingToReap(t *testing.T) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	defer unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	debug := b.debug(parent, "exec sleep 1000")
	b.start(debug)
	if err := b.Destroy(t.Context(), debug.ID); err != nil {
		t.Fatal(err)
	}
	if err := b.Signal(parent.ID, int(syscall.SIGTERM), true); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if exit, err := b.Wait(ctx, parent.ID); err != nil || exit.Signal != int(syscall.SIGTERM) {
		t.Errorf("exit %+v, %v", exit, err)
	}
}

func TestDebugStartErrorGivesReason(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	for want, change := range map[string]func(*isolate.Spec){
		`exec "/no/such"`:            func(s *isolate.Spec) { s.Command = argv("/no/such") },
		`working directory "/nosuch`: func(s *isolate.Spec) { s.WorkDir = "/nosuch" },
		"the volumes of its parent":  func(s *isolate.Spec) { s.Volumes = []isolate.Volume{{Source: "/etc", Target: "/x"}} },
		"needs a parent":             func(s *isolate.Spec) { s.Parent = "" },
		"is not running":             func(s *isolate.Spec) { s.Parent = "nosuch" },
	} {
		spec := b.debug(parent, "true")
		change(&spec)
		if _, err := b.Start(t.Context(), spec); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), want) {
			t.Errorf("start: %v, want %q", err, want)
		}
	}
	nested := b.in(parent, "true")
	nested.Hostname = "other"
	if _, err := b.Start(t.Context(), nested); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), "host name") {
		t.Errorf("start: %v", err)
	}
}

func TestNestedContainersExitWithParent(t *testing.T) {
	b := newBench(t)
	for name, end := range map[string]func(parent isolate.Spec){
		"it ends": func(p isolate.Spec) {
			if err := os.WriteFile(filepath.Join(p.Sandbox, "go"), nil, 0o644); err != nil {
				t.Fatal(err)
			}
		},
		"it is killed": func(p isolate.Spec) {
			if err := b.Signal(p.ID, int(syscall.SIGKILL), true); err != nil {
				t.Fatal(err)
			}
		},
		"it is destroyed": func(p isolate.Spec) {
			if err := b.Destroy(t.Context(), p.ID); err != nil {
				t.Fatal(err)
			}
		},
		"its shim dies": func(p isolate.Spec) {
			if err := syscall.Kill(b.shimOf(p), syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			if exit := b.wait(p); !exit.Lost {
				t.Fatalf("exit %+v", exit)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			parent := b.shell("while ! test -e go; do sleep 0.01; done")
			b.start(parent)
			nested := b.in(parent, "exec sleep 1000")
			b.start(nested)
			deeper := b.in(nested, "exec sleep 1000")
			b.start(deeper)
			debug := b.debug(nested, "exec sleep 1000")
			b.start(debug)
			end(parent)
			for _, spec := range []isolate.Spec{nested, deeper, debug} {
				if exit := b.wait(spec); exit.Signal != int(syscall.SIGKILL) {
					t.Errorf("%s exited with %+v, want SIGKILL", spec.ID, exit)
				}
			}
			eventually(t, "the cgroups to be removed", func() bool {
				left, err := filepath.Glob("/sys/fs/cgroup/*/" + b.cfg.Cgroup + "/" + string(parent.ID))
				return err == nil && len(left) == 0
			})
			_, err := b.Start(t.Context(), b.in(parent, "true"))
			if !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), "its parent "+string(parent.ID)) {
				t.Errorf("start inside an exited container: got %v, want ErrStart", err)
			}
		})
	}
}

func TestNestingInFrozenParentFails(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	nested := b.in(parent, "exec sleep 1000")
	b.start(nested)
	debug := b.debug(nested, "exec sleep 1000")
	b.start(debug)
	if err := b.Freeze(parent.ID); err != nil {
		t.Fatal(err)
	}
	for _, spec := range []isolate.Spec{b.in(parent, "true"), b.debug(parent, "true"), b.debug(nested, "true")} {
		if _, err := b.Start(t.Context(), spec); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), "frozen") {
			t.Errorf("start: %v", err)
		}
	}
	// A frozen container can still be killed, without affecting its parent.
	for _, spec := range []isolate.Spec{debug, nested} {
		begun := time.Now()
		if err := b.Signal(spec.ID, int(syscall.SIGKILL), true); err != nil {
			t.Fatal(err)
		}
		if exit := b.wait(spec); exit.Signal != int(syscall.SIGKILL) || time.Since(begun) > 5*time.Second {
			t.Errorf("the container exited with %+v after %v, want SIGKILL within 5s", exit, time.Since(begun))
		}
	}
	if err := b.Thaw(parent.ID); err != nil {
		t.Fatal(err)
	}
	if exit, _ := b.run(b.debug(parent, "exit 5")); exit.Code != 5 {
		t.Errorf("exit %+v", exit)
	}
}

func TestNestedContainerIsFrozenIndependently(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	nested := b.in(parent, "exec sleep 1000")
	b.start(nested)
	for _, step := range []error{b.Freeze(parent.ID), b.Freeze(nested.ID), b.Thaw(nested.ID), b.Thaw(parent.ID), b.Freeze(nested.ID)} {
		if step != nil {
			t.Fatal(step)
		}
	}
	if exit, _ := b.run(b.debug(parent, "exit 5")); exit.Code != 5 {
		t.Errorf("with a nested container frozen, a command in its parent exited with %+v, want code 5", exit)
	}
	if err := b.Signal(nested.ID, int(syscall.SIGTERM), true); err != nil {
		t.Fatal(err)
	}
	if exit := b.wait(nested); exit.Signal != int(syscall.SIGTERM) {
		t.Errorf("exit %+v", exit)
	}
}

func TestNestedContainerOutlivesItsDaemon(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	for _, spec := range []isolate.Spec{
		b.in(parent, "while ! test -e go; do sleep 0.01; done; exit 9"),
		b.debug(parent, "while ! test -e go; do sleep 0.01; done; exit 9"),
	} {
		pid := b.daemon(spec, 0)
		b.Driver = b.open()
		if status := b.start(spec); status.PID != pid {
			t.Fatalf("Start() returned PID %d, want the existing PID %d", status.PID, pid)
		}
		sandbox := spec.Sandbox
		if spec.Debug { // a debug container sees its parent's sandbox
			sandbox = parent.Sandbox
		}
		if err := os.WriteFile(filepath.Join(sandbox, "go"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		if exit := b.wait(spec); exit.Code != 9 || exit.Lost {
			t.Fatalf("exit %+v", exit)
		}
	}
}

func TestDaemonKilledAtAnyMomentOfANestedStart(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	for i, after := 0, time.Millisecond; after < 60*time.Millisecond; i, after = i+1, after+9*time.Millisecond {
		spec := b.in(parent, "echo run; exec sleep 1000")
		spec.Debug = i%2 == 0
		b.daemon(spec, after)
		b.Driver = b.open()
		b.start(spec)
		eventually(t, "the output", func() bool { return b.output(spec) != "" })
		if out := b.output(spec); out != "run\n" {
			t.Fatalf("with a crash after %v, the container printed %q, want \"run\" exactly once", after, out)
		}
		if err := b.Destroy(t.Context(), spec.ID); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDeadShimOfANestedContainerIsLost(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	for _, spec := range []isolate.Spec{b.in(parent, "sleep 1000 & exec sleep 1000"), b.debug(parent, "sleep 1000 & exec sleep 1000")} {
		b.start(spec)
		if err := syscall.Kill(b.shimOf(spec), syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		if exit := b.wait(spec); !exit.Lost {
			t.Errorf("exit %+v", exit)
		}
		if pids, err := state.Processes("/" + b.cfg.Cgroup + "/" + string(parent.ID)); err != nil || len(pids) != 2 {
			t.Errorf("processes %v, %v", pids, err)
		}
	}
}

func TestDebugContainerRejectsMagicLinkAsWorkDir(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	debug := b.debug(parent, "true")
	debug.WorkDir = "/proc/1/cwd" // the parent's sandbox
	if _, err := b.Start(t.Context(), debug); err == nil || !strings.Contains(err.Error(), "working directory") {
		t.Errorf("got error %v, want a rejected working directory", err)
	}
}
