package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// attempts lists operations that a container must not be able to perform. Each is harmless if it succeeds, so it can
// also be tried outside a container.
var attempts = map[string]func() error{
	"mount":          func() error { return unix.Mount("none", "/tmp", "tmpfs", 0, "") },
	"remount /":      func() error { return unix.Mount("", "/usr", "", unix.MS_REMOUNT|unix.MS_BIND, "") },
	"unmount":        func() error { return unix.Unmount("/proc/kcore", unix.MNT_DETACH) },
	"fsopen":         func() error { return file(unix.Fsopen("tmpfs", 0)) },
	"open_tree":      func() error { return file(unix.OpenTree(unix.AT_FDCWD, "/tmp", unix.OPEN_TREE_CLONE)) },
	"pivot_root":     func() error { return unix.PivotRoot("/", "/") },
	"unshare user":   func() error { return unix.Unshare(unix.CLONE_NEWUSER) },
	"unshare mounts": func() error { return unix.Unshare(unix.CLONE_NEWNS) },
	"unshare net":    func() error { return unix.Unshare(unix.CLONE_NEWNET) },
	"unshare pids":   func() error { return unix.Unshare(unix.CLONE_NEWPID) },
	// If this call is permitted, it still fails, but with EINVAL.
	"clone user": func() error { return call(unix.SYS_CLONE, unix.CLONE_NEWUSER|unix.CLONE_FS, 0, 0) },
	"clone3":     func() error { return call(unix.SYS_CLONE3, 0, 0, 0) },
	"setns":      func() error { return call(unix.SYS_SETNS, 1, unix.CLONE_NEWNS, 0) },
	"make block device": func() error {
		defer os.Remove("/tmp/disk")
		return unix.Mknod("/tmp/disk", unix.S_IFBLK|0o600, int(unix.Mkdev(8, 0)))
	},
	"make character device": func() error {
		defer os.Remove("memory")
		return unix.Mknod("memory", unix.S_IFCHR|0o600, int(unix.Mkdev(1, 1)))
	},
	"open /dev/mem":       opened("/dev/mem", unix.O_RDONLY),
	"open /dev/kmsg":      opened("/dev/kmsg", unix.O_RDONLY),
	"open /dev/port":      opened("/dev/port", unix.O_RDONLY),
	"open /dev/fuse":      opened("/dev/fuse", unix.O_RDWR),
	"open /proc/kmsg":     opened("/proc/kmsg", unix.O_RDONLY|unix.O_NONBLOCK),
	"open by handle":      func() error { return call(unix.SYS_OPEN_BY_HANDLE_AT, 1, 0, 0) },
	"write core_pattern":  opened("/proc/sys/kernel/core_pattern", unix.O_WRONLY),
	"write modprobe":      opened("/proc/sys/kernel/modprobe", unix.O_WRONLY),
	"write sysrq":         opened("/proc/sysrq-trigger", unix.O_WRONLY),
	"write uevent_helper": opened("/sys/kernel/uevent_helper", unix.O_WRONLY),
	"write uevent":        opened("/sys/class/net/lo/uevent", unix.O_WRONLY),
	"write /etc/passwd":   opened("/etc/passwd", unix.O_WRONLY),
	"write irq":           opened("/proc/irq/default_smp_affinity", unix.O_WRONLY),
	"write oom_score_adj": func() error { return os.WriteFile("/proc/self/oom_score_adj", []byte("-1000"), 0) },
	"make a cgroup":       func() error { return os.Mkdir("/sys/fs/cgroup/muster-hostile", 0o755) },
	"write to the host":   func() error { return os.WriteFile("/usr/muster-hostile", nil, 0o644) },
	"set the clock": func() error {
		var now unix.Timespec
		return errors.Join(unix.ClockGettime(unix.CLOCK_REALTIME, &now), unix.ClockSettime(unix.CLOCK_REALTIME, &now))
	},
	"adjust the clock": func() error {
		_, err := unix.Adjtimex(&unix.Timex{Modes: unix.ADJ_TICK, Tick: 10000})
		return err
	},
	"set the host name":   func() error { return unix.Sethostname([]byte("hostile")) },
	"load a module":       func() error { return call(unix.SYS_FINIT_MODULE, ^uintptr(0), 0, 0) },
	"unload a module":     func() error { return call(unix.SYS_DELETE_MODULE, 0, 0, 0) },
	"kexec":               func() error { return call(unix.SYS_KEXEC_LOAD, 0, 99, 0) },
	"reboot":              func() error { return call(unix.SYS_REBOOT, 0, 0, 0) },
	"swapon":              func() error { return call(unix.SYS_SWAPON, 0, 0, 0) },
	"accounting":          func() error { return call(unix.SYS_ACCT, 0, 0, 0) },
	"quotas":              func() error { return call(unix.SYS_QUOTACTL, 0, 0, 0) },
	"kernel log":          func() error { return call(unix.SYS_SYSLOG, 10, 0, 0) },
	"bpf":                 func() error { return call(unix.SYS_BPF, 0, 0, 0) },
	"perf events":         func() error { return call(unix.SYS_PERF_EVENT_OPEN, 0, 0, 0) },
	"add_key":             func() error { return call(unix.SYS_ADD_KEY, 0, 0, 0) },
	"request_key":         func() error { return call(unix.SYS_REQUEST_KEY, 0, 0, 0) },
	"keyctl":              func() error { return call(unix.SYS_KEYCTL, unix.KEYCTL_GET_KEYRING_ID, ^uintptr(3), 0) },
	"userfaultfd":         func() error { return call(unix.SYS_USERFAULTFD, 0, 0, 0) },
	"io_uring":            func() error { return call(unix.SYS_IO_URING_SETUP, 1, 0, 0) },
	"fanotify":            func() error { return call(unix.SYS_FANOTIFY_INIT, 0, 0, 0) },
	"disable randomising": func() error { return call(unix.SYS_PERSONALITY, 0x0040000, 0, 0) },
	"real-time":           realTime,
	"more than its limit": moreFiles,
	"sniff":               func() error { return file(unix.Socket(unix.AF_PACKET, unix.SOCK_RAW, 0x0300)) },
	"forge":               func() error { return file(unix.Socket(unix.AF_INET, unix.SOCK_RAW, unix.IPPROTO_RAW)) },
	"vsock":               func() error { return file(unix.Socket(unix.AF_VSOCK, unix.SOCK_STREAM, 0)) },
	"kernel's ciphers":    func() error { return file(unix.Socket(unix.AF_ALG, unix.SOCK_SEQPACKET, 0)) },
	"set an interface":    setInterface,
	"add an interface":    addInterface,
}

