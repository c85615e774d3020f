//go:build cgo

package shim

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/cgroups"
	_ "github.com/opencontainers/cgroups/devices" // lets the cgroup manager set device rules
	devices "github.com/opencontainers/cgroups/devices/config"
	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// config says in libcontainer's terms what the task says in ours. The root is
// ready but for what only the container's own namespaces can mount.
func config(task *state.Task, root string) *configs.Config {
	c := &configs.Config{
		Rootfs:          root,
		Readonlyfs:      task.Root == nil || task.Root.ReadOnly,
		RootPropagation: unix.MS_SLAVE | unix.MS_REC,
		Namespaces:      namespaces(task),
		Hostname:        task.Hostname,
		Sysctl:          task.Sysctls,
		Capabilities:    capabilities(&task.Rights),
		NoNewPrivileges: true,
		NoNewKeyring:    task.Seccomp && len(task.Rights.Filter) == 0, // muster's own list has no calls for keys
		MaskPaths:       maskedPaths,
		ReadonlyPaths:   readonlyPaths,
		Cgroups:         cgroup(task),
		Mounts:          mounts(task, root),
		OomScoreAdj:     oomScore(task.Limits.Lent),
	}
	if task.Rights.Privileged {
		c.NoNewPrivileges, c.MaskPaths, c.ReadonlyPaths = false, nil, nil
	}
	return c
}

// oomScore is how much sooner than others the container's processes are killed for lack
// of memory. The daemon's own protection, which this process has, too, is not for tasks;
// what runs on lent resources goes first. Only some may lower it, so it never is.
// Linux: fs/proc/base.c, __set_oom_adj.
func oomScore(lent bool) *int {
	score := 0
	if lent {
		score = 1000
	}
	if text, err := os.ReadFile("/proc/self/oom_score_adj"); err == nil {
		if own, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			score = max(score, own)
		}
	}
	return &score
}

func namespaces(task *state.Task) configs.Namespaces {
	all := configs.Namespaces{{Type: configs.NEWNS}, {Type: configs.NEWUTS}, {Type: configs.NEWCGROUP}}
	if !task.Rights.HostPIDs {
		all = append(all, configs.Namespace{Type: configs.NEWPID})
	}
	if !task.Rights.HostIPC {
		all = append(all, configs.Namespace{Type: configs.NEWIPC})
	}
	if task.Netns != "" {
		all = append(all, configs.Namespace{Type: configs.NEWNET, Path: task.Netns})
	}
	return all
}

// What of /proc tells of the host, or changes it.
var (
	maskedPaths = []string{
		"/proc/acpi", "/proc/asound", "/proc/interrupts", "/proc/kcore", "/proc/keys",
		"/proc/latency_stats", "/proc/sched_debug", "/proc/scsi", "/proc/timer_list", "/proc/timer_stats",
	}
	readonlyPaths = []string{"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"}
)

// mounts are few, because libcontainer takes some 80 system calls for each to
// make sure that an image's links lead it nowhere: the shim has made the others.
func mounts(task *state.Task, root string) []*configs.Mount {
	const safe = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	cgroups := safe | unix.MS_RDONLY
	if task.Rights.Privileged {
		cgroups = safe
	}
	all := []*configs.Mount{
		{Device: "proc", Source: "proc", Destination: "/proc", Flags: safe},
		// Onto itself: a bind mount of /dev tells libcontainer not to fill it.
		{Device: "bind", Source: filepath.Join(root, "dev"), Destination: "/dev", Flags: unix.MS_BIND | unix.MS_REC},
	}
	if state.Unified() {
		all = append(all, &configs.Mount{
			Device: "cgroup", Source: "cgroup", Destination: cgroupDir, Flags: cgroups,
		})
	}
	for _, h := range visibleHierarchies() {
		dir := filepath.Join(cgroupDir, h.dir)
		all = append(all, &configs.Mount{
			Device: "bind", Source: filepath.Join(dir, task.Cgroup), Destination: dir, Flags: unix.MS_BIND | cgroups,
		})
	}
	return all
}

// deviceRules deny every device but those that every container has, terminals of
// its own, and those that were given to it; a privileged one none.
func deviceRules(r *state.Rights) []*devices.Rule {
	rules := []*devices.Rule{{Type: devices.WildcardDevice, Major: devices.Wildcard, Minor: devices.Wildcard, Permissions: "rwm", Allow: r.Privileged}}
	if r.Privileged {
		return rules
	}
	allow := func(major, minor int64) {
		rules = append(rules, &devices.Rule{
			Type: devices.CharDevice, Major: major, Minor: minor, Permissions: "rwm", Allow: true,
		})
	}
	for _, d := range deviceNodes {
		allow(int64(d.major), int64(d.minor))
	}
	allow(136, devices.Wildcard)
	allow(5, 2) // ptmx
	for _, d := range slices.Concat(r.Devices, r.Nested) {
		kind := devices.CharDevice
		if d.Block {
			kind = devices.BlockDevice
		}
		rules = append(rules, &devices.Rule{
			Type: kind, Major: int64(d.Major), Minor: int64(d.Minor), Permissions: devices.Permissions(d.Access), Allow: true,
		})
	}
	return rules
}

// cgroup translates the limits for both versions: libcontainer reads CPU
// shares on version 1 only and the weight on version 2 only.
func cgroup(task *state.Task) *cgroups.Cgroup {
	l := task.Limits
	r := &cgroups.Resources{
		Devices:           deviceRules(&task.Rights),
		Memory:            l.Memory,
		MemoryReservation: l.MemorySet,
		CpuQuota:          l.CPUQuota,
		CpusetCpus:        l.CPUs,
		CpusetMems:        l.Mems,
	}
	if l.CPUQuota != 0 {
		r.CpuPeriod = 100_000
	}
	if task.Parent != nil && !state.Unified() {
		r.CpuQuota = 0 // see start
	}
	if l.NoSwap {
		r.MemorySwap = l.Memory
	}
	if l.Pids != 0 {
		r.PidsLimit = &l.Pids
	}
	switch {
	case l.CPUIdle && hasIdle(task.Cgroup):
		idle := int64(1)
		r.CPUIdle = &idle
	case l.CPUIdle:
		r.CpuShares, r.CpuWeight = 2, 1
	case l.CPUShares != 0:
		r.CpuShares, r.CpuWeight = l.CPUShares, cgroups.ConvertCPUSharesToCgroupV2Value(l.CPUShares)
	}
	return &cgroups.Cgroup{Path: task.Cgroup, Resources: r}
}

// hasIdle reports whether the kernel knows cpu.idle. The root cgroup of
// version 2 has no such file, so it looks where the container's parent is.
func hasIdle(cgroup string) bool {
	dir := "/sys/fs/cgroup/cpu"
	if state.Unified() {
		dir = filepath.Join("/sys/fs/cgroup", filepath.Dir(cgroup))
	}
	_, err := os.Stat(filepath.Join(dir, "cpu.idle"))
	return err == nil
}

// capabilities in libcontainer's terms. A user other than root loses them when the
// command is executed, unless they are ambient.
func capabilities(r *state.Rights) *configs.Capabilities {
	c := &configs.Capabilities{Bounding: r.Bounding, Effective: r.Effective, Permitted: r.Effective}
	if r.Ambient {
		c.Inheritable, c.Ambient = r.Effective, r.Effective
	}
	return c
}
