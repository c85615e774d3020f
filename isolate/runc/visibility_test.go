package runc_test

import (
	"math"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/runc/seccomp"
	"muster/isolate/runc/state"
	"muster/offers/resource"
)

// lines runs a shell command and returns the lines of its output.
func (b *bench) lines(line string) []string {
	b.t.Helper()
	_, out := b.run(b.shell(line))
	return strings.Split(strings.TrimSuffix(out, "\n"), "\n")
}

func TestHostIsReadOnly(t *testing.T) {
	b := newBench(t)
	for _, dir := range []string{"/", "/usr", "/etc", "/var", "/root", "/mnt", "/run", "/proc/sys/kernel", "/sys"} {
		if out := b.lines("touch " + dir + "/x 2>/dev/null && echo written || echo refused"); out[0] != "refused" {
			t.Errorf("%s: %v", dir, out)
		}
	}
	out := b.lines("cat /etc/hostname; ls /proc/1/exe > /dev/null && echo own processes; ls -d /bin/sh")
	host, err := os.ReadFile("/etc/hostname")
	isolatetest.SkipUnless(t, err == nil, "a readable /etc/hostname")
	if out[0] != strings.TrimSpace(string(host)) || len(out) < 2 {
		t.Fatalf("the host's files are not visible: %q", out)
	}
}

func TestTmpIsPrivateAndSandboxShared(t *testing.T) {
	b := newBench(t)
	marker := filepath.Join(os.TempDir(), "muster-host-marker")
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	defer os.Remove(marker)
	spec := b.shell("ls -A /tmp; pwd; echo x > /tmp/file; echo y > result; cat /tmp/file; stat -c %a /tmp")
	_, out := b.run(spec)
	if out != "/mnt/mesos/sandbox\nx\n1777\n" {
		t.Fatalf("output %q", out)
	}
	if body, err := os.ReadFile(filepath.Join(spec.Sandbox, "result")); err != nil || string(body) != "y\n" {
		t.Fatalf("sandbox: %q, %v", body, err)
	}
	if out := b.lines("ls -A /tmp | wc -l"); out[0] != "0" {
		t.Fatalf("a new container's /tmp contains %s files, want 0", out)
	}
}

func TestDataDirectoryIsHidden(t *testing.T) {
	for _, above := range []string{"/var", "/tmp"} { // containers see the host's /var, but have their own /tmp
		t.Run(above, func(t *testing.T) { testDataDirectoryIsHidden(t, above) })
	}
}

func testDataDirectoryIsHidden(t *testing.T, above string) {
	b := newBench(t)
	secret, err := os.MkdirTemp(above, "muster-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(secret)
	if err := os.WriteFile(filepath.Join(secret, "key"), []byte("secret"), 0o644); err != nil {
		t.Fatal(err)
	}
	b.cfg.Hidden = []string{secret}
	b.Driver = b.open()
	if out := b.lines("ls -A " + secret + " 2>/dev/null; cat " + secret + "/key 2>/dev/null; echo end"); len(out) != 1 || out[0] != "end" {
		t.Fatalf("seen: %q", out)
	}
	// The only visible part of a hidden directory is the container's own sandbox, which also appears at its host path.
	spec := b.shell("")
	spec.Sandbox = filepath.Join(secret, "sandboxes", "one")
	if err := os.MkdirAll(filepath.Join(secret, "sandboxes", "other"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(spec.Sandbox, 0o755); err != nil {
		t.Fatal(err)
	}
	spec.Command.Value = proto.String("cd " + spec.Sandbox + " && echo x > file && ls .. ../.. && cat " + isolate.SandboxPath + "/file; touch ../y")
	if _, out := b.run(spec); out != "..:\none\n\n../..:\nsandboxes\nx\n" {
		t.Fatalf("seen: %q", out)
	}
	if _, err := os.Stat(filepath.Join(secret, "sandboxes", "y")); err == nil {
		t.Fatal("a container wrote outside its sandbox")
	}
}

// The CPU set also applies to nested containers.
func TestContainersRunOnlyOnConfiguredCPUs(t *testing.T) {
	b := newBench(t)
	b.cfg.CPUs, b.cfg.Mems = []int{0}, []int{0}
	b.Driver = b.open()
	const ask = "grep -hE '^(Cpus|Mems)_allowed_list' /proc/self/status | tr -s '\\n\\t' ' '"
	parent := b.shell(ask + "; exec sleep 1000")
	b.start(parent)
	for _, spec := range []isolate.Spec{b.shell(ask), b.in(parent, ask), b.debug(parent, ask)} {
		if exit, got := b.run(spec); exit.Code != 0 || got != "Cpus_allowed_list: 0 Mems_allowed_list: 0 " {
			t.Errorf("%v: unexpected CPU set %q", exit, got)
		}
	}
}

// storesValue reports whether the kernel stores a value that is written to a cgroup file, rather than ignoring it.
func storesValue(t *testing.T, file, value string) bool {
	t.Helper()
	before, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(value), 0); err != nil {
		t.Fatal(err)
	}
	after, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, before, 0); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(after)) == value
}

