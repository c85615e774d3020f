package seccomp

import "testing"

// A rule for a system call also applies when a 32-bit program makes that call through socketcall or ipc.
func TestRulesApplyToMultiplexedCalls(t *testing.T) {
	code := compiled(t, `{"defaultAction":"SCMP_ACT_ALLOW","architectures":["`+nativeName+`","`+otherName+`"],"syscalls":[
		{"names":["connect","shmat"],"action":"SCMP_ACT_ERRNO"}]}`, machine{})
	const socketcall, ipc = 102, 117
	for _, c := range []struct {
		number uint32
		which  uint64
		want   uint32
	}{{socketcall, 3, deny}, {socketcall, 2, allow}, {ipc, 21, deny}, {ipc, 1<<16 | 21, deny}, {ipc, 22, allow}} {
		if got := interpret(t, code, architecture32, c.number, c.which); got != c.want {
			t.Errorf("filter action for operation %d of system call %d = %#x, want %#x", c.which, c.number, got, c.want)
		}
	}
}
