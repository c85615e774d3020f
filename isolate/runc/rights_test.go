package runc_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/device/gpu"
	"muster/isolate/isolatetest"
	"muster/isolate/runc"
	"muster/isolate/runc/seccomp"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// containerWith returns a ContainerInfo with the given LinuxInfo.
func containerWith(l *mesos.LinuxInfo) *mesos.ContainerInfo {
	return &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), LinuxInfo: l}
}

func caps(all ...mesos.CapabilityInfo_Capability) *mesos.CapabilityInfo {
	return &mesos.CapabilityInfo{Capabilities: all}
}

// with returns a Spec that runs a shell command line with the given LinuxInfo.
func (b *bench) with(l *mesos.LinuxInfo, line string) isolate.Spec {
	spec := b.shell(line)
	spec.Container = containerWith(l)
	return spec
}

// expectRejected checks that starting spec fails with an error that contains text.
func (b *bench) expectRejected(spec isolate.Spec, text string) {
	b.t.Helper()
	_, err := b.Start(b.t.Context(), spec)
	if !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), text) {
		b.t.Errorf("start: %v, want %q", err, text)
	}
}

const showCaps = "grep -E '^Cap(Eff|Prm|Bnd|Amb):' /proc/self/status | cut -f2 | tr '\\n' ' '"

func TestContainerGetsRequestedCapabilities(t *testing.T) {
	b := newBench(t)
	b.cfg.Rights.Bounding = caps(mesos.CapabilityInfo_CHOWN, mesos.CapabilityInfo_KILL, mesos.CapabilityInfo_NET_ADMIN)
	b.Driver = b.open()
	for name, c := range map[string]struct {
		linux *mesos.LinuxInfo
		user  string
		want  string // expected effective, permitted, bounding and ambient sets
	}{
		"nothing requested: defaults within the bounding set": {nil, "", "0000000000000021 0000000000000021 0000000000000021 0000000000000000"},
		"some":   {&mesos.LinuxInfo{EffectiveCapabilities: caps(mesos.CapabilityInfo_NET_ADMIN)}, "", "0000000000001000 0000000000001000 0000000000001000 0000000000000000"},
		"none":   {&mesos.LinuxInfo{EffectiveCapabilities: caps()}, "", "0000000000000000 0000000000000000 0000000000000000 0000000000000000"},
		"bounds": {&mesos.LinuxInfo{BoundingCapabilities: caps(mesos.CapabilityInfo_KILL)}, "", "0000000000000020 0000000000000020 0000000000000020 0000000000000000"},
		"fewer than the bounding set": {&mesos.LinuxInfo{BoundingCapabilities: caps(mesos.CapabilityInfo_KILL, mesos.CapabilityInfo_CHOWN), EffectiveCapabilities: caps(mesos.CapabilityInfo_KILL)}, "",
			"0000000000000020 0000000000000020 0000000000000021 0000000000000000"},
		"the deprecated field":        {&mesos.LinuxInfo{CapabilityInfo: caps(mesos.CapabilityInfo_CHOWN)}, "", "0000000000000001 0000000000000001 0000000000000001 0000000000000000"},
		"another user's":              {&mesos.LinuxInfo{EffectiveCapabilities: caps(mesos.CapabilityInfo_NET_ADMIN)}, "nobody", "0000000000001000 0000000000001000 0000000000001000 0000000000001000"},
		"nothing requested, not root": {nil, "nobody", "0000000000000000 0000000000000000 0000000000000021 0000000000000000"},
	} {
		t.Run(name, func(t *testing.T) {
			spec := b.with(c.linux, showCaps)
			spec.User = c.user
			// /proc lists the permitted capability set before the effective set.
			f := strings.Fields(c.want)
			if _, out := b.run(spec); strings.TrimSpace(out) != strings.Join([]string{f[1], f[0], f[2], f[3]}, " ") {
				t.Errorf("capabilities %s, want %s", out, c.want)
			}
		})
	}
	b.expectRejected(b.with(&mesos.LinuxInfo{EffectiveCapabilities: caps(mesos.CapabilityInfo_SYS_ADMIN)}, ""), "linux_info.effective_capabilities: SYS_ADMIN are not allowed on this node")
	docker := b.shell("")
	docker.Capabilities.Add = caps(mesos.CapabilityInfo_SYS_ADMIN).Capabilities
	b.expectRejected(docker, "docker.parameters: cap-add: SYS_ADMIN are not allowed on this node")
	b.expectRejected(b.with(&mesos.LinuxInfo{BoundingCapabilities: caps(mesos.CapabilityInfo_SYS_ADMIN)}, ""), "linux_info.bounding_capabilities: SYS_ADMIN")
	b.expectRejected(b.with(&mesos.LinuxInfo{BoundingCapabilities: caps(), EffectiveCapabilities: caps(mesos.CapabilityInfo_KILL)}, ""), "KILL are not among its bounding_capabilities")
	b.expectRejected(b.with(&mesos.LinuxInfo{CapabilityInfo: caps(), EffectiveCapabilities: caps()}, ""), "cannot both be set")
	b.expectRejected(b.with(&mesos.LinuxInfo{EffectiveCapabilities: caps(mesos.CapabilityInfo_UNKNOWN)}, ""), "capabilities[0]")
}

