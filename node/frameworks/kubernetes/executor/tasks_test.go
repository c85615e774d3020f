package executor

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/mesos"
	"muster/offers/resource"
)

var discard = slog.New(slog.DiscardHandler)

type fakePod struct {
	running, blocked bool
	memory           int64
}

// fakeNode implements the dependencies of tasks, and records the status updates.
type fakeNode struct {
	t       *testing.T
	tasks   *tasks
	pods    map[string]fakePod // pods that have a cgroup
	mounted map[string]bool
	updates []string
	last    *mesos.TaskStatus
}

// withNode runs a test in virtual time, on a node whose task is running.
func withNode(t *testing.T, test func(*testing.T, *fakeNode)) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{t: t, pods: map[string]fakePod{}, mounted: map[string]bool{}}
		n.tasks = newTasks(n, n, n.record, discard)
		n.launch("node", "{}")
		n.tasks.nodeStarted()
		n.expect("node STARTING", "node RUNNING")
		test(t, n)
	})
}

func (n *fakeNode) hasProcesses(uid string) (bool, error) { return n.pods[uid].running, nil }
func (n *fakeNode) workingSet(uid string) (int64, error)  { return n.pods[uid].memory, nil }
func (n *fakeNode) allowPod(uid string) error             { n.pods[uid] = fakePod{}; return nil }
func (n *fakeNode) mount(name string) error               { n.mounted[name] = true; return nil }
func (n *fakeNode) unmount(name string) error             { n.mounted[name] = false; return nil }

func (n *fakeNode) killPod(uid string) (bool, error) {
	_, exists := n.pods[uid]
	if exists {
		n.pods[uid] = fakePod{blocked: true}
	}
	return exists, nil
}

func (n *fakeNode) record(s *mesos.TaskStatus) {
	n.last = s
	n.updates = append(n.updates, s.GetTaskId().GetValue()+" "+strings.TrimPrefix(s.GetState().String(), "TASK_"))
}

func grace(d time.Duration) *mesos.KillPolicy {
	return &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(d))}}
}

func parseResources(t *testing.T, text string) []*mesos.Resource {
	t.Helper()
	set, err := resource.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return set.Proto()
}

// launch launches a task with 100 MiB and a grace period of 10 seconds.
func (n *fakeNode) launch(id, data string) {
	n.tasks.launch(&mesos.TaskInfo{
		TaskId: &mesos.TaskID{Value: &id}, Data: []byte(data),
		KillPolicy: grace(10 * time.Second), Resources: parseResources(n.t, "mem:100"),
	})
}

// runPod starts a pod whose UID is also its task's ID.
func (n *fakeNode) runPod(uid string, memory int64) {
	n.t.Helper()
	n.launch(uid, fmt.Sprintf(`{"podUID": %q}`, uid))
	n.expect(uid + " RUNNING")
	n.pods[uid] = fakePod{running: true, memory: memory}
}

// advance polls like the executor for the given time.
func (n *fakeNode) advance(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(n.tasks.pollInterval())
		n.tasks.enforceKills()
	}
}

// expect checks the updates since its previous call.
func (n *fakeNode) expect(want ...string) {
	n.t.Helper()
	if !slices.Equal(n.updates, want) {
		n.t.Fatalf("updates = %q, want %q", n.updates, want)
	}
	n.updates = nil
}

func (n *fakeNode) expectPod(uid string, want fakePod) {
	n.t.Helper()
	if n.pods[uid] != want {
		n.t.Fatalf("pod %s = %+v, want %+v", uid, n.pods[uid], want)
	}
}

func TestPodIsKilledAfterGracePeriod(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.runPod("a", 0)
		n.tasks.kill("a", nil)
		n.advance(9 * time.Second)
		n.tasks.kill("a", nil) // must not extend the grace period
		n.expect("a KILLING")
		n.expectPod("a", fakePod{running: true})
		n.advance(2 * time.Second)
		n.expect("a KILLED")
		n.expectPod("a", fakePod{blocked: true})
	})
}

func TestPodThatExitsDuringGracePeriodCannotRestart(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.runPod("a", 0)
		n.tasks.kill("a", nil)
		n.pods["a"] = fakePod{}
		n.advance(busyPoll)
		n.expect("a KILLING", "a KILLED")
		n.expectPod("a", fakePod{blocked: true})
	})
}

func TestPodThatStartsAfterItsKillIsKilled(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.launch("a", `{"podUID": "a"}`)
		n.tasks.kill("a", nil)
		n.advance(time.Minute)
		n.expect("a RUNNING", "a KILLING", "a KILLED")
		n.pods["a"] = fakePod{running: true}
		n.advance(idlePoll)
		n.expectPod("a", fakePod{blocked: true})
		delete(n.pods, "a")
		n.advance(2 * killedPodRetention)
		if len(n.tasks.killedPods) > 0 {
			t.Errorf("deleted pods are still watched: %v", n.tasks.killedPods)
		}
	})
}

