package usage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
)

// revocableCgroup is the cgroup for the tasks of these tests. Concurrent tests of other packages use sibling cgroups.
var revocableCgroup = fmt.Sprintf("muster/test-lending-%d", os.Getpid())

// lender starts a node with oversubscription enabled. The role "web" reserves 1.8 of the node's 2 CPUs, and six
// sevenths of its memory. unit is one seventh of the memory, in MB.
func lender(t *testing.T, unit uint64, settings ...string) *e2e.Node {
	t.Helper()
	isolatetest.SkipUnless(t, runtime.NumCPU() >= 2, "two CPUs")
	t.Setenv("MUSTER_CGROUPS_ROOT", revocableCgroup) // also inherited by `muster purge`
	resources := fmt.Sprintf("cpus(web):1.8;cpus:0.2;mem(web):%d;mem:%d;disk:4096", 6*unit, unit)
	c := e2e.StartClusterWith(t, testbed.Config{Resources: resources, Args: append([]string{
		"--oversubscription", "on", "--oversubscription-estimator", "share", "--oversubscription-step", "1s", "--oversubscription-horizon", "10s",
		"--oversubscription-warm", "2s", "--oversubscribed-resources-interval", "1s",
		"--oversubscription-system-cpus", "0"}, settings...)})
	return c.AwaitLeader()
}

// part returns the given amount of a revocable or non-revocable resource from an offer.
func part(o *mesos.Offer, name string, amount float64, revocable bool) *mesos.Resource {
	for _, r := range o.GetResources() {
		if r.GetName() == name && (r.GetRevocable() != nil) == revocable && r.GetScalar().GetValue() >= amount {
			r = proto.CloneOf(r)
			r.Scalar.Value = &amount
			return r
		}
	}
	return nil
}

// job returns a task with the given resources.
func job(o *mesos.Offer, id, command string, resources ...*mesos.Resource) *mesos.TaskInfo {
	info := e2e.ShellTask(o, id, command)
	info.Resources = resources
	return info
}

// unblockTask unblocks a task that is waiting on its named pipe.
func unblockTask(d *e2e.Node, f *e2e.Framework, task string) {
	d.T.Helper()
	pipe := filepath.Join(d.Sandbox(f.ID(), task), "go")
	e2e.Await(d.T, "the pipe of "+task, func() bool {
		s, err := os.Stat(pipe)
		return err == nil && s.Mode()&fs.ModeNamedPipe != 0
	})
	w, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err == nil {
		_, err = w.WriteString("go\n")
	}
	if err != nil {
		d.T.Fatal(err)
	}
	d.T.Cleanup(func() { w.Close() }) // keep the writer open, because the task may not have read yet
}

// oversubscriptionReport is the response of /muster/v1/oversubscription.
type oversubscriptionReport struct {
	Now struct {
		Machine       amounts
		Used          amounts
		Allocated     amounts
		Lent          amounts `json:"revocable"`
		RevocableUsed amounts `json:"revocable_used"`
	}
	Corrections []struct {
		Time           time.Time
		Action, Reason string
		Task           string `json:"task_id"`
	}
}

type amounts struct {
	CPUs float64
	Mem  float64 `json:"mem_bytes"`
}

func oversubscriptionOf(d *e2e.Node) (v oversubscriptionReport) {
	d.T.Helper()
	if err := d.GetJSON(d.T.Context(), "/muster/v1/oversubscription", &v); err != nil {
		d.T.Logf("oversubscription: %v", err) // the caller retries
	}
	return v
}

// indexOf returns the index of the first QoS correction with the given action, or -1 if there is none. If task is not
// empty, the correction must also be for that task.
func (l oversubscriptionReport) indexOf(action, task string) int {
	for i, c := range l.Corrections {
		if c.Action == action && (task == "" || c.Task == task) {
			return i
		}
	}
	return -1
}

// awaitIdle returns the cgroup setting that restricts a task to otherwise idle CPU time, or "" if there is none.
func awaitIdle(d *e2e.Node, task string) (how string) {
	d.T.Helper()
	var u struct {
		Tasks []struct {
			Task string `json:"task_id"`
			PID  int    `json:"pid"`
		}
	}
	pid := 0
	e2e.Await(d.T, "the process of "+task, func() bool {
		if d.GetJSON(d.T.Context(), "/muster/v1/usage", &u) != nil {
			return false
		}
		for _, e := range u.Tasks {
			if e.Task == task {
				pid = e.PID
			}
		}
		return pid != 0
	})
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if err != nil {
		d.T.Fatal(err)
	}
	dir := ""
	for line := range strings.Lines(string(text)) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if slices.Contains(strings.Split(f[1], ","), "cpu") {
			dir = filepath.Join("/sys/fs/cgroup/cpu", f[2])
			break
		}
		if f[0] == "0" {
			dir = filepath.Join("/sys/fs/cgroup", f[2])
		}
	}
	for file, lowest := range map[string]string{"cpu.idle": "1", "cpu.shares": "2", "cpu.weight": "1"} {
		value, err := os.ReadFile(filepath.Join(dir, file))
		if err == nil && strings.TrimSpace(string(value)) == lowest {
			return file
		}
	}
	return ""
}

const (
	waiting  = "mkfifo go; read x < go; "
	spinning = "exec taskset -c %d sh -c 'while :; do :; done'"
)

// batch subscribes a framework that accepts revocable resources.
func batch(t *testing.T, d *e2e.Node) *e2e.Framework {
	return e2e.Subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_REVOCABLE_RESOURCES.Enum()})
	})
}

func owner(t *testing.T, d *e2e.Node) *e2e.Framework {
	return e2e.Subscribe(t, d, client.JSON, func(info *mesos.FrameworkInfo) { info.Roles = []string{"web"} })
}

