package runc_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/runc/seccomp"
	"muster/isolate/runc/state"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// hostile returns a Spec that runs line as user. The look binary is in its sandbox and available as $look.
func (b *bench) hostile(user, line string) isolate.Spec {
	b.t.Helper()
	spec := b.shell("look=/mnt/mesos/sandbox/look; " + line)
	spec.User = user
	if err := os.WriteFile(filepath.Join(spec.Sandbox, "look"), isolatetest.BuildLook(b.t), 0o755); err != nil {
		b.t.Fatal(err)
	}
	return spec
}

// outcomes parses lines of the form "attempt: outcome".
func outcomes(text string) map[string]string {
	all := make(map[string]string)
	for line := range strings.Lines(text) {
		if name, how, ok := strings.Cut(strings.TrimSpace(line), ": "); ok {
			all[name] = how
		}
	}
	return all
}

var users = []string{"root", "nobody"}

// Forbidden operations must fail with the expected errno, because a failure for another reason would prove nothing.
func TestForbiddenOperationsAreDenied(t *testing.T) {
	isolatetest.SkipUnless(t, seccomp.Available, "an architecture with seccomp filters")
	b := newBench(t)
	refused := []string{"EPERM", "EACCES", "EROFS", "ENOSYS"}
	absent := []string{ // these operations may also fail because the file does not exist
		"open /dev/mem", "open /dev/kmsg", "open /dev/port", "open /dev/fuse", "write uevent_helper", "write modprobe", "write sysrq", "make a cgroup",
	}
	for _, user := range users {
		_, out := b.run(b.hostile(user, "$look attempt"))
		got := outcomes(out)
		if len(got) < 55 {
			t.Fatalf("user %s: only %d operations were attempted, want at least 55:\n%s", user, len(got), out)
		}
		for name, how := range got {
			switch {
			case slices.Contains(refused, how):
			case how == "ENOENT" && slices.Contains(absent, name):
			default:
				t.Errorf("as %s, %s: %s", user, name, how)
			}
		}
	}
}

// Without seccomp, some of the forbidden operations succeed. This shows that the test binary really attempts them.
func TestSeccompOnlyOperationsSucceedWhenUnconfined(t *testing.T) {
	b := newBench(t)
	b.cfg.Rights.Unconfined = true
	b.Driver = b.open()
	spec := b.hostile("root", "$look attempt; unshare -U true && echo 'user namespace: done'")
	spec.Container = containerWith(&mesos.LinuxInfo{Seccomp: &mesos.SeccompInfo{Unconfined: proto.Bool(true)}})
	_, out := b.run(spec)
	got := outcomes(out)
	for name, want := range map[string]string{
		// Only seccomp blocks these operations.
		"keyctl": "done", "disable randomising": "done", "user namespace": "done",
		// These operations are blocked even without seccomp.
		"unshare mounts": "EPERM", "mount": "EPERM", "set the clock": "EPERM", "sniff": "EPERM", "write core_pattern": "EROFS",
	} {
		if got[name] != want {
			t.Errorf("result of %s without seccomp = %s, want %s", name, got[name], want)
		}
	}
}

// A task cannot access the host's processes, or the first process of its own container.
func TestOtherProcessesAreInaccessible(t *testing.T) {
	b := newBench(t)
	neighbour := b.shell("exec sleep 1000")
	status, err := b.Start(t.Context(), neighbour)
	if err != nil {
		t.Fatal(err)
	}
	for _, user := range users {
		for _, pid := range []int{os.Getpid(), status.PID} {
			_, out := b.run(b.hostile(user, "$look against "+strconv.Itoa(pid)))
			got := outcomes(out)
			if len(got) != 12 {
				t.Fatalf("%s", out)
			}
			for name, how := range got {
				if how != "ESRCH" && how != "ENOENT" {
					t.Errorf("user %s can see host process %d with %s: %s", user, pid, name, how)
				}
			}
		}
		_, out := b.run(b.hostile(user, "$look against 1; grep -E '^(Seccomp|NoNewPrivs):' /proc/1/status"))
		// The task may be able to list these open files. That is harmless, because none of them is a host file.
		own := []string{"signal", "its limits", "its files"}
		for name, how := range outcomes(out) {
			if how == "done" && !slices.Contains(own, name) {
				t.Errorf("user %s can access the container's init process with %s: %s", user, name, how)
			}
		}
		if !strings.Contains(out, "NoNewPrivs:\t1\nSeccomp:\t2\n") {
			t.Errorf("user %s: the container's init process is not confined:\n%s", user, out)
		}
	}
	if syscall.Kill(status.PID, 0) != nil {
		t.Fatal("expected the neighbouring container to keep running, but it exited")
	}
}

