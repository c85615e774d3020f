package containers

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
	"muster/node/client"
	"muster/offers/mesos"
)

// executorImage pushes an image with the test executor and its libraries, and returns the image's name.
func executorImage(t *testing.T) string {
	t.Helper()
	binary := filepath.Join(e2e.ClientsDir, "executor")
	sources := map[string]string{"executor": binary}
	libraries, _ := exec.Command("ldd", binary).Output() // fails for a static binary
	for _, path := range regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1) {
		sources[path[1:]] = path
	}
	var files []registry.File
	for name, source := range sources {
		body, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, registry.File{Name: name, Body: string(body), Mode: 0o755})
	}
	return registry.New(t).Push("tests/executor:1", registry.Image(t, v1.Config{}, registry.Layer(t, files...)))
}

// executorCgroups returns the cgroup directories of a task's executor by hierarchy. The key is "" on cgroup v2.
func executorCgroups(t *testing.T, s *mesos.TaskStatus) map[string]string {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", s.GetContainerStatus().GetExecutorPid()))
	path := regexp.MustCompile(`/.*` + s.GetContainerStatus().GetContainerId().GetValue()).FindString(string(text))
	if err != nil || path == "" {
		t.Fatalf("failed to find the executor's cgroup in %q: %v", text, err)
	}
	dirs := map[string]string{}
	for _, name := range []string{"", "unified", "cpu", "cpuacct", "memory", "pids"} {
		if dir := filepath.Join("/sys/fs/cgroup", name, path); unix.Access(dir, unix.F_OK) == nil {
			dirs[name] = dir
		}
	}
	return dirs
}

func awaitFileContent(t *testing.T, file, want string) {
	t.Helper()
	e2e.Await(t, file+" to contain "+want, func() bool {
		text, err := os.ReadFile(file)
		return err == nil && strings.TrimSpace(string(text)) == want
	})
}

// An executor of a privileged role gets a data directory, and the volume and process limit of a later task.
func TestPrivilegedExecutorGrowsWithItsTasks(t *testing.T) {
	t.Parallel()
	container := dockerImage(executorImage(t), "volume=/var/lib/runtime")
	container.Docker.Privileged = new(true)
	d := e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Args: []string{"--privileged-roles", "runtime"}}).AwaitLeader()
	f := e2e.Subscribe(t, d, client.JSON, func(info *mesos.FrameworkInfo) {
		info.Roles = []string{"runtime"}
		info.Capabilities = append(info.Capabilities,
			&mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT.Enum()})
	})
	newTask := func(o *mesos.Offer, id string) *mesos.TaskInfo {
		info := e2e.ShellTask(o, id, "")
		e2e.WithCustomExecutor(t, "e")(info)
		info.Executor.Container = container
		info.Executor.Command = &mesos.CommandInfo{Shell: new(false), Value: new("/executor")}
		return info
	}
	o := f.TakeOffer(d.IP)
	if !strings.Contains(fmt.Sprint(o.GetAttributes()), "muster.privileged_roles") {
		t.Errorf("the offer does not advertise the role: %v", o.GetAttributes())
	}
	f.RunTasks(o, newTask(o, "first"))
	root := fmt.Sprintf("/proc/%d/root", f.Status("first").GetContainerStatus().GetExecutorPid())
	var fs unix.Statfs_t
	if err := unix.Statfs(root+"/var/lib/runtime", &fs); err != nil || fs.Type == unix.OVERLAYFS_SUPER_MAGIC {
		t.Errorf("the data directory is missing or on an overlay: %v", err)
	}

	o = f.TakeOffer(d.IP)
	second, volume := newTask(o, "second"), e2e.PersistentVolume("runtime", "v1", 16)
	second.Resources = []*mesos.Resource{volume}
	f.ApplyOperations(o,
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(),
			Reserve: &mesos.Offer_Operation_Reserve{Resources: []*mesos.Resource{e2e.ReservedResource("runtime", "disk", 16)}}},
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(),
			Create: &mesos.Offer_Operation_Create{Volumes: second.Resources}},
		client.Launch(second))
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "second")
	file := root + "/mnt/mesos/sandbox/data/file"
	if err := os.WriteFile(file, []byte("stored"), 0o644); err != nil {
		t.Fatal(err)
	}
	dirs := executorCgroups(t, f.Status("first"))
	limit := cmp.Or(dirs["pids"], dirs[""]) + "/pids.max"
	awaitFileContent(t, limit, "8192")

	f.MessageExecutor(o.GetAgentId(), "e", "finish second")
	awaitFileContent(t, limit, "4096")
	e2e.Await(t, "the volume to be unmounted", func() bool { return unix.Access(file, unix.F_OK) != nil })
	awaitFileContent(t, filepath.Join(d.Dir, "agent/volumes/roles/runtime/v1/file"), "stored")
}

// A task with its own cgroup is measured separately, also after a daemon crash. An OOM kill in that cgroup does not
// affect the executor. The test creates the cgroup on the executor's behalf.
func TestTaskCgroupIsMeasuredSeparately(t *testing.T) {
	t.Parallel()
	d := e2e.StartCluster(t, 1).AwaitLeader()
	f := e2e.Subscribe(t, d, client.JSON, nil)
	o := f.TakeOffer(d.IP)
	info := e2e.ShellTask(o, "pod", "")
	e2e.WithCustomExecutor(t, "e")(info)
	info.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("muster.cgroup"), Value: new("pod")}}}
	f.RunTasks(o, info)

	dirs := executorCgroups(t, f.Status("pod"))
	script, limit := "set -e\n", dirs["memory"]+"/pod/memory.limit_in_bytes"
	if dir, v2 := dirs[""]; v2 {
		limit = "pod/memory.max"
		script += "cd " + dir + `; mkdir .leaf
			for pid in $(cat cgroup.procs); do echo $pid > .leaf/cgroup.procs; done
			echo +memory > cgroup.subtree_control;`
	}
	for _, dir := range dirs {
		script += fmt.Sprintf("mkdir -p %[1]s/pod; echo $$ > %[1]s/pod/cgroup.procs\n", dir)
	}
	script += "echo 16M > " + limit + "; exec dd if=/dev/zero of=/dev/null bs=256M count=1"
	if out, err := exec.Command("sh", "-c", script).CombinedOutput(); fmt.Sprint(err) != "signal: killed" {
		t.Fatalf("want an OOM kill, got %v: %s", err, out)
	}
	measured := func() bool {
		var usage struct {
			Tasks []struct {
				ID       string `json:"task_id"`
				OOMKills int    `json:"oom_kills"`
			}
		}
		if d.GetJSON(t.Context(), "/muster/v1/usage", &usage) != nil {
			return false
		}
		killed := map[string]bool{}
		for _, row := range usage.Tasks {
			killed[row.ID] = row.OOMKills > 0
		}
		return len(killed) == 2 && killed["pod"] && !killed["e"]
	}
	e2e.Await(t, "the OOM kill to be attributed only to the task", measured)
	f.CheckUndisturbed("pod")
	d.Kill()
	d.MustStart()
	e2e.Await(t, "the same usage after the restart", measured)
}