func TestLimitsAreInTheCgroup(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exec sleep 1000")
	set, err := resource.Parse("cpus:0.5;mem:100")
	if err != nil {
		t.Fatal(err)
	}
	spec.Resources = set
	spec.Limits = map[string]float64{"cpus": 1.5, "mem": 200}
	check := func(spec isolate.Spec, v1, v2 map[string]string) {
		t.Helper()
		status, err := b.Start(t.Context(), spec)
		if err != nil {
			t.Fatal(err)
		}
		for file, want := range pick(state.IsCgroupV2(), v2, v1) {
			dir, name := status.Cgroups[""], file
			if !state.IsCgroupV2() {
				controller, rest, _ := strings.Cut(file, "/")
				dir, name = status.Cgroups[controller], rest
			}
			got, err := os.ReadFile(filepath.Join(dir, name))
			if name == "memory.soft_limit_in_bytes" && !storesValue(t, filepath.Join(dir, name), want) {
				continue // Linux 7 ignores the value
			}
			if err != nil || strings.TrimSpace(string(got)) != want {
				t.Errorf("%s: %q, %v, want %q", file, got, err, want)
			}
		}
	}
	check(spec, map[string]string{
		"cpu/cpu.shares": "512", "cpu/cpu.cfs_quota_us": "150000", "cpu/cpu.cfs_period_us": "100000",
		"memory/memory.limit_in_bytes": "209715200", "memory/memory.soft_limit_in_bytes": "104857600",
		"pids/pids.max": "4096",
	}, map[string]string{
		"cpu.max": "150000 100000", "memory.max": "209715200", "memory.low": "104857600", "pids.max": "4096",
	})
	huge := b.shell("exec sleep 1000") // a huge limit is commonly used to mean unlimited
	huge.Limits = map[string]float64{"cpus": 1e15, "mem": 1e15}
	check(huge, map[string]string{"cpu/cpu.cfs_quota_us": "-1", "memory/memory.limit_in_bytes": "9223372036854771712"},
		map[string]string{"cpu.max": "max 100000", "memory.max": "max"})
	b.cfg.CapCPU = true // the setting cgroups_enable_cfs
	b.Driver = b.open()
	capped, free := b.shell("exec sleep 1000"), b.shell("exec sleep 1000")
	capped.Resources, free.Resources, free.Limits = set, set, map[string]float64{"cpus": math.Inf(1)}
	check(capped, map[string]string{"cpu/cpu.cfs_quota_us": "50000"}, map[string]string{"cpu.max": "50000 100000"})
	check(free, map[string]string{"cpu/cpu.cfs_quota_us": "-1"}, map[string]string{"cpu.max": "max 100000"})
	revocable := b.shell("exec sleep 1000")
	revocable.Revocable = true
	check(revocable, map[string]string{"cpu/cpu.idle": "1", "memory/memory.limit_in_bytes": "67108864"},
		map[string]string{"cpu.idle": "1", "memory.max": "67108864"})
}

