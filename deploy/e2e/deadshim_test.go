package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"muster/node/client"
	"muster/offers/mesos"

	"google.golang.org/protobuf/proto"
)

// shims returns the PIDs of a node's shims, keyed by container.
func (d *daemon) shims() map[string]int {
	d.t.Helper()
	found := map[string]int{}
	locks, _ := filepath.Glob(filepath.Join(d.Dir, "containers", "*", "lock")) // the pattern is valid
	for _, lock := range locks {
		text, err := os.ReadFile(lock)
		if err != nil {
			continue // the container has just exited
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err == nil && strings.Contains(arguments(fmt.Sprint("/proc/", pid)), d.Dir) { // otherwise the shim has exited
			found[filepath.Base(filepath.Dir(lock))] = pid
		}
	}
	return found
}

// killShim kills the shim of a container.
func (d *daemon) killShim(id *mesos.ContainerID) {
	d.t.Helper()
	name := id.Path()
	pid, ok := d.shims()[name]
	if !ok {
		d.t.Fatalf("container %s has no shim: %v", name, d.shims())
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		d.t.Fatal(err)
	}
}

// ofEveryKind launches one task of each kind, and a nested container. It returns the PID of each task, and the nested
// container's ID as API calls expect it.
func (f *framework) ofEveryKind(t *testing.T, d *daemon, suffix string) (pids map[string]int, nested string) {
	t.Helper()
	o := f.awaitOfferWith(2, 1024, false)
	plain, parent, own := task(o, "plain"+suffix, "sleep 1000"), task(o, "parent"+suffix, "sleep 1000"), task(o, "custom"+suffix, "")
	custom(t, "e"+suffix)(own)
	err := f.session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(plain, parent, own),
		podOf(o, "pod"+suffix, task(o, "in-pod"+suffix, "sleep 1000"), task(o, "beside"+suffix, "sleep 1000")))
	if err != nil {
		t.Fatal(err)
	}
	pids = map[string]int{}
	for _, id := range []string{"plain", "custom", "in-pod", "beside", "parent"} {
		f.in(mesos.TaskState_TASK_RUNNING, id+suffix)
		pids[id+suffix] = int(f.status(id + suffix).GetContainerStatus().GetExecutorPid())
	}
	nested = fmt.Sprintf(`{"value":"child","parent":{"value":"%s"}}`, f.status("parent"+suffix).GetContainerStatus().GetContainerId().GetValue())
	code, text := post(t, "http://"+d.AgentAPI()+"/api/v1", "", `{"type":"LAUNCH_CONTAINER","launch_container":{"container_id":`+nested+`,"command":{"value":"sleep 1000"}}}`)
	if code != http.StatusOK {
		t.Fatalf("LAUNCH_CONTAINER: %d %s", code, text)
	}
	return pids, nested
}

// lost waits until the tasks whose shims were killed have reached a terminal state and their processes have exited.
func (f *framework) lost(pids map[string]int, ids ...string) {
	f.t.Helper()
	f.end(ids...)
	for _, id := range ids {
		s := f.status(id)
		withItsGroup := s.GetState() == mesos.TaskState_TASK_KILLED && strings.HasPrefix(id, "beside")
		if !withItsGroup && (s.GetState() != mesos.TaskState_TASK_FAILED || s.GetReason() != mesos.TaskStatus_REASON_EXECUTOR_TERMINATED || s.GetMessage() == "") {
			f.t.Errorf("%v", s)
		}
		if n := f.count(func() int { return len(f.terminalUpdates[id]) }); n != 1 {
			f.t.Errorf("got %d terminal updates for %s, want 1", n, id)
		}
		await(f.t, "the process of "+id+" to exit", func() bool { return arguments(fmt.Sprint("/proc/", pids[id])) == "" })
	}
}

// hasNoContainer waits until all of the daemon's containers are removed.
func (d *daemon) hasNoContainer() {
	d.t.Helper()
	await(d.t, "all containers to be removed", func() bool {
		left, err := os.ReadDir(filepath.Join(d.Dir, "containers"))
		for _, e := range left {
			if !strings.HasPrefix(e.Name(), ".s") { // skip the driver's own .stage and .shims.log
				return false
			}
		}
		return err == nil
	})
}

// A task terminates when its shim is killed, whether or not the daemon is running. Its framework is notified, and no
// process or container is left.
func TestDeadShims(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	d := c.nodes[0]
	f := subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Checkpoint = proto.Bool(true) })
	pids, nested := f.ofEveryKind(t, d, "-1")
	d.killShim(f.status("parent-1").GetContainerStatus().GetContainerId().Nested("child"))
	waited := `{"type":"WAIT_CONTAINER","wait_container":{"container_id":` + nested + `}}`
	if code, text := post(t, "http://"+d.AgentAPI()+"/api/v1", "", waited); code != http.StatusOK || !strings.Contains(text, "shim") {
		t.Errorf("WAIT_CONTAINER: %d %s", code, text)
	}
	for _, id := range []string{"plain-1", "custom-1", "parent-1", "in-pod-1"} {
		d.killShim(f.status(id).GetContainerStatus().GetContainerId())
		f.lost(pids, id)
	}
	f.lost(pids, "beside-1")
	d.hasNoContainer()

	// Kill the pod's shim, and then all other shims while the daemon is down.
	pids, _ = f.ofEveryKind(t, d, "-2")
	d.killShim(f.status("in-pod-2").GetContainerStatus().GetContainerId().GetParent())
	f.lost(pids, "in-pod-2", "beside-2")
	d.Kill()
	for _, pid := range d.shims() {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	d.start()
	c.settled()
	again := subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) {
		info.Id, info.Checkpoint = f.session.FrameworkID(), proto.Bool(true)
	})
	again.lost(pids, "plain-2", "custom-2", "parent-2")
	d.hasNoContainer()
}
