package runc_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/runc/state"
	"muster/offers/mesos"
)

// pid1Shell returns a Spec that runs a shell as PID 1, in an image that has the host's programs.
func (b *bench) pid1Shell(line string) isolate.Spec {
	spec := b.shell(line)
	links := layer(b.t, map[string]string{"bin": "->usr/bin", "lib": "->usr/lib", "lib64": "->usr/lib64"})
	spec.Root = &isolate.Root{Layers: []string{links}, Scratch: b.t.TempDir()}
	spec.Volumes = []isolate.Volume{{Source: "/usr", Target: "/usr", ReadOnly: true}}
	spec.RunAsInit = true
	return spec
}

func (b *bench) signalProcess(pid int, sig syscall.Signal) {
	b.t.Helper()
	if err := syscall.Kill(pid, sig); err != nil {
		b.t.Fatal(err)
	}
}

func TestImageCanReopenItsOutput(t *testing.T) {
	for name, c := range map[string]struct{ init, streams, users, hostPIDs bool }{
		"PID 1": {}, "init": {init: true}, "streams": {streams: true}, "user namespace": {users: true},
		"host's PID namespace": {hostPIDs: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.cfg.Users, b.cfg.Rights.SharePID = c.users, true
			b.Driver = b.open()
			spec := b.pid1Shell(`sleep 1000 & echo one; echo two >/dev/stdout
				exec setpriv --reuid 7 --regid 7 --clear-groups sh -c 'echo three >/dev/stdout; exit 7'`)
			spec.RunAsInit, spec.Streams = !c.init, c.streams
			spec.Container = &mesos.ContainerInfo{LinuxInfo: &mesos.LinuxInfo{SharePidNamespace: &c.hostPIDs}}
			if exit, out := b.run(spec); exit.Code != 7 || out != "one\ntwo\nthree\n" {
				t.Errorf("got %+v and the output %q", exit, out)
			}
			if left, err := state.Processes("/" + b.cfg.Cgroup + "/" + string(spec.ID)); err != nil || len(left) > 0 {
				t.Errorf("processes have outlived the container: %v, %v", left, err)
			}
		})
	}
}

func TestServiceWithoutAnImageCanReopenItsOutput(t *testing.T) {
	for _, users := range []bool{false, true} {
		b := newBench(t)
		b.cfg.Users = users
		b.Driver = b.open()
		spec := b.shell("echo a; echo b >/dev/stdout; echo c")
		spec.BuiltIn = true
		spec.User = "nobody"
		b.expectOutput(spec, "a\nb\nc\n")
		b.expectOutput(b.shell("test -f /dev/stdout && echo file"), "file\n") // as in Mesos
	}
}

// startLastWords starts a container that writes 60,000 bytes and exits with 3 after SIGUSR1. It returns the PIDs of the
// command and of its shim.
func (b *bench) startLastWords() (spec isolate.Spec, command, shim int) {
	b.t.Helper()
	spec = b.pid1Shell(`trap 'head -c 60000 /dev/zero; exit 3' USR1; echo $$; sleep 1000 & wait`)
	spec.User = "nobody"
	status, err := b.Start(b.t.Context(), spec)
	if err != nil {
		b.t.Fatal(err)
	}
	eventually(b.t, "the command to run as PID 1", func() bool { return b.output(spec) == "1\n" })
	return spec, status.PID, b.shimOf(spec)
}

func processStatus(t *testing.T, pid int) string {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestShimSavesOutputThatIsPendingAtExit(t *testing.T) {
	b := newBench(t)
	spec, command, shim := b.startLastWords()
	b.signalProcess(shim, syscall.SIGSTOP)
	b.signalProcess(command, syscall.SIGUSR1)
	eventually(t, "the command to exit", func() bool { return strings.Contains(processStatus(t, command), "zombie") })
	b.signalProcess(shim, syscall.SIGCONT)
	if exit, out := b.wait(spec), b.output(spec); exit.Code != 3 || len(out) != 60002 {
		t.Errorf("got %+v and %d bytes", exit, len(out))
	}
}

func TestShimCopiesOutputDuringShutdown(t *testing.T) {
	b := newBench(t)
	spec, command, shim := b.startLastWords()
	b.signalProcess(shim, syscall.SIGTERM)
	b.signalProcess(command, syscall.SIGUSR1)
	if exit, out := b.wait(spec), b.output(spec); !exit.Lost || len(out) != 60002 {
		t.Errorf("got %+v and %d bytes, want a lost container with all of its output", exit, len(out))
	}
}

func TestShimOfPID1IsSmallAndWritesWithoutPrivileges(t *testing.T) {
	b := newBench(t)
	spec, command, shim := b.startLastWords()
	for _, want := range []string{"Threads:\t1\n", "Uid:\t0\t0\t0\t65534\n", "CapEff:\t0000000000000000\n"} {
		if status := processStatus(t, shim); !strings.Contains(status, want) {
			t.Errorf("want %q in:\n%s", want, status)
		}
	}
	b.signalProcess(command, syscall.SIGKILL)
	if exit := b.wait(spec); exit.Signal != int(syscall.SIGKILL) || exit.Lost {
		t.Errorf("got %+v, want SIGKILL", exit)
	}
}

func TestShimIsReapedAfterAnUpgrade(t *testing.T) {
	b := newBench(t)
	spec, command, shim := b.startLastWords()
	b.signalProcess(command, syscall.SIGUSR1)
	eventually(t, "the shim to exit", func() bool { return strings.Contains(processStatus(t, shim), "zombie") })
	if err := b.open().Destroy(t.Context(), spec.ID); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(shim, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("the shim still exists: %v", err)
	}
}

func TestFullDiskDoesNotBlockPipedOutput(t *testing.T) {
	b := newBench(t)
	isolatetest.SmallDisk(t, b.sandbox, "size=1m")
	spec := b.pid1Shell(`head -c 2000000 /dev/zero >fill; head -c 2000000 /dev/zero && rm fill && echo end`)
	if exit, out := b.run(spec); exit.Code != 0 || !strings.HasSuffix(out, "end\n") {
		t.Errorf("got %+v and %d bytes, want the output to resume", exit, len(out))
	}
	if log, err := os.ReadFile(filepath.Join(b.cfg.Dir, ".shims.log")); !strings.Contains(string(log), "failed to save") {
		t.Errorf("the loss is not logged: %q, %v", log, err)
	}
}

func TestHighLimitsRaiseOnlyTheDefaultFileLimit(t *testing.T) {
	var own syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &own); err != nil {
		t.Fatal(err)
	}
	setSoftLimit := func(n uint64) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: n, Max: own.Max}); err != nil {
			t.Fatal(err)
		}
	}
	setSoftLimit(1024)
	defer setSoftLimit(own.Cur)
	b := newBench(t)
	high, explicit := b.shell("ulimit -n"), b.shell("ulimit -n")
	high.HighLimits, explicit.HighLimits = true, true
	explicit.Container = limit(mesos.RLimitInfo_RLimit_RLMT_NOFILE, 100, 200)
	b.expectOutput(b.shell("ulimit -n"), "1024\n")
	b.expectOutput(high, fmt.Sprintln(min(own.Max, 1<<20)))
	b.expectOutput(explicit, "100\n")
}
