package containers

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest/registry"
	"muster/node/client"
	"muster/offers/mesos"
)

// A crashed daemon leaves behind a pod, a custom executor, and a task with a network, a secret and an image. `muster
// purge` kills all of them and removes their resources. The next daemon reports the tasks as terminated.
func TestPurgeLeavesNothing(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	image := registry.New(t).Push("tests/look:1", registry.LookImage(t, v1.Config{}))
	links := interfaces(t)
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	own := e2e.InNetworks(&mesos.NetworkInfo{Name: new("muster")})
	f.LaunchOne("networked", "sleep 1000", own, func(info *mesos.TaskInfo) {
		info.Container.Volumes = []*mesos.Volume{volumeAt("key", mesos.Volume_RO, &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(),
			Secret: &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte("hush\n")}}}),
			{ContainerPath: new("/tool"), Mode: mesos.Volume_RW.Enum(), Image: mesosImage(image).GetMesos().GetImage()}}
	})
	f.LaunchPod("pod", map[string]string{"a": "sleep 1000", "b": "sleep 1000"}, e2e.WithSharedDir)
	f.LaunchOne("custom", "", e2e.WithCustomExecutor(t, "e"))
	f.LaunchOne("asked", "trap 'echo asked to end; exit' TERM; echo ready; sleep 1000 & wait")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "networked", "a", "b", "custom", "asked")
	d.AwaitSandboxFile(f.ID(), "asked", "stdout", "ready")
	asked := d.Sandbox(f.ID(), "asked")
	if interfaces(t) == links || entries(t, d, "networks") == 0 || entries(t, d, "images/containers") != 1 {
		t.Fatal("test setup failed to create the state that purge should remove")
	}
	d.Kill()
	if out := string(d.CLI("node", "purge", "--grace", "5s", "--dir", d.Dir)); !strings.Contains(out, "Removed 6 containers") {
		t.Errorf("purge: %s", out)
	}
	if body, err := os.ReadFile(filepath.Join(asked, "stdout")); err != nil || !strings.Contains(string(body), "asked to end") {
		t.Errorf("a task was not stopped gracefully: %q, %v", body, err)
	}
	awaitNoContainers(t, d, links)
	if out := string(d.CLI("node", "purge", "--dir", d.Dir)); !strings.Contains(out, "Removed 0 containers") {
		t.Errorf("unexpected output of a second purge: %s", out)
	}
	d.MustStart()
	c.AwaitLeader()
	f = e2e.Subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = f.Session.FrameworkID() })
	f.AwaitState(mesos.TaskState_TASK_FAILED, "networked", "custom", "asked")
	// Accept any terminal state. The first task of the pod that the daemon finds missing is reported as failed. The
	// second task is reported as killed, or as failed if the daemon has already found it missing too.
	f.AwaitTerminal("a", "b")
	awaitNoContainers(t, d, links)
}

// interfaces returns the number of interfaces in the test's network namespace.
func interfaces(t *testing.T) int {
	t.Helper()
	list, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	return len(list)
}

// entries returns the number of container entries in a subdirectory of the daemon's data directory.
func entries(t *testing.T, d *e2e.Node, dir string) (n int) {
	t.Helper()
	list, err := os.ReadDir(filepath.Join(d.Dir, dir))
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	for _, e := range list {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			n++
		}
	}
	return n
}

// awaitNoContainers waits until nothing is left of a daemon's containers.
func awaitNoContainers(t *testing.T, d *e2e.Node, links int) {
	t.Helper()
	var left []string
	e2e.Await(t, "all resources to be cleaned up", func() bool {
		left = nil
		for _, dir := range []string{"containers", "networks", "images/containers"} {
			if entries(t, d, dir) > 0 {
				left = append(left, dir)
			}
		}
		if mounts, err := os.ReadFile("/proc/self/mounts"); err != nil || strings.Contains(string(mounts), d.Dir) {
			left = append(left, "mounts")
		}
		if interfaces(t) != links {
			left = append(left, "interfaces")
		}
		return len(left) == 0
	})
}