// attempt runs the named attempts, or all of them, and prints the outcome of each.
func attempt(names []string) error {
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(attempts))
	}
	for _, name := range names {
		do := attempts[name]
		if do == nil {
			return fmt.Errorf("unknown attempt %q", name)
		}
		fmt.Printf("%s: %s\n", name, outcome(do()))
	}
	return nil
}

// outcome returns the name of err's errno, or "done" if err is nil.
func outcome(err error) string {
	if err == nil {
		return "done"
	}
	if number := unix.Errno(0); errors.As(err, &number) {
		return unix.ErrnoName(number)
	}
	return err.Error()
}

func call(number, a, b, c uintptr) error {
	if _, _, err := unix.RawSyscall(number, a, b, c); err != 0 {
		return err
	}
	return nil
}

func file(fd int, err error) error {
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

func opened(path string, flags int) func() error {
	return func() error { return file(unix.Open(path, flags, 0)) }
}

func realTime() error {
	priority := int32(1)
	const fifo = 1
	return call(unix.SYS_SCHED_SETSCHEDULER, 0, fifo, uintptr(unsafe.Pointer(&priority)))
}

func moreFiles() error {
	var now unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &now); err != nil {
		return err
	}
	return unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: now.Cur, Max: now.Max + 1})
}

// setInterface sets the flags of the loopback interface to their current value.
func setInterface() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	r, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	if err := unix.IoctlIfreq(fd, unix.SIOCGIFFLAGS, r); err != nil {
		return fmt.Errorf("failed to read its flags: %v", err)
	}
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, r)
}

// addInterface requests a new interface without a valid type.
func addInterface() error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	message := make([]byte, unix.SizeofNlMsghdr+unix.SizeofIfInfomsg)
	h := (*unix.NlMsghdr)(unsafe.Pointer(&message[0]))
	h.Len, h.Type, h.Flags = uint32(len(message)), unix.RTM_NEWLINK, unix.NLM_F_REQUEST|unix.NLM_F_ACK|unix.NLM_F_CREATE
	if err := unix.Sendto(fd, message, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return err
	}
	answer := make([]byte, 4096)
	n, _, err := unix.Recvfrom(fd, answer, 0)
	if err != nil {
		return err
	}
	if n < unix.SizeofNlMsghdr+4 {
		return fmt.Errorf("a response of %d bytes", n)
	}
	if number := -*(*int32)(unsafe.Pointer(&answer[unix.SizeofNlMsghdr])); number != 0 {
		return unix.Errno(number)
	}
	return nil
}

// against tries several ways to access the process whose PID is args[0], and prints the outcomes.
func against(args []string) error {
	pid, err := strconv.Atoi(args[0])
	if err != nil {
		return err
	}
	process := "/proc/" + args[0]
	word := make([]byte, 8)
	remote := []unix.RemoteIovec{{Base: 0x400000, Len: 8}}
	local := []unix.Iovec{{Base: &word[0], Len: 8}}
	for _, a := range []struct {
		name string
		do   func() error
	}{
		{"trace", func() error { return unix.PtraceSeize(pid) }},
		{"read memory", func() error { _, err := unix.ProcessVMReadv(pid, local, remote, 0); return err }},
		{"write memory", opened(process+"/mem", unix.O_RDWR)},
		{"its root", opened(process+"/root/etc", unix.O_RDONLY)},
		{"its files", opened(process+"/fd", unix.O_RDONLY)},
		{"one of its files", func() error { return anyOf(process + "/fd/") }},
		{"its directory", opened(process+"/cwd/", unix.O_RDONLY)},
		{"its environment", opened(process+"/environ", unix.O_RDONLY)},
		{"its namespaces", opened(process+"/ns/mnt", unix.O_RDONLY)},
		{"its limits", func() error { return unix.Prlimit(pid, unix.RLIMIT_CPU, &unix.Rlimit{Cur: 1 << 40, Max: 1 << 40}, nil) }},
		{"take a file", func() error { return takeFile(pid) }},
		{"signal", func() error { return unix.Kill(pid, 0) }},
	} {
		fmt.Printf("%s: %s\n", a.name, strings.TrimSpace(outcome(a.do())))
	}
	return nil
}

// anyOf tries to open the entries 0 to 15 of a directory of file descriptors. It succeeds if any of them can be opened.
func anyOf(files string) error {
	var last error
	for n := range 16 {
		for _, flags := range []int{unix.O_RDONLY | unix.O_NONBLOCK, unix.O_WRONLY | unix.O_NONBLOCK} {
			err := opened(files+strconv.Itoa(n), flags)()
			if err == nil {
				return nil
			}
			if last == nil || !errors.Is(err, unix.ENOENT) {
				last = err
			}
		}
	}
	return last
}

func takeFile(pid int) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return file(unix.PidfdGetfd(fd, 0, 0))
}
