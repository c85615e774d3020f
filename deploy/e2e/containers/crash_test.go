package containers

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
	"muster/isolate/lib/crash"
	"muster/node/client"
	"muster/offers/mesos"
)

// death is a crash point at which a daemon or a shim is killed.
type death struct {
	step crash.Step
	kill bool            // the crash point is reached while the task is being killed
	shim mesos.TaskState // expected task state if the shim dies; 0 if the daemon dies
}

// deaths lists the crash points in the order of a task's lifecycle.
var deaths = []death{
	{step: crash.LaunchReceived}, {step: crash.LaunchWritten}, {step: crash.SandboxCreated},
	{step: crash.Prepared("image")}, {step: crash.Prepared("network")}, {step: crash.Prepared("volume")}, {step: crash.Prepared("fetch")},
	{step: crash.TaskWritten}, {step: crash.ShimStarted}, {step: crash.Started}, {step: crash.RunningWritten},
	{step: crash.KillWritten, kill: true}, {step: crash.Signalled, kill: true},
	{step: crash.ExitObserved}, {step: crash.ExitWritten}, {step: crash.ExitSent}, {step: crash.Killed}, {step: crash.MovedToTrash}, {step: crash.Destroyed},
	{step: crash.CleanedUp("volume")}, {step: crash.CleanedUp("network")}, {step: crash.CleanedUp("image")},
	{step: crash.AckReceived}, {step: crash.AckWritten},
	{step: crash.ShimLocked, shim: mesos.TaskState_TASK_FAILED}, {step: crash.ShimStaged, shim: mesos.TaskState_TASK_FAILED},
	{step: crash.ShimCreated, shim: mesos.TaskState_TASK_FAILED}, {step: crash.ShimWritten, shim: mesos.TaskState_TASK_FAILED},
	{step: crash.ShimCommandStarted, shim: mesos.TaskState_TASK_FAILED}, {step: crash.ShimReported, shim: mesos.TaskState_TASK_FINISHED},
	{step: crash.ShimExitObserved, shim: mesos.TaskState_TASK_FAILED}, {step: crash.ShimExitWritten, shim: mesos.TaskState_TASK_FINISHED},
}

// podDeaths lists the crash points that behave differently for a task in a pod.
var podDeaths = []death{
	{step: crash.LaunchWritten}, {step: crash.ShimStarted}, {step: crash.Started}, {step: crash.Signalled, kill: true},
	{step: crash.ExitObserved}, {step: crash.ExitWritten},
	{step: crash.ShimCreated, shim: mesos.TaskState_TASK_FAILED}, {step: crash.ShimExitWritten, shim: mesos.TaskState_TASK_FINISHED},
}

// crashTest holds the setup of a crash test: a framework that is connected to one node, and a second node, the victim,
// that crashes and restarts.
type crashTest struct {
	*testing.T
	victim *e2e.Node
	f      *e2e.Framework
	image  string
	file   string // file that names the crash point for the victim or its shim
	side   string // directory in which each task appends a line to its own file whenever it runs
	uri    string
	n      int
	before map[string]bool // host resources that belong to the long-running tasks
}