func TestCapabilitiesThatDaemonLacksAreRejected(t *testing.T) {
	isolatetest.NeedRoot(t)
	var data [2]unix.CapUserData
	head := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	if err := unix.Capget(&head, &data[0]); err != nil {
		t.Fatal(err)
	}
	isolatetest.SkipUnless(t, data[0].Permitted&(1<<unix.CAP_SYS_RESOURCE) == 0, "a process without CAP_SYS_RESOURCE")
	b := newBench(t)
	b.cfg.Rights.Bounding = caps(mesos.CapabilityInfo_SYS_RESOURCE)
	b.Driver = b.open()
	b.expectRejected(b.with(&mesos.LinuxInfo{EffectiveCapabilities: caps(mesos.CapabilityInfo_SYS_RESOURCE)}, ""), "cannot grant SYS_RESOURCE")
	spec := b.shell("")
	spec.Container = limit(mesos.RLimitInfo_RLimit_RLMT_NICE, 20, 40)
	b.expectRejected(spec, "rlimit_info.rlimits[0]: RLMT_NICE: hard limit exceeds the daemon's own")
}

func TestDockerInfoWithTypeMesosIsRejected(t *testing.T) {
	b := newBench(t)
	spec := b.shell("")
	spec.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: proto.String("x")}}
	b.expectRejected(spec, "container.docker requires type DOCKER")
}

func limit(kind mesos.RLimitInfo_RLimit_Type, soft, hard uint64) *mesos.ContainerInfo {
	return &mesos.ContainerInfo{RlimitInfo: &mesos.RLimitInfo{Rlimits: []*mesos.RLimitInfo_RLimit{
		{Type: kind.Enum(), Soft: proto.Uint64(soft), Hard: proto.Uint64(hard)}}}}
}