// expectEvicted waits for a task to terminate and checks that it was preempted.
func expectEvicted(f *e2e.Framework, id, why string) {
	f.T.Helper()
	f.AwaitState(mesos.TaskState_TASK_GONE, id)
	if s := f.Status(id); s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_PREEMPTED || s.GetSource() != mesos.TaskStatus_SOURCE_AGENT || !strings.Contains(s.GetMessage(), why) {
		f.T.Errorf("%s has an unexpected final status: %v", id, s)
	}
}

// Resources that the role "web" has reserved but does not use are offered as revocable, and revocable tasks run on idle
// CPU time. The benchmark measure/cpu-reclaim checks what happens when web's tasks have to wait for a CPU.
func TestRevocableCPUIsOfferedAtTheLowestPriority_Long(t *testing.T) {
	d := lender(t, 1024)
	web := owner(t, d)
	o := web.AwaitOfferWith(1.8, 6144, false)
	if part(o, "cpus", 0.001, true) != nil {
		t.Fatalf("a framework without the capability was offered revocable resources: %v", o.GetResources())
	}
	web.RunTasks(o, job(o, "server", "sleep 100000", part(o, "cpus", 1.78, false), part(o, "mem", 3072, false)))

	b := batch(t, d)
	o = b.AwaitOfferWith(0.9, 128, true)
	if got := e2e.ScalarOf(o, "cpus", false); got > 0.2 {
		t.Errorf("the offer contains %v non-revocable CPUs, want at most 0.2 because other tasks hold the rest", got)
	}
	b.RunTasks(o, job(o, "extra", "sleep 100000", part(o, "cpus", 0.9, true), part(o, "mem", 64, true)))
	if awaitIdle(d, "extra") == "" {
		t.Error("the revocable task runs at normal CPU priority, want the lowest")
	}
	if how := awaitIdle(d, "server"); how != "" {
		t.Errorf("the non-revocable task runs with the lowest %s, want normal CPU priority", how)
	}
	web.AwaitOfferWith(0.02, 0, false) // the reservation is still offered to its role
	web.CheckUndisturbed("server")
}

// Memory cannot be taken back from a running task. So when a role starts to use its reserved memory and memory runs
// short, the revocable tasks are evicted, youngest first. The test sets a memory limit on the tasks' cgroup, so that
// other processes on the machine do not affect the result.
func TestRevocableMemoryIsReclaimedByEviction_Long(t *testing.T) {
	const (
		unit, mb            = 200 << 20, 200.
		limit, wanted, held = 4 * unit, 3 * unit, unit / 10
	)
	d := lender(t, mb, "--qos-memory-high", "0.5", "--qos-correction-interval-min", "2s")
	hold := func(bytes uint64) string { // dd keeps its buffer while nothing reads the pipe
		return fmt.Sprintf("dd if=/dev/zero bs=%d count=1 | sleep 100000", bytes)
	}
	web := owner(t, d)
	o := web.AwaitOfferWith(1, 5*mb, false)
	web.RunTasks(o, job(o, "server", waiting+hold(wanted), part(o, "cpus", 1, false), part(o, "mem", 5*mb, false)))
	limitMemory(t, limit)
	e2e.Await(t, "the node to notice the memory limit", func() bool { return oversubscriptionOf(d).Now.Machine.Mem == limit })

	b := batch(t, d)
	o = b.AwaitOfferWith(0.2, .4*mb, true)
	b.RunTasks(o, job(o, "older", hold(held), part(o, "cpus", 0.1, true), part(o, "mem", .16*mb, true)),
		job(o, "younger", hold(held), part(o, "cpus", 0.1, true), part(o, "mem", .16*mb, true)))
	b.AwaitOfferWith(0, 32, true)
	e2e.Await(t, "the revocable tasks to use their memory", func() bool { return oversubscriptionOf(d).Now.RevocableUsed.Mem >= float64(2*held) })
	rescinded := b.Count(func() int { return b.Rescinded })
	wants := time.Now()
	unblockTask(d, web, "server")
	expectEvicted(b, "younger", "MB are in use")
	expectEvicted(b, "older", "MB are in use")
	e2e.Await(t, "revocable memory to drop to zero and its offer to be rescinded", func() bool {
		return oversubscriptionOf(d).Now.Lent.Mem == 0 && b.Count(func() int { return b.Rescinded }) > rescinded
	})
	var l oversubscriptionReport
	e2e.Await(t, "the non-revocable task to get all its memory", func() bool { l = oversubscriptionOf(d); return l.Now.Used.Mem >= float64(wanted) })
	if l.indexOf("evict", "younger") > l.indexOf("evict", "older") {
		t.Errorf("expected the younger task to be evicted before the older one: %+v", l.Corrections)
	}
	for _, c := range l.Corrections {
		t.Logf("%s %s after %v: %s", c.Action, c.Task, c.Time.Sub(wants).Round(10*time.Millisecond), c.Reason)
	}
	web.CheckUndisturbed("server")
}

// limitMemory sets a memory limit on the parent cgroup of this test's tasks. That cgroup exists only while at least one
// task runs.
func limitMemory(t *testing.T, bytes int) {
	t.Helper()
	file, unlimited := filepath.Join("/sys/fs/cgroup/memory", revocableCgroup, "memory.limit_in_bytes"), "-1"
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil {
		file, unlimited = filepath.Join("/sys/fs/cgroup", revocableCgroup, "memory.max"), "max"
	}
	if err := os.WriteFile(file, []byte(strconv.Itoa(bytes)), 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.WriteFile(file, []byte(unlimited), 0); err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Error(err)
		}
	})
}