// Killing a daemon or a shim at any step of a task's lifecycle leaks nothing. Each task runs at most once, and its
// framework receives exactly one terminal state.
func TestDaemonKilledAtEveryStep_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	program, err := os.ReadFile(e2e.Binary)
	if err != nil || bytes.Contains(program, []byte(crash.Variable)) {
		t.Fatalf("expected the release binary %s to be built without crash injection (read error: %v)", e2e.Binary, err)
	}
	images := registry.New(t)
	dir := t.TempDir()
	k := &crashTest{T: t, file: filepath.Join(dir, "step"), side: filepath.Join(dir, "side"), uri: "file://" + filepath.Join(dir, "payload")}
	k.image = images.Push("tests/look:1", registry.LookImage(t, v1.Config{}))
	if err := os.Mkdir(k.side, 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "payload"), []byte("fetched\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Muster: e2e.OtherBinary(t), Args: []string{"--host-path-volumes", k.side}})
	k.victim = c.OtherNode(c.AwaitLeader())
	k.victim.Kill()
	k.victim.Env = []string{crash.Variable + "=" + k.file}
	k.victim.MustStart()
	k.f = e2e.Subscribe(t, c.AwaitLeader(), client.Protobuf, nil) // subscribe only now, to avoid stale offers
	steady, pod := k.launch("sleep", false), k.launch("sleep", true)
	o := k.f.TakeOffer(k.victim.IP)
	own := e2e.ShellTask(o, "custom", "")
	e2e.WithCustomExecutor(t, "e")(own)
	if err := k.f.Session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(own)); err != nil {
		t.Fatal(err)
	}
	k.f.AwaitState(mesos.TaskState_TASK_RUNNING, steady, pod, "custom")
	k.before = k.heldResources()
	for _, d := range deaths {
		t.Run(string(d.step), func(t *testing.T) { k.checkCrash(t, d, false) })
	}
	for _, d := range podDeaths {
		t.Run("in a pod "+string(d.step), func(t *testing.T) { k.checkCrash(t, d, true) })
	}
	for _, id := range []string{steady, pod, "custom"} {
		s := k.f.Status(id)
		if s.GetState() != mesos.TaskState_TASK_RUNNING || id != "custom" && k.runs(id) != 1 {
			t.Errorf("expected the long-running task to keep running without a restart, got status %v", s)
		}
		if _, err := os.Stat(fmt.Sprint("/proc/", s.GetContainerStatus().GetExecutorPid())); err != nil {
			t.Errorf("the process of %s is missing: %v", id, err)
		}
	}
	e2e.Await(t, "the executor's task to terminate", func() bool {
		_ = k.f.SendMessage(own.GetAgentId(), "e", "finish custom") // retried until the executor has resubscribed
		return k.f.Status("custom").GetState() == mesos.TaskState_TASK_FINISHED
	})
}

// launch starts a task on the victim node. The task uses an image, a volume and a fetched URI. Unless it is part of a
// pod, it also gets its own network. The task records that it has run, and then performs the action that verb names.
func (k *crashTest) launch(verb string, pod bool) (id string) {
	k.Helper()
	armed := !k.died()
	for {
		id = k.try(verb, pod)
		e2e.Await(k.T, "a status update for "+id, func() bool { return armed && k.died() || k.f.Status(id) != nil })
		if s := k.f.Status(id); s == nil || s.GetSource() != mesos.TaskStatus_SOURCE_MASTER {
			return id
		}
		k.Log("the injected crash affected the previous task instead of the current one: ", k.f.Status(id).GetMessage())
	}
}

// died reports whether a process has reached the selected crash point and killed itself.
func (k *crashTest) died() bool {
	_, err := os.Stat(k.file)
	return os.IsNotExist(err)
}

func (k *crashTest) try(verb string, pod bool) (id string) {
	k.Helper()
	k.n++
	id = fmt.Sprint("task-", k.n)
	o := k.f.TakeOffer(k.victim.IP)
	container := mesosImage(k.image)
	container.Volumes = []*mesos.Volume{volumeAt("/side", mesos.Volume_RW, hostPath(k.side))}
	info := imageTask(o, id, container, "/look", "cat", "payload", "--", "append", "/side/"+id, "ran", "--", verb)
	info.Command.Value = new("/look")
	info.Command.Uris = []*mesos.CommandInfo_URI{{Value: &k.uri}}
	op := e2e.LaunchPodOperation(o, "pod", info)
	if !pod {
		container.NetworkInfos = []*mesos.NetworkInfo{{Name: new("muster")}}
		op = client.Launch(info)
	}
	if err := k.f.Session.Accept(k.Context(), 0, []*mesos.OfferID{o.GetId()}, op); err != nil {
		k.Fatal(err)
	}
	return id
}

// arm sets the crash point. The next process that reaches it dies.
func (k *crashTest) arm(s crash.Step) {
	if err := os.WriteFile(k.file+".new", []byte(s), 0o644); err != nil {
		k.Fatal(err)
	}
	if err := os.Rename(k.file+".new", k.file); err != nil {
		k.Fatal(err)
	}
}