// The parent cgroup of all containers has a CPU weight that matches the machine's CPU count. This holds at startup,
// after a restart, and after another daemon has removed the cgroup.
func TestSharedCgroupHasWeightOfAllCPUs(t *testing.T) {
	b := newBench(t)
	dir, file, want := "/sys/fs/cgroup/cpu/"+b.cfg.Cgroup, "cpu.shares", 1024*runtime.NumCPU()
	if state.IsCgroupV2() {
		dir, file, want = "/sys/fs/cgroup/"+b.cfg.Cgroup, "cpu.weight", 100*runtime.NumCPU()
	}
	weigh := func(when string, want int) {
		t.Helper()
		got, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil || strings.TrimSpace(string(got)) != strconv.Itoa(want) {
			t.Errorf("%s, %s: %q, %v, want %d", when, file, got, err, want)
		}
	}
	weigh("at first", want)
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Start(t.Context(), b.shell("exec sleep 1000")); err != nil {
		t.Fatal(err)
	}
	weigh("made again", want)
	if err := os.WriteFile(filepath.Join(dir, file), []byte("150"), 0); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Start(t.Context(), b.shell("exec sleep 1000")); err != nil {
		t.Fatal(err)
	}
	weigh("changed externally", 150)
	b.open()
	weigh("after a restart", want)

	runtime.LockOSThread() // child processes inherit this thread's affinity
	defer runtime.UnlockOSThread()
	var one, all unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		t.Fatal(err)
	}
	for cpu := 0; one.Count() == 0; cpu++ {
		if all.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		t.Fatal(err)
	}
	b.daemon(b.shell("exec sleep 1000"), 0)
	if err := unix.SchedSetaffinity(0, &all); err != nil {
		t.Fatal(err)
	}
	weigh("with a daemon that is bound to one CPU", want)
}

func TestSmallestTaskStarts(t *testing.T) {
	b := newBench(t)
	spec := b.shell("echo ran")
	set, err := resource.Parse("cpus:0.01;mem:1")
	if err != nil {
		t.Fatal(err)
	}
	spec.Resources = set
	if exit, out := b.run(spec); out != "ran\n" || exit.OOM {
		t.Fatalf("unexpected exit %+v or output %q", exit, out)
	}
	spec = b.shell("echo ran")
	spec.Resources = resource.Set{}
	if exit, out := b.run(spec); out != "ran\n" {
		t.Fatalf("a container without resources exited with %+v and output %q, want \"ran\"", exit, out)
	}
}

