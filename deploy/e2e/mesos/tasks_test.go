package mesos

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

func userAndEnvironment(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.LaunchOne("who", "", func(info *mesos.TaskInfo) {
		info.Command = &mesos.CommandInfo{
			Value: new(`id -un; pwd; echo "$GREETING, $0"; touch mine; test -w /etc && echo writes; cat /proc/self/status; env`),
			User:  new("nobody"),
			Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{
				{Name: new("GREETING"), Value: new("good day\tto 'you'")},
			}},
		}
	})
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "who")
	out := d.AwaitSandboxFile(f.ID(), "who", "stdout")
	for _, want := range []string{"nobody\n/mnt/mesos/sandbox\ngood day\tto 'you', sh\n", "NoNewPrivs:\t1\n", "MESOS_SANDBOX=", "MESOS_TASK_ID=who\n"} {
		if !strings.Contains(out, want) {
			t.Errorf("did not find %q in %s", want, out)
		}
	}
	if strings.Contains(out, "writes") {
		t.Error("a task was able to write to /etc, which should be read-only")
	}
	f.LaunchOne("argv", "", func(info *mesos.TaskInfo) {
		info.Command = &mesos.CommandInfo{Shell: new(false), Value: new("/bin/echo"), Arguments: []string{"echo", "$HOME", "a  b"}}
	})
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "argv")
	d.AwaitSandboxFile(f.ID(), "argv", "stdout", "$HOME a  b\n")
	f.LaunchOne("stranger", "true", func(info *mesos.TaskInfo) { info.Command.User = new("no such user") })
	f.AwaitState(mesos.TaskState_TASK_FAILED, "stranger")
	if m := f.Status("stranger").GetMessage(); !strings.Contains(m, "no such user") {
		t.Errorf("unexpected status message %q", m)
	}
}

func outOfMemory(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.LaunchOne("greedy", "tail /dev/zero")
	f.AwaitState(mesos.TaskState_TASK_FAILED, "greedy")
	s := f.Status("greedy")
	if s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY || s.GetSource() != mesos.TaskStatus_SOURCE_AGENT {
		t.Errorf("%v", s)
	}
	if !strings.Contains(strings.ToLower(s.GetMessage()), "memory") {
		t.Errorf("unexpected status message %q", s.GetMessage())
	}
}

func killing(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	grace := func(s time.Duration) func(*mesos.TaskInfo) {
		return func(info *mesos.TaskInfo) {
			info.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(s))}}
		}
	}
	f.RunTask("polite", "trap 'echo bye; exit 0' TERM; echo ready; while :; do sleep 0.05; done", grace(e2e.Timeout))
	f.RunTask("deaf", "trap '' TERM; echo ready; while :; do sleep 0.05; done", grace(1500*time.Millisecond))
	d.AwaitSandboxFile(f.ID(), "polite", "stdout", "ready") // the tasks print "ready" after setting their traps
	d.AwaitSandboxFile(f.ID(), "deaf", "stdout", "ready")
	deaf := e2e.AwaitUsage(t, d, "deaf")["deaf"].PID
	begun := time.Now()
	for _, id := range []string{"polite", "deaf"} {
		if err := f.Session.Kill(t.Context(), &mesos.TaskID{Value: new(id)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	f.AwaitState(mesos.TaskState_TASK_KILLED, "polite")
	f.AwaitState(mesos.TaskState_TASK_KILLED, "deaf")
	if took := time.Since(begun); took < 1500*time.Millisecond {
		t.Errorf("the task was killed after %v, before its grace period ended", took)
	}
	for _, id := range []string{"polite", "deaf"} {
		states := f.StatesOf(id)
		if n := len(states); n < 3 || !slices.Equal(states[n-3:], []mesos.TaskState{mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_KILLING, mesos.TaskState_TASK_KILLED}) {
			t.Errorf("%s had unexpected states %v", id, states)
		}
	}
	d.AwaitSandboxFile(f.ID(), "polite", "stdout", "bye")
	gone(t, deaf)
	if err := f.Session.Kill(t.Context(), &mesos.TaskID{Value: new("nobody")}, nil); err != nil {
		t.Fatal(err)
	}
	f.AwaitState(mesos.TaskState_TASK_UNKNOWN, "nobody")
}

func teardown(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	ids := f.Launch("", "doomed", 3, "trap '' TERM; sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, ids...)
	found := e2e.AwaitUsage(t, d, ids...)
	if err := f.Session.Teardown(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, u := range found {
		gone(t, u.PID)
	}
	<-f.Closed // the cluster closes the stream
}

func gone(t *testing.T, pid int) {
	t.Helper()
	e2e.Await(t, "the exit of process "+strconv.Itoa(pid), func() bool { return unix.Kill(pid, 0) != nil })
}

// measured checks that the usage that muster reports matches the kernel's accounting. It waits until the task is idle
// and both values are stable, and ignores samples from before the task allocated its memory.
func measured(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	const held = 16 << 20 // memory that the task holds, in bytes
	f.RunTask("busy", "timeout 4 sh -c 'while :; do :; done'; head -c "+strconv.Itoa(held)+" /dev/zero > /tmp/x; x=$(head -c 1000000 /tmp/x | tr '\\0' a); echo idle; sleep 1000", func(info *mesos.TaskInfo) {
		info.Resources[0].Scalar.Value = proto.Float64(2)
	})
	d.AwaitSandboxFile(f.ID(), "busy", "stdout", "idle")
	var got e2e.TaskUsage
	var kernel float64
	e2e.Await(t, "the kernel's CPU time and the memory usage to be reported", func() bool {
		got = e2e.AwaitUsage(t, d, "busy")["busy"]
		kernel = cpuOf(t, got.ContainerID)
		return math.Abs(got.CPUSeconds-kernel) <= 0.02*kernel && got.MemTotal >= 1<<20
	})
	t.Logf("CPU: %.3f s reported, %.3f s according to the kernel; memory: %.1f MB in use, %.1f MB in total", got.CPUSeconds, kernel, got.WorkingSet/(1<<20), got.MemTotal/(1<<20))
	if kernel < 0.3 {
		t.Errorf("the busy task used only %.3f s of CPU time in 4 s, want at least 0.3 s", kernel)
	}
	if got.MemTotal > 32<<20 || got.WorkingSet > got.MemTotal || got.Allocated != 32<<20 || got.Processes < 2 {
		t.Errorf("%+v", got)
	}
	// The task must really be idle for the comparison to be valid.
	if again := cpuOf(t, got.ContainerID); again-kernel > 0.05 {
		t.Errorf("expected the task to be idle, but its CPU time rose from %.3f s to %.3f s", kernel, again)
	}
}

// cpuOf returns a container's CPU time in seconds, as accounted by the kernel.
func cpuOf(t *testing.T, container string) float64 {
	t.Helper()
	read := func(pattern string) string {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			return ""
		}
		b, err := os.ReadFile(files[0])
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	text, unit := strings.TrimSpace(read("/sys/fs/cgroup/cpuacct/*/"+container+"/cpuacct.usage")), 1e9
	if text == "" {
		stat := read("/sys/fs/cgroup/*/" + container + "/cpu.stat")
		_, rest, _ := strings.Cut(stat, "usage_usec ")
		text, _, _ = strings.Cut(rest, "\n")
		unit = 1e6
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		t.Fatalf("failed to read the kernel's CPU accounting for %s: %v", container, err)
	}
	return n / unit
}