func (k *crashTest) checkCrash(t *testing.T, d death, pod bool) {
	outer := k.T
	k.T = t
	defer func() { k.T = outer }()
	var id string
	if d.kill {
		id = k.launch("sleep", pod)
		k.f.AwaitState(mesos.TaskState_TASK_RUNNING, id)
		k.arm(d.step)
		if err := k.f.Session.Kill(t.Context(), &mesos.TaskID{Value: &id}, nil); err != nil {
			t.Fatal(err)
		}
	} else {
		k.arm(d.step)
		id = k.launch("args", pod)
	}
	e2e.Await(t, "the injected crash", k.died)
	if d.shim == mesos.TaskState(0) {
		if err := k.victim.WaitForExit(t.Context()); err != nil {
			t.Fatal(err)
		}
		k.victim.MustStart()
	}
	k.awaitCleanup(id)
	s := k.f.Status(id)
	if d.kill && s.GetState() != mesos.TaskState_TASK_KILLED {
		t.Errorf("the task should have been killed, got %v", s)
	}
	if d.shim != 0 && (s.GetState() != d.shim || s.GetMessage() == "") {
		t.Errorf("unexpected status after the shim crashed: %v", s)
	}
}

// awaitCleanup waits until a task has terminated and its resources are cleaned up.
func (k *crashTest) awaitCleanup(id string) {
	k.Helper()
	k.f.AwaitTerminal(id)
	var left []string
	defer func() {
		if k.Failed() {
			k.Logf("left: %v", left)
		}
	}()
	e2e.Await(k.T, "the cleanup of the resources of "+id, func() bool { left = k.leftovers(); return len(left) == 0 })
	if n := k.f.Count(func() int { return len(k.f.TerminalUpdates[id]) }); n != 1 {
		k.Errorf("got %d terminal updates for %s, want 1: %v", n, id, k.f.StatesOf(id))
	}
	runs, last := k.runs(id), k.f.Status(id).GetState()
	if runs > 1 || last == mesos.TaskState_TASK_FINISHED && runs != 1 || last == mesos.TaskState_TASK_DROPPED && runs != 0 {
		k.Errorf("task %s ran %d times, which is inconsistent with its final state %v", id, runs, last)
	}
}

// runs returns how many times a task has run.
func (k *crashTest) runs(id string) int {
	text, err := os.ReadFile(filepath.Join(k.side, id))
	if err != nil && !os.IsNotExist(err) {
		k.Fatal(err)
	}
	return strings.Count(string(text), "ran\n")
}

// leftovers returns the host resources that were created during the test and still exist.
func (k *crashTest) leftovers() (left []string) {
	for what := range k.heldResources() {
		if !k.before[what] {
			left = append(left, what)
		}
	}
	return left
}

// heldResources returns all host resources that the victim holds for its containers.
func (k *crashTest) heldResources() map[string]bool {
	found := map[string]bool{}
	add := func(what, pattern string) {
		list, _ := filepath.Glob(pattern) // the pattern is valid
		for _, name := range list {
			found[what+" "+name] = true
		}
	}
	for _, dir := range []string{"containers/*", "containers/.gone-*", "networks/*", "images/containers/*"} {
		add("directory", filepath.Join(k.victim.Dir, dir))
	}
	runs, _ := filepath.Glob(filepath.Join(k.victim.Dir, "agent/slaves/*/frameworks/*/executors/*/runs/*"))
	for _, run := range runs {
		add("cgroup", filepath.Join("/sys/fs/cgroup/muster", filepath.Base(run)))
		add("cgroup", filepath.Join("/sys/fs/cgroup/*/muster", filepath.Base(run)))
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		k.Fatal(err)
	}
	for line := range strings.Lines(string(mounts)) {
		if strings.Contains(line, k.victim.Dir) {
			found["mount "+line] = true
		}
	}
	devices, err := net.Interfaces() // in the test's own network namespace
	if err != nil {
		k.Fatal(err)
	}
	for _, d := range devices {
		found["device "+d.Name] = true
	}
	return found
}