func pick[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

func TestNamespacesAndPrivileges(t *testing.T) {
	b := newBench(t)
	out := strings.Join(b.lines(`
		grep -E '^(NoNewPrivs|Seccomp|CapEff|CapBnd):' /proc/self/status | tr -d '\t '
		cut -d: -f3 /proc/self/cgroup | sort -u
		ls -A /dev | tr '\n' ' '; echo
		ls /proc | grep -c '^[0-9]'`), "\n")
	mode := "Seccomp:0"
	if seccomp.Available {
		mode = "Seccomp:2"
	}
	// The capabilities are Docker's without CAP_MKNOD and, in the host's network, CAP_NET_RAW.
	for _, want := range []string{"NoNewPrivs:1\n", mode, "CapEff:00000000a00405fb\n", "CapBnd:00000000a00405fb\n", "\n/\n", "null", "zero", "urandom"} {
		if !strings.Contains(out+"\n", want) {
			t.Errorf("expected %q in the output:\n%s", want, out)
		}
	}
	for _, gone := range []string{"sda", "vda", "kmsg", "mem"} {
		if strings.Contains(out, gone) {
			t.Errorf("device %s should not exist:\n%s", gone, out)
		}
	}
}

// The shim and the container's setup process turn off huge pages and precise timers for themselves. The task's command
// must not inherit those settings.
func TestCommandHasHugePagesAndExactTimers(t *testing.T) {
	b := newBench(t)
	const line = "cat /proc/self/timerslack_ns; grep THP_enabled /proc/self/status | tr -d '\t '"
	const want = "50000\nTHP_enabled:1\n"
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	for name, spec := range map[string]isolate.Spec{"task": b.shell(line), "debug": b.debug(parent, line)} {
		if _, out := b.run(spec); out != want {
			t.Errorf("%s: %q, want %q", name, out, want)
		}
	}
}

func TestPrivilegedCommandsFail(t *testing.T) {
	b := newBench(t)
	for _, line := range []string{
		"unshare -U true", "unshare -m true", "mount -t tmpfs x /tmp", "umount /proc", "mknod /tmp/sda b 8 0",
		"test -n \"$(head -c 1 /proc/kcore)\"", "hostname other", "chroot / mount -t proc proc /tmp", "dmesg",
	} {
		if exit, out := b.run(b.shell(line + " >/dev/null 2>&1")); exit.Code == 0 {
			t.Errorf("%q succeeded: %s", line, out)
		}
	}
	if out := b.lines("cd /proc/$$/fd; for f in 3 4 5 6 7 8 9; do readlink $f; done"); out[0] != "" {
		t.Errorf("the command inherited unexpected file descriptors: %q", out)
	}
}

func TestHostnameCanBeSet(t *testing.T) {
	b := newBench(t)
	spec := b.shell("uname -n")
	spec.Hostname = "web-1"
	if _, out := b.run(spec); out != "web-1\n" {
		t.Fatalf("hostname %q", out)
	}
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	if out := b.lines("uname -n"); out[0] != name {
		t.Fatalf("hostname = %q, want the host's %q", out, name)
	}
	spec.ID, spec.Hostname = "long", strings.Repeat("x", 65)
	b.expectRejected(spec, "hostname is 65 characters")
}

func TestSystemdResolvedSocketsAreHidden(t *testing.T) {
	b := newBench(t)
	const dir = "/run/systemd/resolve"
	if _, err := os.Stat(dir); err != nil { // this machine has no systemd-resolved
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		defer os.Remove(filepath.Dir(dir)) // fails harmlessly if the directory is not empty
		defer os.Remove(dir)
		l, err := net.Listen("unix", dir+"/io.systemd.Resolve.Monitor")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
	}
	if _, out := b.run(b.shell("for f in " + dir + "/*; do test -S $f && echo $f; done; echo $f")); strings.Count(out, "\n") != 1 || !strings.HasPrefix(out, dir) {
		t.Errorf("output %q", out)
	}
}

func TestTerminalsPerContainerAreLimited(t *testing.T) {
	b := newBench(t)
	spec := b.shell(`perl -e 'while (open($f, "+<", "/dev/ptmx")) { push @all, $f; undef $f } print scalar(@all)'`)
	if _, out := b.run(spec); out != "256" {
		t.Errorf("got %s, want 256", out)
	}
}

// Language runtimes read their limits from /sys/fs/cgroup.
func TestContainerReadsButCannotRaiseItsMemoryLimit(t *testing.T) {
	b := newBench(t)
	file := "/sys/fs/cgroup/memory/memory.limit_in_bytes"
	if state.IsCgroupV2() {
		file = "/sys/fs/cgroup/memory.max"
	}
	spec := b.shell("{ echo 419430400 > " + file + "; } 2>/dev/null || echo denied; cat " + file)
	spec.Limits = map[string]float64{"mem": 200}
	if _, out := b.run(spec); out != "denied\n209715200\n" {
		t.Errorf("output %q, want the write denied and a limit of 200 MiB", out)
	}
}