func TestNewTaskTakesOverPod(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.runPod("a", 0)
		n.launch("second", `{"podUID": "a"}`)
		n.tasks.kill("a", grace(0))
		n.advance(time.Second)
		n.expect("second RUNNING", "a KILLING", "a KILLED")
		n.expectPod("a", fakePod{running: true})

		n.tasks.kill("second", grace(0))
		n.advance(time.Second)
		n.launch("third", `{"podUID": "a"}`)
		n.advance(time.Minute)
		n.expect("second KILLING", "second KILLED", "third RUNNING")
		n.expectPod("a", fakePod{})
	})
}

func TestFinishAppliesOnceAndOnlyToPods(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.runPod("a", 0)
		for _, id := range []string{"a", "a", "node", "unknown"} {
			n.tasks.finish(id)
		}
		n.expect("a FINISHED")
	})
}

func TestKilledNodeWaitsForItsPods(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.runPod("a", 0)
		n.tasks.kill("node", grace(3*time.Second))
		n.launch("late", `{"podUID": "late"}`)
		n.advance(2 * time.Second)
		n.expect("node KILLING", "a KILLING", "late KILLED")
		if n.tasks.drained() {
			t.Fatal("the node is drained while a pod runs")
		}
		n.advance(2 * time.Second)
		if !n.tasks.drained() {
			t.Fatal("the node is not drained after its grace period")
		}
		n.tasks.nodeStopped(nil)
		n.expect("a KILLED", "node KILLED")
	})
}

func TestNodeFailureFailsAllTasks(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.runPod("a", 0)
		n.tasks.nodeStopped(errors.New("no kubelet"))
		n.expect("a FAILED", "node FAILED")
		if !strings.Contains(n.last.GetMessage(), "no kubelet") {
			t.Errorf("message %q lacks the reason", n.last.GetMessage())
		}
	})
}

func TestVolumeIsMountedWhileItsTaskRuns(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.launch("v", `{"volume": "data"}`)
		before := n.mounted["data"]
		n.tasks.kill("v", nil)
		n.launch("bad", `{"volume": "../data"}`)
		n.expect("v RUNNING", "v KILLED", "bad FAILED")
		if after := n.mounted["data"]; !before || after {
			t.Errorf("mounted = %v before the kill and %v after it", before, after)
		}
	})
}

func TestMemoryPressureEvictsOnlyPodsAboveTheirRequest(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.runPod("within", 100*mib)
		n.runPod("above", 150*mib)
		n.runPod("furthest", 900*mib)
		n.tasks.relieveMemoryPressure(machineMemory{total: 4096 * mib, available: 200 * mib})
		n.expect()
		low := machineMemory{total: 4096 * mib, available: 50 * mib}
		for _, want := range [][]string{{"furthest KILLING", "furthest KILLED"}, {"above KILLING", "above KILLED"}, {}} {
			n.tasks.relieveMemoryPressure(low)
			n.advance(2 * busyPoll)
			n.tasks.relieveMemoryPressure(low) // too early for another eviction
			n.advance(evictionInterval)
			n.expect(want...)
		}
		if reason := n.last.GetReason(); reason != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY {
			t.Errorf("reason = %v", reason)
		}
	})
}

func TestMemoryPressureRanksPodsLikeTheKubelet(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		for uid, priority := range map[string]string{"critical": "2000000000", "high": "10"} {
			n.runPod(uid, 900*mib)
			n.tasks.find(uid).info.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("muster.pod-priority"), Value: &priority}}}
		}
		n.runPod("low", 150*mib)
		n.runPod("resized", 190*mib)
		n.launch("extra", `{"podUID": "resized"}`)
		n.tasks.relieveMemoryPressure(machineMemory{total: 65536 * mib, available: 500 * mib})
		n.expect("extra RUNNING")
		for _, want := range [][]string{{"low KILLING", "low KILLED"}, {"high KILLING", "high KILLED"}, {}} {
			n.tasks.relieveMemoryPressure(machineMemory{available: 50 * mib})
			n.advance(evictionInterval)
			n.expect(want...)
		}
	})
}

func FuzzParseTask(f *testing.F) {
	for _, seed := range []string{"", "{", `{"podUID": "a-1"}`, `{"volume": ".."}`, `{"podUID": "a", "volume": "/"}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		task, err := parseTask(data)
		name := task.PodUID + task.Volume
		if err == nil && name != "" && filepath.Dir(filepath.Join("/a/b", name)) != "/a/b" {
			t.Errorf("accepted %q, which is not a single path element", name)
		}
	})
}