// Other containers can still start while a fork bomb is running at its process limit.
func TestForkBombStopsAtPIDsLimit(t *testing.T) {
	b := newBench(t)
	b.cfg.Pids = 50
	b.Driver = b.open()
	for _, user := range users {
		// A shell exits when it cannot fork, but its children keep running.
		spec := b.shell("(while :; do sleep 1000 & done) 2>/dev/null; echo full; while :; do :; done")
		spec.User = user
		if _, err := b.Start(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the fork bomb to reach its limit", func() bool { return b.output(spec) == "full\n" })
		if in, err := state.Processes("/" + b.cfg.Cgroup + "/" + string(spec.ID)); err != nil || len(in) < 45 || len(in) > 50 {
			t.Errorf("user %s: got %d processes, want 45 to 50 (%v)", user, len(in), err)
		}
		if exit, out := b.run(b.shell("true | cat; echo well")); exit.Code != 0 || out != "well\n" {
			t.Errorf("a container failed during the fork bomb: %+v, %q", exit, out)
		}
		if err := b.Destroy(t.Context(), spec.ID); err != nil {
			t.Errorf("as %s: %v", user, err)
		}
	}
}

func TestAllKindsOfMemoryCountTowardsLimit(t *testing.T) {
	b := newBench(t)
	b.cfg.Rights.Shm = 1 << 30 // large, so that the memory limit is reached first
	b.Driver = b.open()
	for name, c := range map[string]struct {
		line string
		oom  bool
	}{
		"anonymous":       {"tail /dev/zero", true},
		"/dev/shm":        {"dd if=/dev/zero of=/dev/shm/x bs=1M count=200", true},
		"page cache":      {"dd if=/dev/zero of=big bs=1M count=150 && cat big > /dev/null && rm big", false},
		"/tmp is on disk": {"dd if=/dev/zero of=/tmp/x bs=1M count=100", false},
	} {
		exit, _ := b.run(b.shell(c.line + " 2> /dev/null"))
		if exit.OOM != c.oom || exit.PeakMem > 65<<20 {
			t.Errorf("%s: %+v", name, exit)
		}
	}
}

func TestTmpfsSizesAreLimited(t *testing.T) {
	b := newBench(t)
	b.cfg.Rights.Shm = 1 << 20
	b.Driver = b.open()
	out := b.lines("head -c 4M /dev/zero > /dev/shm/x 2> /dev/null || stat -c %s /dev/shm/x; head -c 1M /dev/zero > /dev/x 2>&1 || true; stat -c %s /dev/x 2> /dev/null || echo none")
	if size, err := strconv.Atoi(out[0]); err != nil || size > 1<<20 {
		t.Errorf("/dev/shm accepted too much data: %q", out)
	}
	if size, err := strconv.Atoi(out[len(out)-1]); err == nil && size > 64<<10 {
		t.Errorf("/dev accepted %d bytes, want at most 64 KiB", size)
	}
}

// The host's setuid binaries grant no privileges.
func TestHostSetuidBinariesGrantNoPrivileges(t *testing.T) {
	b := newBench(t)
	dir, err := os.MkdirTemp("/var", "muster-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, "grep")
	body, err := os.ReadFile("/bin/grep")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(program, body, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, program} {
		if err := os.Chmod(path, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(program, 0o755|os.ModeSetuid); err != nil {
		t.Fatal(err)
	}
	outside := exec.Command(program, "^Uid:", "/proc/self/status")
	outside.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	if out, err := outside.CombinedOutput(); err != nil || strings.Fields(string(out))[2] != "0" {
		t.Fatalf("test setup failed: the setuid binary does not gain root outside a container: %s, %v", out, err)
	}
	spec := b.shell(program + " ^Uid: /proc/self/status")
	spec.User = "nobody"
	if _, out := b.run(spec); out != "Uid:\t65534\t65534\t65534\t65534\n" {
		t.Fatalf("unexpected user IDs: %q", out)
	}
}

// Files that exist in the sandbox before the container starts, for example from a fetched archive, must not be able to
// redirect the output to host files or block the start.
func TestOutputGoesOnlyToRegularSandboxFiles(t *testing.T) {
	b := newBench(t)
	for name, plant := range map[string]func(path, victim string) error{
		"a link":             func(path, victim string) error { return os.Symlink(victim, path) },
		"a dangling symlink": func(path, victim string) error { return os.Symlink(victim+"-new", path) },
		"a pipe":             func(path, _ string) error { return syscall.Mkfifo(path, 0o644) },
	} {
		spec := b.shell("echo evil")
		victim := filepath.Join(t.TempDir(), "victim")
		if err := os.WriteFile(victim, []byte("good"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := plant(filepath.Join(spec.Sandbox, "stdout"), victim); err != nil {
			t.Fatal(err)
		}
		b.expectRejected(spec, "output")
		if body, err := os.ReadFile(victim); err != nil || string(body) != "good" {
			t.Errorf("%s: the host's file was changed to %q, %v", name, body, err)
		}
		if _, err := os.Lstat(victim + "-new"); err == nil {
			t.Errorf("%s: a file was created on the host", name)
		}
	}
}

// A nested container's sandbox lies inside its parent's sandbox, so a task can replace it with a symlink.
func TestNestedSandboxCannotBeASymlink(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	if _, err := b.Start(t.Context(), parent); err != nil {
		t.Fatal(err)
	}
	victim := t.TempDir()
	for _, link := range []string{"containers", "containers/child"} {
		spec := b.shell("echo evil > file")
		spec.Parent, spec.ParentSandbox, spec.TopLevelSandbox = parent.ID, parent.Sandbox, parent.Sandbox
		spec.Sandbox = filepath.Join(parent.Sandbox, "containers", "child")
		spec.User = "nobody"
		path := filepath.Join(parent.Sandbox, link)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(filepath.Join(victim, "child"), 0o755); err != nil && !os.IsExist(err) {
			t.Fatal(err)
		}
		if err := os.Symlink(filepath.Join(victim, strings.TrimPrefix(link, "containers")), path); err != nil {
			t.Fatal(err)
		}
		if _, err := b.Start(t.Context(), spec); err == nil {
			t.Errorf("a symlink was accepted as %s", link)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{victim, filepath.Join(victim, "child")} {
			var s syscall.Stat_t
			if err := syscall.Stat(dir, &s); err != nil || s.Uid != 0 {
				t.Errorf("symlink %s: the owner of host directory %s changed to UID %d, want 0 (error: %v)",
					link, dir, s.Uid, err)
			}
		}
		for _, name := range []string{"child/file", "child/stdout", "stdout", "file"} {
			if _, err := os.Lstat(filepath.Join(victim, name)); err == nil {
				t.Errorf("symlink %s: file %s was written on the host, outside the sandbox", link, name)
			}
		}
	}
}

// Files with the node's secrets may be in the same directory as files that tasks can see.
func TestHiddenFilesAreEmptyAndTheirNeighboursAreNot(t *testing.T) {
	b := newBench(t)
	dir, err := os.MkdirTemp("/var", "muster-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"secrets", "other"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("text of "+name+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	b.cfg.Hidden = []string{filepath.Join(dir, "secrets"), filepath.Join(dir, "none")}
	b.Driver = b.open()
	spec := b.shell("cat " + dir + "/* /mnt/volume/*; (echo x >> " + dir + "/secrets) 2>/dev/null || echo kept; ls " + dir)
	spec.Volumes = []isolate.Volume{{Source: dir, Within: "/var", Target: "/mnt/volume"}}
	if _, out := b.run(spec); out != "text of other\ntext of other\nkept\nother\nsecrets\n" {
		t.Errorf("the container sees unexpected files: %q", out)
	}
	direct := b.shell("cat /mnt/volume")
	direct.Volumes = []isolate.Volume{{Source: filepath.Join(dir, "secrets"), Within: "/var", Target: "/mnt/volume"}}
	b.expectRejected(direct, "hidden from containers")
}

// No volume is mounted through a symlink that a task has created, at any depth of the path. This holds both when
// volumes are checked and when the container starts.
func TestNothingIsMountedThroughALinkInAnOuterSandbox(t *testing.T) {
	b := newBench(t)
	outer, mid := b.shell("exec sleep 1000"), b.shell("exec sleep 1000")
	mid.Parent, mid.ParentSandbox, mid.TopLevelSandbox = outer.ID, outer.Sandbox, outer.Sandbox
	mid.Sandbox = filepath.Join(outer.Sandbox, "containers", "mid")
	victim := t.TempDir()
	for _, dir := range []string{mid.Sandbox, filepath.Join(victim, "containers", "leaf"), filepath.Join(victim, "etc")} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, spec := range []isolate.Spec{outer, mid} {
		if _, err := b.Start(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Rename(mid.Sandbox, mid.Sandbox+"-moved"); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(victim, mid.Sandbox); err != nil {
		t.Fatal(err)
	}
	leaf := func() isolate.Spec {
		spec := b.shell("touch /mnt/etc/evil evil")
		spec.Parent, spec.ParentSandbox, spec.TopLevelSandbox = mid.ID, mid.Sandbox, outer.Sandbox
		return spec
	}
	through := leaf() // a valid sandbox, with a volume that goes through the symlink
	through.Sandbox = filepath.Join(outer.Sandbox, "good")
	if err := os.Mkdir(through.Sandbox, 0o755); err != nil {
		t.Fatal(err)
	}
	through.Volumes = []isolate.Volume{{Source: filepath.Join(mid.Sandbox, "etc"), Within: mid.Sandbox, Target: "/mnt/etc"}}
	b.expectRejected(through, "too many levels of symbolic links")
	behind := leaf()
	behind.Sandbox = filepath.Join(mid.Sandbox, "containers", "leaf")
	if _, err := b.Start(t.Context(), behind); err == nil {
		t.Error("a sandbox path with a symlink was accepted")
	}
	if err := filepath.WalkDir(victim, func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			t.Errorf("file %s was created on the host, outside the sandbox", path)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
}

// With NET_RAW, a container in the host's network could sniff all traffic. The capability is therefore allowed only for
// a container with its own network.
func TestRawSocketsAreOnlyForOwnNetworks(t *testing.T) {
	b := newBench(t)
	raw := caps(mesos.CapabilityInfo_NET_RAW)
	b.expectRejected(b.with(&mesos.LinuxInfo{EffectiveCapabilities: raw}, ""), "NET_RAW are not allowed on this node with host networking")
	b.expectRejected(b.with(&mesos.LinuxInfo{BoundingCapabilities: raw}, ""), "NET_RAW are not allowed on this node with host networking")
	own := b.shell("")
	own.Network, own.Command.Value = b.network(), proto.String(showCaps+"; sleep 1000")
	if _, err := b.Start(t.Context(), own); err != nil {
		t.Fatal(err)
	}
	nested := b.shell(showCaps)
	nested.Parent = own.ID
	if _, out := b.run(nested); !strings.HasPrefix(out, "00000000a00425fb ") {
		t.Errorf("wrong capabilities when nested in a container with its own network: %s", out)
	}
	if out := b.output(own); !strings.HasPrefix(out, "00000000a00425fb ") {
		t.Errorf("wrong capabilities in a container network: %s", out)
	}
	b.cfg.Rights.Bounding = caps(mesos.CapabilityInfo_NET_RAW)
	b.Driver = b.open()
	if _, out := b.run(b.with(&mesos.LinuxInfo{EffectiveCapabilities: raw}, showCaps)); !strings.HasPrefix(out, "0000000000002000 ") {
		t.Errorf("wrong capabilities when the settings allow them: %s", out)
	}
}

// The process limit for all containers together leaves some PIDs for the host. Otherwise many fork bombs, each within
// its container's limit, could use up all PIDs.
func TestSharedCgroupReservesPIDsForHost(t *testing.T) {
	b := newBench(t)
	most, err := os.ReadFile("/proc/sys/kernel/pid_max")
	if err != nil {
		t.Fatal(err)
	}
	all, err := strconv.Atoi(strings.TrimSpace(string(most)))
	if err != nil {
		t.Fatal(err)
	}
	for _, root := range []string{"/sys/fs/cgroup/pids/", "/sys/fs/cgroup/"} {
		if text, err := os.ReadFile(root + b.cfg.Cgroup + "/pids.max"); err == nil {
			if n, err := strconv.Atoi(strings.TrimSpace(string(text))); err != nil || n > all*3/4 {
				t.Errorf("the combined process limit of all containers is %s, want at most 3/4 of %d (error: %v)",
					text, all, err)
			}
			return
		}
	}
	t.Error("expected a combined process limit for all containers, but found none")
}

// Tasks do not inherit the daemon's OOM protection, and revocable tasks are killed first.
func TestTasksDoNotInheritOOMProtection(t *testing.T) {
	b := newBench(t)
	own := oomScore(t, "self")
	if own < 500 { // any process can raise the score, but lowering it needs a privilege
		if err := os.WriteFile("/proc/self/oom_score_adj", []byte("-900"), 0); err == nil {
			defer os.WriteFile("/proc/self/oom_score_adj", []byte(strconv.Itoa(own)), 0)
		}
	}
	memory, err := resource.Parse("cpus:0.5;mem{REV}:64")
	if err != nil {
		t.Fatal(err)
	}
	for _, revocable := range []string{"", "cpus", "mem", "overcommitted"} {
		spec := b.shell("cat /proc/self/oom_score_adj /proc/1/oom_score_adj; exec sleep 1000")
		spec.Revocable = revocable == "cpus"
		spec.Overcommitted = revocable == "overcommitted"
		if revocable == "mem" {
			spec.Resources = memory
		}
		status, err := b.Start(t.Context(), spec)
		if err != nil {
			t.Fatal(err)
		}
		want := max(own, 0)
		if spec.Overcommitted {
			want = max(own, 500)
		} else if revocable != "" {
			want = 1000
		}
		if got := oomScore(t, strconv.Itoa(status.PID)); got != want {
			t.Errorf("revocable %q: %d, want %d", revocable, got, want)
		}
		debug := b.shell("cat /proc/self/oom_score_adj")
		debug.Parent, debug.Debug = spec.ID, true
		if _, out := b.run(debug); out != fmt.Sprintln(want) {
			t.Errorf("debug container (revocable: %q) printed %q, want %d", revocable, out, want)
		}
	}
}

func oomScore(t *testing.T, process string) int {
	t.Helper()
	text, err := os.ReadFile("/proc/" + process + "/oom_score_adj")
	if err != nil {
		t.Fatal(err)
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestTaskWithoutMemoryGetsMinimumLimit(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exec tail /dev/zero")
	spec.Resources = resource.Set{}
	if exit, _ := b.run(spec); !exit.OOM || exit.PeakMem > 33<<20 {
		t.Errorf("%+v", exit)
	}
}

// Floods of signals and open files affect only the container that causes them.
func TestSignalAndFileFloodsStayInContainer(t *testing.T) {
	b := newBench(t)
	for _, user := range users {
		spec := b.hostile(user, `
			i=0; while [ $i -lt 2000 ]; do i=$((i+1)); kill -USR1 1 2>/dev/null; kill -0 -1; done
			(i=3; while eval "exec $i</dev/null"; do i=$((i+1)); [ $i -gt 3000 ] && break; done) 2>/dev/null
			head -c 50M /dev/zero
			exit 0`)
		spec.Command.Value = proto.String("trap '' USR1; " + spec.Command.GetValue())
		if _, err := b.Start(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		if exit, out := b.run(b.shell("echo well")); exit.Code != 0 || out != "well\n" {
			t.Errorf("a container failed during the signal storm: %+v, %q", exit, out)
		}
		if exit := b.wait(spec); exit.Lost || exit.OOM || exit.Code != 0 {
			t.Errorf("the container that sent signals as user %s exited with %+v, want code 0", user, exit)
		}
	}
}
