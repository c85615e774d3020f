//go:build amd64 || arm64 || riscv64 || loong64

package seccomp

import (
	"encoding/binary"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// oldVerdicts returns the verdicts of the filter of muster 0.6.0, by the name of the system call.
func oldVerdicts(t *testing.T) map[string]uint32 {
	text, err := os.ReadFile("testdata/verdicts-0.6.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	headings := map[string]uint32{"ALLOW": allow, "EPERM": deny, "ENOSYS": absent}
	verdicts := map[string]uint32{}
	var current uint32
	for line := range strings.Lines(string(text)) {
		if verdict, ok := headings[strings.TrimSpace(line)]; ok {
			current = verdict
		} else if !strings.HasPrefix(line, "#") {
			for name := range strings.FieldsSeq(line) {
				verdicts[name] = current
			}
		}
	}
	return verdicts
}

// readTables returns the native and the 32-bit system calls of any architecture.
func readTables(t *testing.T, arch string) (tables [2][]call) {
	text, err := os.ReadFile("numbers_" + arch + ".go")
	if err != nil {
		t.Fatal(err)
	}
	for i, part := range strings.Split(string(text), "var numbers32") {
		for _, m := range regexp.MustCompile(`"(\w+)", (\d+)`).FindAllStringSubmatch(part, -1) {
			number, _ := strconv.Atoi(m[2]) // only digits match
			tables[i] = append(tables[i], call{m[1], uint32(number)})
		}
	}
	return tables
}

// irregularVariants maps 32-bit system calls to the 64-bit calls with the same purpose.
var irregularVariants = map[string]string{
	"_llseek": "lseek", "_newselect": "select", "arm_fadvise64_64": "fadvise64", "arm_sync_file_range": "sync_file_range",
	"breakpoint": "kill", "cacheflush": "riscv_flush_icache", "fadvise64_64": "fadvise64", "fstatat64": "newfstatat",
	"ipc": "shmget", "mmap2": "mmap", "recv": "recvfrom", "send": "sendto", "set_tls": "set_thread_area",
	"sigprocmask": "rt_sigprocmask", "sigreturn": "rt_sigreturn", "stime": "settimeofday", "ugetrlimit": "getrlimit",
	"umount": "umount2", "waitpid": "wait4",
}

// oldVerdictOf returns the verdict for a call or for its 64-bit variant. It returns ENOSYS for an unknown call.
func oldVerdictOf(verdicts map[string]uint32, name string) uint32 {
	candidates := []string{name, irregularVariants[name]}
	for _, suffix := range []string{"_time64", "64", "32"} {
		candidates = append(candidates, strings.TrimSuffix(name, suffix))
	}
	for _, candidate := range candidates {
		if verdict, ok := verdicts[candidate]; ok {
			return verdict
		}
	}
	return absent
}

func defaultCode(t *testing.T, caps ...string) []unix.SockFilter {
	filter, err := Default(caps)
	if err != nil {
		t.Fatal(err)
	}
	code := make([]unix.SockFilter, len(filter)/unix.SizeofSockFilter)
	if _, err := binary.Decode(filter, binary.NativeEndian, code); err != nil {
		t.Fatal(err)
	}
	return code
}

// replacementCalls are the denied system calls that replace an older interface. Programs such as xfsprogs use that
// interface only after ENOSYS.
var replacementCalls = []string{
	"file_getattr", "file_setattr", "listmount", "listns", "open_tree_attr", "rseq_slice_yield", "statmount",
}

// checkOldVerdicts evaluates code for all system call numbers, including unassigned ones, ARM's private ones and x32's.
func checkOldVerdicts(t *testing.T, code []unix.SockFilter, arch uint32, table []call) {
	verdicts, want := oldVerdicts(t), map[uint32]uint32{}
	for _, name := range replacementCalls {
		verdicts[name] = absent
	}
	for _, c := range table {
		if verdict := oldVerdictOf(verdicts, c.name); verdict != absent {
			want[c.number] = verdict
		}
	}
	for _, base := range []uint32{0, 0xf0000, x32, 1<<32 - 1024} {
		for offset := range uint32(1024) {
			verdict, known := want[base+offset]
			if !known {
				verdict = absent
			}
			if got := interpret(t, code, arch, base+offset); got != verdict {
				t.Errorf("filter action for system call %d = %#x, want %#x", base+offset, got, verdict)
			}
		}
	}
}

func TestDefaultProfileKeepsOldVerdicts(t *testing.T) {
	checkOldVerdicts(t, defaultCode(t), architecture, numbers)
	checkOldVerdicts(t, defaultCode(t), architecture32, numbers32)
	checkOldVerdicts(t, defaultCode(t), unix.AUDIT_ARCH_MIPS, nil)

	p, err := defaultProfile()
	if err != nil {
		t.Fatal(err)
	}
	for _, arch := range []string{"amd64", "arm64", "loong64", "riscv64"} {
		t.Run(arch, func(t *testing.T) {
			for _, table := range readTables(t, arch) {
				checkOldVerdicts(t, p.program(machine{}, table), architecture, table)
			}
		})
	}
}

// checkVerdict evaluates code for the named call, natively and in a 32-bit program.
func checkVerdict(t *testing.T, code []unix.SockFilter, name string, arg uint64, want uint32) {
	t.Helper()
	for arch, table := range map[uint32][]call{architecture: numbers, architecture32: numbers32} {
		i := slices.IndexFunc(table, func(c call) bool { return c.name == name })
		if i < 0 {
			continue
		}
		if got := interpret(t, code, arch, table[i].number, arg); got != want {
			t.Errorf("filter action for %s(%#x) on architecture %#x = %#x, want %#x", name, arg, arch, got, want)
		}
	}
}

func denyUnless(allowed bool) uint32 {
	if allowed {
		return allow
	}
	return deny
}

func TestDefaultProfileKeepsOldArgumentChecks(t *testing.T) {
	const namespaces = unix.CLONE_NEWNS | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC | unix.CLONE_NEWUSER |
		unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWCGROUP
	personalities := []uint64{0, 8, 0x20000, 0x20008, 0xffffffff}
	values := slices.Clone(personalities)
	for n := range uint64(64) {
		values = append(values, n, 1<<(n%32), 1<<(n%32)|8, 0xffffffff&^(1<<n))
	}
	code := defaultCode(t)
	for _, upper := range []uint64{0, 1 << 32, 0xffffffff << 32} { // the kernel ignores the upper half
		for _, v := range values {
			checkVerdict(t, code, "socket", upper|v, denyUnless(v != unix.AF_ALG && v != unix.AF_VSOCK))
			checkVerdict(t, code, "clone", upper|v, denyUnless(v&namespaces == 0))
			checkVerdict(t, code, "personality", upper|v, denyUnless(slices.Contains(personalities, v)))
		}
	}
}

func TestDefaultProfileDeniesNewSocketsThroughSocketcall(t *testing.T) {
	const socket, last = 1, 20
	for _, code := range [][]unix.SockFilter{defaultCode(t), defaultCode(t, "CAP_SYS_ADMIN", "CAP_NET_ADMIN")} {
		for _, upper := range []uint64{0, 1 << 32} {
			for operation := uint64(socket); operation <= last; operation++ {
				checkVerdict(t, code, "socketcall", upper|operation, denyUnless(operation != socket))
			}
		}
	}
}

func TestDeniedReplacementCallsAppearToBeMissing(t *testing.T) {
	for _, code := range [][]unix.SockFilter{defaultCode(t), defaultCode(t, "CAP_SYS_ADMIN")} {
		for _, name := range replacementCalls {
			checkVerdict(t, code, name, 0, absent)
		}
	}
}

func TestCapabilitiesAllowTheirSystemCalls(t *testing.T) {
	admin := defaultCode(t, "CAP_CHOWN", "CAP_SYS_ADMIN")
	for _, name := range []string{"mount", "umount2", "unshare", "setns", "clone", "clone3"} {
		checkVerdict(t, admin, name, unix.CLONE_NEWNS, allow)
	}
	for _, name := range []string{"keyctl", "add_key", "request_key", "init_module", "io_uring_setup", "socket"} {
		checkVerdict(t, admin, name, unix.AF_ALG, deny)
	}
	clock := defaultCode(t, "CAP_SYS_TIME")
	checkVerdict(t, clock, "clock_settime", 0, allow)
	checkVerdict(t, clock, "mount", 0, deny)
}

// The kernel translates the filter at each start of a container, which takes time for each instruction.
func TestDefaultFilterIsShortAndCompiledOnce(t *testing.T) {
	n := len(defaultCode(t))
	t.Logf("%d instructions", n)
	if n > 300 {
		t.Errorf("the filter has %d instructions, want at most 300", n)
	}
	plain, _ := Default(nil)
	if other, _ := Default([]string{"CAP_CHOWN", "CAP_NET_ADMIN"}); &other[0] != &plain[0] {
		t.Error("capabilities that no rule mentions caused another compilation")
	}
}

// A profile with a different action for each call needs more code than a conditional jump can skip.
func TestLongFiltersReachEveryRule(t *testing.T) {
	for _, distinct := range []uint32{2, 100, 4000} {
		p := &profile{DefaultAction: "SCMP_ACT_ALLOW"}
		for _, c := range numbers {
			p.Syscalls = append(p.Syscalls, rule{Name: c.name, Action: "SCMP_ACT_ERRNO", ErrnoRet: new(c.number % distinct)})
		}
		code := p.program(machine{}, numbers)
		for _, c := range numbers {
			if got, want := interpret(t, code, architecture, c.number), unix.SECCOMP_RET_ERRNO|c.number%distinct; got != want {
				t.Fatalf("%d actions: filter action for %s = %#x, want %#x", distinct, c.name, got, want)
			}
		}
	}
}

func BenchmarkDefault(b *testing.B) {
	for b.Loop() {
		if _, err := Default(nil); err != nil {
			b.Fatal(err)
		}
	}
}