func TestAllRlimitsAreSet(t *testing.T) {
	b := newBench(t)
	spec := b.shell("cat /proc/self/limits")
	var all []*mesos.RLimitInfo_RLimit
	want := map[string]string{}
	for kind, c := range map[mesos.RLimitInfo_RLimit_Type]struct {
		title      string
		soft, hard uint64
	}{
		mesos.RLimitInfo_RLimit_RLMT_AS: {"Max address space", 500 << 20, 600 << 20}, mesos.RLimitInfo_RLimit_RLMT_CORE: {"Max core file size", 0, 1},
		mesos.RLimitInfo_RLimit_RLMT_CPU: {"Max cpu time", 100, 200}, mesos.RLimitInfo_RLimit_RLMT_DATA: {"Max data size", 50 << 20, 60 << 20},
		mesos.RLimitInfo_RLimit_RLMT_FSIZE: {"Max file size", 1 << 20, 2 << 20}, mesos.RLimitInfo_RLimit_RLMT_LOCKS: {"Max file locks", 7, 8},
		mesos.RLimitInfo_RLimit_RLMT_MEMLOCK: {"Max locked memory", 1 << 16, 1 << 17}, mesos.RLimitInfo_RLimit_RLMT_MSGQUEUE: {"Max msgqueue size", 1000, 2000},
		mesos.RLimitInfo_RLimit_RLMT_NICE: {"Max nice priority", 0, 0}, mesos.RLimitInfo_RLimit_RLMT_NOFILE: {"Max open files", 100, 200},
		mesos.RLimitInfo_RLimit_RLMT_NPROC: {"Max processes", 1000, 2000}, mesos.RLimitInfo_RLimit_RLMT_RSS: {"Max resident set", 1 << 20, 2 << 20},
		mesos.RLimitInfo_RLimit_RLMT_RTPRIO: {"Max realtime priority", 0, 0}, mesos.RLimitInfo_RLimit_RLMT_RTTIME: {"Max realtime timeout", 5, 6},
		mesos.RLimitInfo_RLimit_RLMT_SIGPENDING: {"Max pending signals", 10, 20}, mesos.RLimitInfo_RLimit_RLMT_STACK: {"Max stack size", 4 << 20, 8 << 20},
	} {
		all = append(all, &mesos.RLimitInfo_RLimit{Type: kind.Enum(), Soft: proto.Uint64(c.soft), Hard: proto.Uint64(c.hard)})
		want[c.title] = fmt.Sprint(c.soft, " ", c.hard)
	}
	spec.Container = &mesos.ContainerInfo{RlimitInfo: &mesos.RLimitInfo{Rlimits: all}}
	_, out := b.run(spec)
	for title, limits := range want {
		i := strings.Index(out, title+" ")
		if i < 0 || !strings.HasPrefix(strings.Join(strings.Fields(out[i+len(title):]), " "), limits+" ") {
			t.Errorf("expected resource limit %s to be %s in:\n%s", title, limits, out)
		}
	}
	spec = b.shell("ulimit -n")
	spec.User, spec.Container = "nobody", limit(mesos.RLimitInfo_RLimit_RLMT_NOFILE, 100, 200)
	if _, out := b.run(spec); out != "100\n" {
		t.Errorf("limit for another user = %s, want 100", out)
	}
	spec = b.shell("ulimit -Hc")
	spec.Container = &mesos.ContainerInfo{RlimitInfo: &mesos.RLimitInfo{Rlimits: []*mesos.RLimitInfo_RLimit{{Type: mesos.RLimitInfo_RLimit_RLMT_CORE.Enum()}}}}
	if _, out := b.run(spec); out != "unlimited\n" {
		t.Errorf("with neither a soft nor a hard limit: got %s, want unlimited", out)
	}
}

func TestInvalidRlimitErrorsNameTheField(t *testing.T) {
	b := newBench(t)
	one := &mesos.RLimitInfo_RLimit{Type: mesos.RLimitInfo_RLimit_RLMT_CORE.Enum()}
	for want, all := range map[string][]*mesos.RLimitInfo_RLimit{
		"rlimit_info.rlimits[1]: RLMT_CORE: is given twice":       {one, one},
		"rlimit_info.rlimits[0]: UNKNOWN: no such limit":          {{}},
		"rlimit_info.rlimits[0]: RLMT_CORE: needs both":           {{Type: one.Type, Soft: proto.Uint64(1)}},
		"rlimit_info.rlimits[0]: RLMT_CORE: soft limit 2 exceeds": {{Type: one.Type, Soft: proto.Uint64(2), Hard: proto.Uint64(1)}},
		"RLMT_RTPRIO: requires the capability SYS_NICE":           {{Type: mesos.RLimitInfo_RLimit_RLMT_RTPRIO.Enum()}},
	} {
		spec := b.shell("")
		spec.Container = &mesos.ContainerInfo{RlimitInfo: &mesos.RLimitInfo{Rlimits: all}}
		b.expectRejected(spec, want)
	}
}

