//go:build amd64 || arm64 || riscv64 || loong64

package seccomp

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// run emulates the kernel's BPF interpreter for the instructions that the built-in filter uses.
func run(t *testing.T, code []unix.SockFilter, arch, number, arg uint32) uint32 {
	t.Helper()
	var a uint32
	for pc := 0; pc < len(code); pc++ {
		in := code[pc]
		taken := false
		switch in.Code {
		case unix.BPF_LD | unix.BPF_W | unix.BPF_ABS:
			a = map[uint32]uint32{numberAt: number, archAt: arch, firstArg: arg, firstArg + 8: arg}[in.K]
			continue
		case unix.BPF_RET | unix.BPF_K:
			return in.K
		case unix.BPF_JMP | unix.BPF_JA:
			pc += int(in.K)
			continue
		case unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K:
			taken = a == in.K
		case unix.BPF_JMP | unix.BPF_JGT | unix.BPF_K:
			taken = a > in.K
		case unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K:
			taken = a >= in.K
		case unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K:
			taken = a&in.K != 0
		default:
			t.Fatalf("instruction %d: unknown code %#x", pc, in.Code)
		}
		if taken {
			pc += int(in.Jt)
		} else {
			pc += int(in.Jf)
		}
	}
	t.Fatal("the filter ran past its last instruction")
	return 0
}

func TestFilterMatchesAllowList(t *testing.T) {
	judged := []uint32{unix.SYS_CLONE, unix.SYS_CLONE3, unix.SYS_SOCKET, unix.SYS_PERSONALITY}
	for number := uint32(0); number <= lastKnown; number++ {
		if slices.Contains(judged, number) {
			continue
		}
		want := uint32(deny)
		if slices.Contains(common, number) || slices.Contains(native, number) {
			want = allow
		}
		if got := run(t, program(), architecture, number, 0); got != want {
			t.Errorf("filter action for system call %d = %#x, want %#x", number, got, want)
		}
	}
}

func TestFilterChecksArgumentsAndArchitecture(t *testing.T) {
	for name, c := range map[string]struct{ arch, number, arg, want uint32 }{
		"a thread":               {architecture, unix.SYS_CLONE, unix.CLONE_VM | unix.CLONE_THREAD, allow},
		"a user namespace":       {architecture, unix.SYS_CLONE, unix.CLONE_NEWUSER, deny},
		"clone3":                 {architecture, unix.SYS_CLONE3, 0, absent},
		"a TCP socket":           {architecture, unix.SYS_SOCKET, unix.AF_INET, allow},
		"a VM socket":            {architecture, unix.SYS_SOCKET, unix.AF_VSOCK, deny},
		"a kernel crypto socket": {architecture, unix.SYS_SOCKET, unix.AF_ALG, deny},
		"plain Linux":            {architecture, unix.SYS_PERSONALITY, 0, allow},
		"which personality":      {architecture, unix.SYS_PERSONALITY, 0xffffffff, allow},
		"no random addresses":    {architecture, unix.SYS_PERSONALITY, 0x40000, deny},
		"a newer system call":    {architecture, lastKnown + 1, 0, absent},
		"another architecture":   {unix.AUDIT_ARCH_I386, unix.SYS_READ, 0, absent},
		"x32":                    {architecture, 0x40000000, 0, absent},
		"mount":                  {architecture, unix.SYS_MOUNT, 0, deny},
		"bpf":                    {architecture, unix.SYS_BPF, 0, deny},
		"io_uring":               {architecture, unix.SYS_IO_URING_SETUP, 0, deny},
	} {
		if got := run(t, program(), c.arch, c.number, c.arg); got != c.want {
			t.Errorf("%s: filter action = %#x, want %#x", name, got, c.want)
		}
	}
}

// The filter for project quotas only stops a container from changing the quota project of its files. Everything else is
// still allowed.
func TestQuotaFilterDeniesAttributeChanges(t *testing.T) {
	all := append(denyAttributeChanges(), answer(allow))
	for _, c := range []struct{ arch, number, arg, want uint32 }{
		{architecture, unix.SYS_IOCTL, unix.FS_IOC_SETFLAGS, deny}, {architecture, unix.SYS_IOCTL, 0x401c5820, deny}, {architecture, 469, 0, deny},
		{architecture, unix.SYS_IOCTL, unix.FS_IOC_GETFLAGS, allow}, {architecture, unix.SYS_IOCTL, unix.TCGETS, allow},
		{architecture, unix.SYS_READ, unix.FS_IOC_SETFLAGS, allow}, {architecture, 54, 0x401c5820, allow}, {architecture, unix.SYS_MOUNT, 0, allow},
		{unix.AUDIT_ARCH_I386, 54, 0x40046602, deny}, {unix.AUDIT_ARCH_I386, 54, 0x401c5820, deny}, {unix.AUDIT_ARCH_I386, 469, 0, deny},
		{unix.AUDIT_ARCH_I386, 54, unix.TCGETS, allow}, {unix.AUDIT_ARCH_I386, unix.SYS_IOCTL, 0x401c5820, allow},
	} {
		if got := run(t, all, c.arch, c.number, c.arg); got != c.want {
			t.Errorf("%+v: %#x", c, got)
		}
	}
	if own := append(denyAttributeChanges(), program()...); run(t, own, architecture, unix.SYS_MOUNT, 0) != deny || run(t, own, architecture, unix.SYS_IOCTL, 0) != allow {
		t.Error("expected the filter to evaluate the rules that follow denyAttributeChanges()")
	}
}

func TestFilterFitsTheKernel(t *testing.T) {
	if n := len(Filter()) / 8; n == 0 || n > 4096 {
		t.Fatalf("%d instructions", n)
	}
	numbers := slices.Concat(common, native)
	slices.Sort(numbers)
	if len(slices.Compact(slices.Clone(numbers))) != len(numbers) {
		t.Error("a system call is listed twice")
	}
	if numbers[len(numbers)-1] > lastKnown {
		t.Errorf("system call %d is listed, but is higher than lastKnown", numbers[len(numbers)-1])
	}
}

func BenchmarkFilter(b *testing.B) {
	for b.Loop() {
		Filter()
	}
}
