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

// config translates a task to a libcontainer configuration. The root file system at root must be fully prepared, except
// for the mounts that have to be made inside the container's namespaces.
func config(task *state.Task, root string) *configs.Config {
	c := &configs.Config{
		Rootfs:          root,
		Readonlyfs:      task.Root == nil || task.Root.ReadOnly,
		RootPropagation: unix.MS_SLAVE | unix.MS_REC,
		Namespaces:      namespaces(task),
		Hostname:        task.Hostname,
		Sysctl:          task.Sysctls,
		Capabilities:    capabilities(&task.Rights),
		NoNewPrivileges: !task.Rights.NewPrivileges,
		NoNewKeyring:    task.Rights.KeyringDenied,
		AppArmorProfile: task.AppArmor,
		MaskPaths:       maskedPaths,
		ReadonlyPaths:   readonlyPaths,
		Cgroups:         cgroup(task),
		Mounts:          mounts(task, root),
		OomScoreAdj:     oomScore(task.Limits),
	}
	if task.Limits.CPUIdle {
		c.IOPriority = &configs.IOPriority{Class: "IOPRIO_CLASS_IDLE"}
	}
	if task.Rights.Privileged {
		c.NoNewPrivileges, c.MaskPaths, c.ReadonlyPaths = false, nil, nil
	}
	return c
}

// oomScore returns the container's oom_score_adj. Tasks must not inherit the daemon's OOM protection from this process,
// and revocable tasks are killed first, followed by overcommitted ones. The result is never below this process's own
// score, because lowering it requires a privilege.
// Linux: fs/proc/base.c, __set_oom_adj.
func oomScore(limits state.Limits) *int {
	score := 0
	if limits.Lent {
		score = 1000
	} else if limits.Overcommitted {
		score = 500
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

// Paths in /proc that reveal or change the state of the host.
var (
	maskedPaths = []string{
		"/proc/acpi", "/proc/asound", "/proc/interrupts", "/proc/kcore", "/proc/keys",
		"/proc/latency_stats", "/proc/sched_debug", "/proc/scsi", "/proc/timer_list", "/proc/timer_stats",
	}
	readonlyPaths = []string{"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"}
)

// mounts returns the few mounts that are left to libcontainer. The shim makes all other mounts itself, because
// libcontainer needs about 80 system calls per mount to guard against symlinks in the image.
func mounts(task *state.Task, root string) []*configs.Mount {
	const safe = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	cgroups := safe | unix.MS_RDONLY
	if task.Rights.Privileged {
		cgroups = safe
	}
	all := []*configs.Mount{
		{Device: "proc", Source: "proc", Destination: "/proc", Flags: safe},
		// Binding /dev onto itself stops libcontainer from populating it.
		{Device: "bind", Source: filepath.Join(root, "dev"), Destination: "/dev", Flags: unix.MS_BIND | unix.MS_REC},
	}
	if state.IsCgroupV2() {
		all = append(all, &configs.Mount{
			Device: "cgroup", Source: "cgroup", Destination: cgroupDir, Flags: cgroups,
		})
	}
	return all
}

// deviceRules returns rules that allow only the default devices, the container's own terminals, and the devices
// assigned to it. A privileged container may use all devices.
func deviceRules(r *state.Privileges) []*devices.Rule {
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

// cgroup translates the task's limits for both cgroup versions. libcontainer reads the CPU shares only on v1, and the
// weight only on v2.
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
	if task.Parent != nil && !state.IsCgroupV2() {
		r.CpuQuota = 0 // the CPU quota is set later, in the function start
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
		r.CpuShares, r.CpuWeight = l.CPUShares, l.Weight(cgroups.ConvertCPUSharesToCgroupV2Value(l.CPUShares))
	}
	return &cgroups.Cgroup{Path: task.Cgroup, Resources: r}
}

// hasIdle reports whether the kernel supports cpu.idle. On cgroup v2 it checks the container's parent cgroup, because
// the root cgroup has no such file.
func hasIdle(cgroup string) bool {
	dir := "/sys/fs/cgroup/cpu"
	if state.IsCgroupV2() {
		dir = filepath.Join("/sys/fs/cgroup", filepath.Dir(cgroup))
	}
	_, err := os.Stat(filepath.Join(dir, "cpu.idle"))
	return err == nil
}

// capabilities translates a container's capabilities for libcontainer. A non-root user keeps capabilities across exec
// only if they are in the ambient set.
func capabilities(r *state.Privileges) *configs.Capabilities {
	c := &configs.Capabilities{Bounding: r.Bounding, Effective: r.Effective, Permitted: r.Effective}
	if r.Ambient {
		isRootOnly := func(name string) bool { return slices.Contains(r.RootOnly, name) }
		c.Ambient = slices.DeleteFunc(slices.Clone(r.Effective), isRootOnly)
		c.Inheritable = c.Ambient
	}
	return c
}