func TestShmIsPrivateAndHasRequestedSize(t *testing.T) {
	b := newBench(t)
	const show = "df -k /dev/shm | tail -1 | awk '{print $2}'; readlink /proc/self/ns/ipc"
	host, err := os.Readlink("/proc/self/ns/ipc")
	if err != nil {
		t.Fatal(err)
	}
	for want, l := range map[string]*mesos.LinuxInfo{
		"65536": nil, "8192": {IpcMode: mesos.LinuxInfo_PRIVATE.Enum(), ShmSize: proto.Uint32(8)}, "9216": {ShmSize: proto.Uint32(9)},
	} {
		if _, out := b.run(b.with(l, show)); !strings.HasPrefix(out, want+"\n") || strings.Contains(out, host) {
			t.Errorf("%v: %s", l, out)
		}
	}
	share := &mesos.LinuxInfo{IpcMode: mesos.LinuxInfo_SHARE_PARENT.Enum()}
	b.expectRejected(b.with(share, ""), "linux_info.ipc_mode: sharing the agent's IPC namespace is not allowed")
	b.expectRejected(b.with(&mesos.LinuxInfo{IpcMode: share.IpcMode, ShmSize: proto.Uint32(1)}, ""), "linux_info.shm_size")
	b.expectRejected(b.with(&mesos.LinuxInfo{ShmSize: proto.Uint32(0)}, ""), "linux_info.shm_size: 0 MB")
	b.expectRejected(b.with(&mesos.LinuxInfo{IpcMode: mesos.LinuxInfo_UNKNOWN.Enum()}, ""), "linux_info.ipc_mode")

	b.cfg.Rights.ShareIPC = true
	b.Driver = b.open()
	marker, err := os.CreateTemp("/dev/shm", "muster-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.Remove(marker.Name())
	defer marker.Close()
	if _, out := b.run(b.with(share, show+"; ls "+marker.Name())); !strings.Contains(out, host+"\n"+marker.Name()) {
		t.Errorf("shared: %s", out)
	}
}

func TestHostPIDNamespaceRequiresPermission(t *testing.T) {
	b := newBench(t)
	share := &mesos.LinuxInfo{SharePidNamespace: proto.Bool(true)}
	b.expectRejected(b.with(share, ""), "linux_info.share_pid_namespace")
	b.cfg.Rights.SharePID = true
	b.Driver = b.open()
	_, out := b.run(b.with(share, fmt.Sprintf("readlink /proc/self/ns/pid; test -d /proc/%d && echo seen", os.Getpid())))
	host, err := os.Readlink("/proc/self/ns/pid")
	if err != nil || out != host+"\nseen\n" {
		t.Errorf("got %q, want the host's namespace %s (%v)", out, host, err)
	}
	// Even in the host's PID namespace, all of a container's processes exit with the container.
	spec := b.with(share, "setsid sleep 1000 & exit 4")
	if exit, _ := b.run(spec); exit.Code != 4 || exit.Message != "" {
		t.Errorf("exit %+v", exit)
	}
	if left, err := isolatetest.Processes("sleep 1000"); err == nil && len(left) > 0 {
		for _, pid := range left {
			if body, err := os.ReadFile("/proc/" + pid + "/cgroup"); err == nil && strings.Contains(string(body), b.cfg.Cgroup) {
				t.Errorf("process %s is still running", pid)
			}
		}
	}
}

func TestRequestedSeccompProfileIsApplied(t *testing.T) {
	isolatetest.SkipUnless(t, seccomp.Available, "an architecture with seccomp filters")
	b := newBench(t)
	dir := t.TempDir()
	for name, body := range map[string]string{
		"no-sync": `{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["mkdir","mkdirat"],"action":"SCMP_ACT_ERRNO","errnoRet":122}]}`,
		"broken":  `{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["sync"],"action":"SCMP_ACT_NO"}]}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(body), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	b.cfg.Rights.SeccompDir = dir
	b.Driver = b.open()
	b.expectRejected(b.with(&mesos.LinuxInfo{Seccomp: &mesos.SeccompInfo{Unconfined: proto.Bool(true)}}, ""), "allow_unconfined_seccomp")
	b.cfg.Rights.Unconfined = true
	b.Driver = b.open()
	named := func(name string) *mesos.LinuxInfo {
		return &mesos.LinuxInfo{Seccomp: &mesos.SeccompInfo{ProfileName: proto.String(name)}}
	}
	const try = "mkdir x 2>&1; grep Seccomp: /proc/self/status; unshare -U true 2>/dev/null && echo unshared"
	if _, out := b.run(b.with(named("no-sync"), try)); !strings.Contains(out, "quota") || !strings.Contains(out, "Seccomp:\t2") {
		t.Errorf("unexpected output with the profile: %s", out)
	}
	if _, out := b.run(b.with(&mesos.LinuxInfo{Seccomp: &mesos.SeccompInfo{Unconfined: proto.Bool(true)}}, "grep Seccomp: /proc/self/status")); out != "Seccomp:\t0\n" {
		t.Errorf("unconfined: %s", out)
	}
	b.expectRejected(b.with(named("broken"), ""), `syscalls[0].action: "SCMP_ACT_NO"`)
	b.expectRejected(b.with(named("absent"), ""), `linux_info.seccomp.profile_name: seccomp profile "absent": no such file`)
	b.expectRejected(b.with(named("../../etc/passwd"), ""), "linux_info.seccomp.profile_name")
	b.expectRejected(b.with(&mesos.LinuxInfo{Seccomp: &mesos.SeccompInfo{}}, ""), "needs a profile_name")
	b.expectRejected(b.with(&mesos.LinuxInfo{Seccomp: &mesos.SeccompInfo{Unconfined: proto.Bool(true), ProfileName: proto.String("x")}}, ""), "profile_name and unconfined")

	b.cfg.Rights.SeccompProfile = "no-sync"
	b.Driver = b.open()
	if _, out := b.run(b.shell(try)); !strings.Contains(out, "quota") {
		t.Errorf("unexpected output with the node's default profile: %s", out)
	}
	b.cfg.Rights.SeccompProfile = "broken"
	if _, err := runc.New(b.cfg, nil); err == nil || !strings.Contains(err.Error(), "syscalls[0].action") {
		t.Errorf("invalid default profile: got %v, want an error that names the field", err)
	}
}

// node creates a fake device file, for which no kernel driver exists.
func node(t *testing.T, name string, minor uint32) string {
	t.Helper()
	path := fmt.Sprintf("/dev/muster-test-%d-%s", os.Getpid(), name)
	if err := unix.Mknod(path, unix.S_IFCHR|0o666, int(unix.Mkdev(195, minor))); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(path) })
	return path
}

func TestOnlyAllowedDevicesAreAccessible(t *testing.T) {
	b := newBench(t)
	one, other := node(t, "one", 201), node(t, "other", 202)
	b.cfg.Rights.Devices = &mesos.DeviceWhitelist{AllowedDevices: []*mesos.DeviceAccess{
		{Device: &mesos.Device{Path: proto.String(one)}, Access: &mesos.DeviceAccess_Access{Read: proto.Bool(true)}},
		{Device: &mesos.Device{Path: proto.String("/dev/null")}, Access: &mesos.DeviceAccess_Access{Read: proto.Bool(true), Write: proto.Bool(true)}},
	}}
	b.Driver = b.open()
	_, out := b.run(b.shell("stat -c '%F %a %Hr:%Lr' " + one + "; cat " + one + " 2>&1; echo x 2>&1 >" + one + "; ls " + other + " 2>&1; echo y >/dev/null && echo null"))
	for _, want := range []string{"character special file 644 195:201\n", "No such device", "not permitted", "No such file", "null\n"} {
		if !strings.Contains(out, want) {
			t.Errorf("did not find %q in %s", want, out)
		}
	}
	b.cfg.Rights.Devices.AllowedDevices[0].Device.Path = proto.String("/etc/passwd")
	if _, err := runc.New(b.cfg, nil); err == nil || !strings.Contains(err.Error(), "allowed_devices[0]") {
		t.Errorf("path outside /dev: got %v, want an error that names the entry", err)
	}
}

func TestGPUsAreGivenToOneContainerAtATime(t *testing.T) {
	b := newBench(t)
	first, second := node(t, "gpu0", 0), node(t, "gpu1", 1)
	b.cfg.Rights.GPUs = [][]string{{first}, {second, node(t, "part", 77)}}
	b.cfg.Rights.GPUAll = []string{node(t, "ctl", 255), "/dev/no-such-device"}
	b.cfg.GPUWait = time.Millisecond
	b.Driver = b.open()
	gpus := func(n int, line string) isolate.Spec {
		spec := b.shell(line)
		var err error
		if spec.Resources, err = resource.Parse(fmt.Sprintf("cpus:0.1;mem:32;gpus:%d", n)); err != nil {
			t.Fatal(err)
		}
		return spec
	}
	pattern := fmt.Sprintf("ls /dev | grep muster-test-%d | cut -d- -f4 | tr '\\n' ' '", os.Getpid())
	holder := gpus(1, pattern+"; exec sleep 1000")
	if _, err := b.Start(t.Context(), holder); err != nil {
		t.Fatal(err)
	}
	eventually(t, "its output", func() bool { return b.output(holder) != "" })
	if out := b.output(holder); out != "ctl gpu0 " {
		t.Errorf("the first container has the wrong devices: %q", out)
	}
	b.Driver = b.open() // the assignment survives a daemon restart
	if _, out := b.run(gpus(1, pattern)); out != "ctl gpu1 part " {
		t.Errorf("the second container has the wrong devices: %q", out)
	}
	b.expectRejected(gpus(2, ""), "2 gpus were requested, but only 1 of 2 are free")
	if err := b.Resize(holder.ID, gpus(2, "").Resources, nil); err == nil || !strings.Contains(err.Error(), "keeps the 1 that it started with") {
		t.Errorf("adding a GPU to a running container: got %v, want an error", err)
	}
	b.expectRejected(gpus(3, ""), "device files for only 2")
	b.cfg.GPUWait = time.Minute
	b.Driver = b.open()
	time.AfterFunc(time.Second, func() { // release the GPU while the next container is waiting for it
		if err := b.Signal(holder.ID, int(syscall.SIGKILL), true); err != nil {
			t.Error(err)
		}
	})
	if _, out := b.run(gpus(2, pattern)); out != "ctl gpu0 gpu1 part " {
		t.Errorf("a later container has the wrong devices: %q", out)
	}
	if _, out := b.run(b.shell(pattern)); out != "" {
		t.Errorf("a container without GPUs has devices %q", out)
	}
}

func TestContainerGetsTheEditsOfItsOwnGPU(t *testing.T) {
	b := newBench(t)
	b.cfg.Rights.GPUEdits = map[string]*gpu.Edits{}
	for i := range 2 {
		file := node(t, fmt.Sprint("gpu", i), uint32(i))
		b.cfg.Rights.GPUs = append(b.cfg.Rights.GPUs, []string{file})
		b.cfg.Rights.GPUEdits[file] = &gpu.Edits{
			Nodes: []gpu.DeviceNode{{HostPath: file, Path: "/dev/accel/gpu"}},
			Env:   []string{fmt.Sprint("GPU=", i)}, Groups: []int{40 + i},
		}
	}
	b.Driver = b.open()
	for i := range 2 {
		spec := b.shell("echo $GPU $(stat -c %Lr /dev/accel/gpu) $(id -G); exec sleep 1000")
		spec.Resources = resources(t, "cpus:0.1;mem:32;gpus:1")
		if _, err := b.Start(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		eventually(t, "its output", func() bool { return b.output(spec) != "" })
		if got, want := b.output(spec), fmt.Sprintf("%d %d 0 %d\n", i, i, 40+i); got != want {
			t.Errorf("the container's GPU variable, device minor number and groups are %q, want %q", got, want)
		}
	}
}

// In a pod, the pause container has no GPU and each task has its own GPU. A container that is nested in a task uses
// that task's GPU.
func TestGPUsOfNestedContainers(t *testing.T) {
	b := newBench(t)
	b.cfg.Rights.GPUs = [][]string{{node(t, "gpu0", 0)}, {node(t, "gpu1", 1)}, {node(t, "gpu2", 2)}}
	b.Driver = b.open()
	pattern := fmt.Sprintf("for f in $(ls /dev | grep muster-test-%d); do cat /dev/$f 2>&1 | sed \"s/.*-//; s/'//\"; done; echo all; exec sleep 1000", os.Getpid())
	begin := func(parent isolate.ID, resources string) isolate.Spec {
		t.Helper()
		spec := b.shell(pattern)
		spec.Parent = parent
		var err error
		if spec.Resources, err = resource.Parse(resources); err != nil {
			t.Fatal(err)
		}
		if resources == "cpus:1;mem:256;gpus:3" {
			spec.Pause, spec.Command = true, nil
		}
		if _, err := b.Start(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		return spec
	}
	// there returns the error that a container gets when it opens a fake GPU device that it is allowed to access.
	there := func(gpu string) string { return gpu + ": No such device or address\n" }
	pod := begin("", "cpus:1;mem:256;gpus:3")
	if err := b.Resize(pod.ID, pod.Resources, nil); err != nil {
		t.Error(err)
	}
	two := begin(pod.ID, "cpus:0.1;mem:64;gpus:2")
	for name, c := range map[string]struct {
		spec isolate.Spec
		has  string
	}{
		"a task with two GPUs":             {two, there("gpu0") + there("gpu1")},
		"its neighbour":                    {begin(pod.ID, "cpus:0.1;mem:32;gpus:1"), there("gpu2")},
		"one without":                      {begin(pod.ID, "cpus:0.1;mem:32"), ""},
		"nested, one of its parent's GPUs": {begin(two.ID, "cpus:0.1;mem:32;gpus:1"), there("gpu0")},
		"nested, all shared GPUs":          {begin(two.ID, ""), there("gpu0") + there("gpu1")},
	} {
		eventually(t, "the output of "+name, func() bool { return strings.HasSuffix(b.output(c.spec), "all\n") })
		if out := b.output(c.spec); out != c.has+"all\n" {
			t.Errorf("%s has %q, want %q", name, out, c.has)
		}
	}
}

// Only sysctls of the container's own namespaces can be set.
func TestOnlyNamespacedSysctlsCanBeSet(t *testing.T) {
	b := newBench(t)
	spec := b.shell("cat /proc/sys/kernel/shmmax")
	spec.Sysctls = map[string]string{"kernel.shmmax": "123456"}
	if _, out := b.run(spec); out != "123456\n" {
		t.Errorf("output %q", out)
	}
	for _, name := range []string{"net.core.somaxconn", "vm.swappiness"} {
		spec := b.shell("true")
		spec.Sysctls = map[string]string{name: "1"}
		if _, err := b.Start(t.Context(), spec); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Containers must not inherit the daemon's session keyring. They would otherwise have access to the daemon's keys and
// to each other's keys.
func TestContainersDoNotInheritSessionKeyring(t *testing.T) {
	b := newBench(t)
	b.cfg.Rights.Unconfined = true
	b.Driver = b.open()
	tell := fmt.Sprintf(`perl -e 'my $of = " " x 99; syscall(%d, %d, -3, $of, 99); print $of'`, unix.SYS_KEYCTL, unix.KEYCTL_DESCRIBE)
	spec := b.with(&mesos.LinuxInfo{Seccomp: &mesos.SeccompInfo{Unconfined: proto.Bool(true)}}, tell+"; exec sleep 1000")
	inside := b.debug(spec, tell)
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread and its keyring are discarded with this goroutine
		_, err := unix.KeyctlJoinSessionKeyring("of-the-daemon")
		for _, s := range []isolate.Spec{spec, inside} {
			if err == nil {
				_, err = b.Start(t.Context(), s)
			}
		}
		done <- err
	}()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	b.wait(inside)
	for _, s := range []isolate.Spec{spec, inside} {
		eventually(t, "output", func() bool { return b.output(s) != "" })
		if out := b.output(s); !strings.Contains(out, "keyring;") || strings.Contains(out, "of-the-daemon") {
			t.Errorf("container %s has session keyring %q, want one without the daemon's keys", s.ID, out)
		}
	}
}
