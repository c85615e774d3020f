//go:build amd64 || arm64 || riscv64 || loong64

package seccomp

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
)

// interpret emulates the kernel's BPF interpreter for the instructions of compiled profiles.
func interpret(t *testing.T, code []unix.SockFilter, arch, number uint32, args ...uint64) uint32 {
	t.Helper()
	memory := map[uint32]uint32{numberAt: number, archAt: arch}
	for i, a := range args {
		memory[uint32(firstArg+8*i)], memory[uint32(firstArg+8*i+4)] = uint32(a), uint32(a>>32)
	}
	var a uint32
	for pc := 0; pc < len(code); pc++ {
		in := code[pc]
		taken := false
		switch in.Code {
		case unix.BPF_LD | unix.BPF_W | unix.BPF_ABS:
			a = memory[in.K]
			continue
		case unix.BPF_ALU | unix.BPF_AND | unix.BPF_K:
			a &= in.K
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

func compiled(t *testing.T, body string, m machine) []unix.SockFilter {
	t.Helper()
	p, err := parse([]byte(body))
	if err != nil {
		t.Fatal(err)
	}
	code, err := p.compile(m)
	if err != nil {
		t.Fatal(err)
	}
	return code
}

func TestComparisonsUseAll64Bits(t *testing.T) {
	const edge = 1<<32 + 5
	values := []uint64{0, 4, 5, 6, 1 << 32, edge - 1, edge, edge + 1, 2 << 32, 1<<63 + 5, ^uint64(0)}
	for op, holds := range map[string]func(uint64) bool{
		"EQ": func(v uint64) bool { return v == edge }, "NE": func(v uint64) bool { return v != edge },
		"LT": func(v uint64) bool { return v < edge }, "LE": func(v uint64) bool { return v <= edge },
		"GT": func(v uint64) bool { return v > edge }, "GE": func(v uint64) bool { return v >= edge },
		"MASKED_EQ": func(v uint64) bool { return v&edge == 1<<32 },
	} {
		code := compiled(t, `{"defaultAction":"SCMP_ACT_ERRNO","syscalls":[{"names":["write"],"action":"SCMP_ACT_ALLOW",
			"args":[{"index":2,"op":"SCMP_CMP_`+op+`","value":4294967301,"valueTwo":4294967296}]}]}`, machine{})
		for _, v := range values {
			want := uint32(deny)
			if holds(v) {
				want = allow
			}
			if got := interpret(t, code, architecture, unix.SYS_WRITE, 0, 0, v); got != want {
				t.Errorf("filter action for the comparison %#x %s %#x = %#x, want %#x", v, op, uint64(edge), got, want)
			}
		}
	}
}

func TestConditionsAreCombinedAsInRunc(t *testing.T) {
	code := compiled(t, `{"defaultAction":"SCMP_ACT_ERRNO","syscalls":[
		{"names":["read"],"action":"SCMP_ACT_ALLOW","args":[{"index":0,"op":"SCMP_CMP_EQ","value":1},{"index":1,"op":"SCMP_CMP_EQ","value":2}]},
		{"names":["write"],"action":"SCMP_ACT_ALLOW","args":[{"index":0,"op":"SCMP_CMP_EQ","value":1},{"index":0,"op":"SCMP_CMP_EQ","value":2}]},
		{"names":["write"],"action":"SCMP_ACT_LOG","args":[{"index":0,"op":"SCMP_CMP_EQ","value":3}]},
		{"names":["close"],"action":"SCMP_ACT_LOG","args":[{"index":0,"op":"SCMP_CMP_EQ","value":3}]},
		{"name":"close","action":"SCMP_ACT_ALLOW","args":null},
		{"names":["exit_group"],"action":"SCMP_ACT_ALLOW"}]}`, machine{})
	for name, c := range map[string]struct {
		number uint32
		args   []uint64
		want   uint32
	}{
		"both hold":                   {unix.SYS_READ, []uint64{1, 2}, allow},
		"one of two conditions holds": {unix.SYS_READ, []uint64{1, 3}, deny},
		"either of one":               {unix.SYS_WRITE, []uint64{1}, allow},
		"or the other":                {unix.SYS_WRITE, []uint64{2}, allow},
		"the next rule":               {unix.SYS_WRITE, []uint64{3}, unix.SECCOMP_RET_LOG},
		"no rule matches":             {unix.SYS_WRITE, []uint64{4}, deny},
		"without a condition":         {unix.SYS_CLOSE, []uint64{3}, allow},
		"not named":                   {unix.SYS_DUP, nil, deny},
		"later than named":            {unix.SYS_WRITE + 400, nil, absent},
		"x32":                         {x32 | unix.SYS_READ, []uint64{1, 2}, absent},
	} {
		if got := interpret(t, code, architecture, c.number, c.args...); got != c.want {
			t.Errorf("%s: filter action = %#x, want %#x", name, got, c.want)
		}
	}
	if got := interpret(t, code, unix.AUDIT_ARCH_MIPS, unix.SYS_READ, 1, 2); got != absent {
		t.Errorf("wrong action for another architecture: %#x", got)
	}
}

func TestRulesHonorIncludesAndExcludes(t *testing.T) {
	const body = `{"defaultAction":"SCMP_ACT_ERRNO","defaultErrnoRet":38,"syscalls":[
		{"names":["mount","no_such_call"],"action":"SCMP_ACT_ALLOW","includes":{"caps":["CAP_SYS_ADMIN"]}},
		{"names":["bpf"],"action":"SCMP_ACT_ERRNO","errnoRet":7,"excludes":{"caps":["CAP_BPF"]}},
		{"names":["ptrace"],"action":"SCMP_ACT_ALLOW","includes":{"minKernel":"4.8"}},
		{"names":["sync"],"action":"SCMP_ACT_KILL_PROCESS","includes":{"arches":["` + nativeArch + `"]}},
		{"names":["getpid"],"action":"SCMP_ACT_ALLOW","excludes":{"arches":["` + nativeArch + `"]}}]}`
	const usual = unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)
	for name, c := range map[string]struct {
		m      machine
		number uint32
		want   uint32
	}{
		"without the capability":      {machine{}, unix.SYS_MOUNT, usual},
		"with the capability":         {machine{caps: []string{"CAP_SYS_ADMIN"}}, unix.SYS_MOUNT, allow},
		"not excluded":                {machine{}, unix.SYS_BPF, unix.SECCOMP_RET_ERRNO | 7},
		"excluded":                    {machine{caps: []string{"CAP_BPF"}}, unix.SYS_BPF, usual},
		"an old kernel":               {machine{kernel: [2]int{4, 7}}, unix.SYS_PTRACE, usual},
		"exactly that kernel":         {machine{kernel: [2]int{4, 8}}, unix.SYS_PTRACE, allow},
		"a newer kernel":              {machine{kernel: [2]int{6, 1}}, unix.SYS_PTRACE, allow},
		"this architecture":           {machine{}, unix.SYS_SYNC, unix.SECCOMP_RET_KILL_PROCESS},
		"all but this architecture's": {machine{}, unix.SYS_GETPID, usual},
	} {
		if got := interpret(t, compiled(t, body, c.m), architecture, c.number); got != c.want {
			t.Errorf("%s: filter action = %#x, want %#x", name, got, c.want)
		}
	}
}

func Test32BitProgramsUseTheirOwnSyscallNumbers(t *testing.T) {
	isolatetest.SkipUnless(t, len(numbers32) > 0, "an architecture that runs 32-bit binaries")
	code := compiled(t, `{"defaultAction":"SCMP_ACT_ERRNO","archMap":[{"architecture":"`+nativeName+`","subArchitectures":["`+otherName+`"]}],
		"syscalls":[{"names":["mkdir","mkdirat"],"action":"SCMP_ACT_ALLOW"}]}`, machine{})
	for _, c := range numbers32 {
		want := uint32(deny)
		if c.name == "mkdir" || c.name == "mkdirat" {
			want = allow
		}
		if got := interpret(t, code, architecture32, c.number); got != want && got != absent {
			t.Errorf("%s: filter action = %#x, want %#x", c.name, got, want)
		}
	}
}

// Docker ignores rules that repeat the default action, uses EPERM if a rule has no errno, and matches only the native
// architecture.
func TestRuleSemanticsMatchDocker(t *testing.T) {
	code := compiled(t, `{"defaultAction":"SCMP_ACT_ERRNO","defaultErrnoRet":38,"architectures":["`+nativeName+`","`+otherName+`"],"syscalls":[
		{"names":["ptrace"],"action":"SCMP_ACT_ERRNO","errnoRet":38},
		{"names":["ptrace"],"action":"SCMP_ACT_ALLOW","args":[{"index":0,"op":"SCMP_CMP_MASKED_EQ","value":15,"valueTwo":241}]},
		{"names":["mount"],"action":"SCMP_ACT_ERRNO","comment":"as Docker and Podman write it","errno":"EPERM"},
		{"names":["exit"],"action":"SCMP_ACT_ALLOW","includes":{"arches":["`+nativeArch+`"]}}]}`, machine{})
	const exit32 = 1
	for what, got := range map[string][2]uint32{
		"an exception from the default": {interpret(t, code, architecture, unix.SYS_PTRACE, 1), allow},
		"no exception from the default": {interpret(t, code, architecture, unix.SYS_PTRACE, 2), absent},
		"an error without a number":     {interpret(t, code, architecture, unix.SYS_MOUNT), deny},
		"a 32-bit program":              {interpret(t, code, architecture32, exit32), allow},
	} {
		if len(numbers32) == 0 && what == "a 32-bit program" {
			continue
		}
		if got[0] != got[1] {
			t.Errorf("%s: filter action = %#x, want %#x", what, got[0], got[1])
		}
	}
}

func TestInvalidProfileErrorsNameTheField(t *testing.T) {
	for body, want := range map[string]string{
		`{`:               "unexpected EOF",
		`{"syscalls":[]}`: "defaultAction: is missing",
		`{"defaultAction":"SCMP_ACT_ALLOW","syscals":[]}`:                             `unknown field "syscals"`,
		`{"defaultAction":"SCMP_ACT_X"}`:                                              `defaultAction: "SCMP_ACT_X"`,
		`{"defaultAction":"SCMP_ACT_NOTIFY"}`:                                         `defaultAction: "SCMP_ACT_NOTIFY"`,
		`{"defaultAction":7}`:                                                         "defaultAction",
		`{"defaultAction":"SCMP_ACT_ERRNO","defaultErrnoRet":5000}`:                   "errno 5000",
		`{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"action":"SCMP_ACT_ALLOW"}]}`: "syscalls[0].names: is empty",
		`{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["read"]}]}`:          "syscalls[0].action: is missing",
		`{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["read"],"action":"SCMP_ACT_ALLOW","args":[{"index":6,"op":"SCMP_CMP_EQ"}]}]}`: "syscalls[0].args[0].index: 6",
		`{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["read"],"action":"SCMP_ACT_ALLOW","args":[{"index":0,"op":"EQ"}]}]}`:          `syscalls[0].args[0].op: unknown operator "EQ"`,
		`{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["read"],"action":"SCMP_ACT_ALLOW","includes":{"minKernel":"four"}}]}`:         "syscalls[0].includes.minKernel",
		`{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["read"],"action":"SCMP_ACT_ALLOW","excludes":{"caps":["SYS_ADMIN"]}}]}`:       "syscalls[0].excludes.caps[0]",
		`{"defaultAction":"SCMP_ACT_ALLOW","archMap":[{"architecture":"SCMP_ARCH_S390X","subArchitectures":["SCMP_ARCH_S390"]}]}`:              "archMap",
		`{"defaultAction":"SCMP_ACT_ALLOW"} {}`: "unexpected data after the profile",
	} {
		if _, err := Compile([]byte(body), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", body, err, want)
		}
	}
}

// The test profile has the format of Docker's default profile and uses all of its features.
func TestDockerProfileFitsKernelLimit(t *testing.T) {
	body, err := os.ReadFile("testdata/profile.json")
	if err != nil {
		t.Fatal(err)
	}
	code, err := Compile(body, []string{"CAP_CHOWN"})
	if err != nil || len(code) == 0 || len(code)/8 > maxFilter {
		t.Fatalf("%d instructions, %v", len(code)/8, err)
	}
	p := compiled(t, string(body), machine{kernel: [2]int{6, 1}})
	for name, c := range map[string]struct {
		number uint32
		arg    uint64
		want   uint32
	}{
		"read":             {unix.SYS_READ, 0, allow},
		"mount":            {unix.SYS_MOUNT, 0, deny},
		"a thread":         {unix.SYS_CLONE, unix.CLONE_THREAD, allow},
		"a namespace":      {unix.SYS_CLONE, unix.CLONE_NEWUSER, deny},
		"a new clone":      {unix.SYS_CLONE3, 0, absent},
		"a personality":    {unix.SYS_PERSONALITY, 8, allow},
		"another":          {unix.SYS_PERSONALITY, 0x40000, deny},
		"a vsock":          {unix.SYS_SOCKET, unix.AF_VSOCK, deny},
		"an IP socket":     {unix.SYS_SOCKET, unix.AF_INET, allow},
		"ptrace since 4.8": {unix.SYS_PTRACE, 0, allow},
	} {
		if got := interpret(t, p, architecture, c.number, c.arg); got != c.want {
			t.Errorf("%s: filter action = %#x, want %#x", name, got, c.want)
		}
	}
}

func FuzzCompile(f *testing.F) {
	f.Add([]byte(`{"defaultAction":"SCMP_ACT_ERRNO","syscalls":[{"names":["read"],"action":"SCMP_ACT_ALLOW","args":[{"index":0,"op":"SCMP_CMP_EQ","value":1}]}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		code, err := Compile(body, nil)
		if err == nil && (len(code) == 0 || len(code)%8 != 0 || len(code) > 8*maxFilter) {
			t.Fatalf("invalid filter size of %d bytes", len(code))
		}
	})
}
