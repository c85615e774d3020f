package usage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
)

// withoutPrograms names an environment variable that turns the test binary into a wrapper. If the variable is set, the
// binary blocks the attachment of eBPF programs and then executes its arguments as a command.
const withoutPrograms = "MUSTER_E2E_WITHOUT_PROGRAMS"

// becomeWithoutPrograms installs the seccomp filter and executes args. It returns only on failure.
func becomeWithoutPrograms(args []string) error {
	const attach, link = 17, 28 // BPF_RAW_TRACEPOINT_OPEN, BPF_LINK_CREATE; cgroup v2 device filters use neither
	load := func(at uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: at}
	}
	skipUnless := func(k uint32, n uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: k, Jf: n}
	}
	answer := func(k uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: k}
	}
	refuse := answer(unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM))
	filter := []unix.SockFilter{
		load(0), skipUnless(unix.SYS_BPF, 5), // syscall number
		load(16), skipUnless(attach, 1), refuse, // first syscall argument
		skipUnless(link, 1), refuse,
		answer(unix.SECCOMP_RET_ALLOW),
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return fmt.Errorf("seccomp: %w", errno)
	}
	return syscall.Exec(args[0], args, os.Environ())
}

// If the kernel denies eBPF, the daemon logs one warning and omits some metrics. It measures tasks from cgroup files
// instead, and oversubscription still works.
func TestDeniedEBPFLogsOneWarning(t *testing.T) {
	isolatetest.NeedRoot(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program, err := filepath.Abs(e2e.Binary)
	if err != nil {
		t.Fatal(err)
	}
	wrapper := filepath.Join(t.TempDir(), "muster")
	script := fmt.Sprintf("#!/bin/sh\n%s=1 exec %s %s \"$@\"\n", withoutPrograms, self, program)
	if err := os.WriteFile(wrapper, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	c := e2e.StartClusterWith(t, testbed.Config{Muster: wrapper, Args: []string{"--oversubscription", "on"}})
	d := c.AwaitLeader()
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.RunTask("busy", "while :; do :; done")
	var u struct {
		Source string
		Tasks  []struct {
			CPUSeconds float64 `json:"cpu_seconds"`
		}
	}
	e2e.Await(t, "the task's usage", func() bool {
		return d.GetJSON(t.Context(), "/muster/v1/usage", &u) == nil && len(u.Tasks) == 1 && u.Tasks[0].CPUSeconds > .05
	})
	if u.Source != "cgroup" {
		t.Errorf("usage source = %s, want cgroup", u.Source)
	}
	e2e.Await(t, "the node's revocable resources", func() bool { return oversubscriptionOf(d).Now.Allocated.CPUs > 0 })
	if s := f.Status("busy"); s.GetState() != mesos.TaskState_TASK_RUNNING {
		t.Errorf("task state = %v, want TASK_RUNNING", s)
	}
	var warnings []string
	for line := range strings.Lines(d.LogTail(1 << 20)) {
		if strings.Contains(line, "level=WARN") && (strings.Contains(line, "eBPF") || strings.Contains(line, "measured")) {
			warnings = append(warnings, line)
		}
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "collecting task metrics from cgroup files") || !strings.Contains(warnings[0], "not permitted") {
		t.Errorf("%d warnings: %q", len(warnings), warnings)
	}
}
