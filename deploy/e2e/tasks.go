package e2e

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"muster/node/client"
	"muster/offers/mesos"
)

// ShellTask returns a shell task that needs so few resources that many such tasks fit into one offer.
func ShellTask(o *mesos.Offer, id, command string) *mesos.TaskInfo {
	scalar := func(name string, v float64) *mesos.Resource {
		return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &v},
			AllocationInfo: o.GetAllocationInfo()}
	}
	return &mesos.TaskInfo{
		Name: &id, TaskId: &mesos.TaskID{Value: &id}, AgentId: o.GetAgentId(),
		Resources: []*mesos.Resource{scalar("cpus", 0.05), scalar("mem", 32)},
		Command:   &mesos.CommandInfo{Value: &command},
	}
}

// InNetworks attaches a task to the given container networks.
func InNetworks(networks ...*mesos.NetworkInfo) func(*mesos.TaskInfo) {
	return func(info *mesos.TaskInfo) {
		info.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: networks}
	}
}

// WithCustomExecutor makes a task use the custom executor from bin/clients. The task fetches the executor into its sandbox, because
// the source tree may be under the host's /tmp, which containers cannot see.
func WithCustomExecutor(t *testing.T, id string) func(*mesos.TaskInfo) {
	t.Helper()
	path, err := filepath.Abs(filepath.Join(ClientsDir, "executor"))
	if err != nil {
		t.Fatal(err)
	}
	return func(info *mesos.TaskInfo) {
		info.Executor = &mesos.ExecutorInfo{
			ExecutorId: &mesos.ExecutorID{Value: &id}, Name: new("of the tests"), Resources: info.Resources,
			Command: &mesos.CommandInfo{
				Shell: new(false), Value: new("./executor"),
				Uris: []*mesos.CommandInfo_URI{{Value: new("file://" + path), Executable: new(true), Extract: new(false)}},
			},
		}
		info.Command = nil
	}
}

// WithSharedDir mounts a directory of the executor's sandbox at /mnt/mesos/sandbox/shared.
func WithSharedDir(info *mesos.TaskInfo) {
	info.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{{
		Mode: mesos.Volume_RW.Enum(), ContainerPath: new("shared"), Source: &mesos.Volume_Source{
			Type: mesos.Volume_Source_SANDBOX_PATH.Enum(), SandboxPath: &mesos.Volume_Source_SandboxPath{
				Type: mesos.Volume_Source_SandboxPath_PARENT.Enum(), Path: new("shared")}}}}}
}

// LaunchPodOperation returns an operation that launches the tasks as a pod.
func LaunchPodOperation(o *mesos.Offer, executor string, infos ...*mesos.TaskInfo) *mesos.Offer_Operation {
	e := &mesos.ExecutorInfo{Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: &mesos.ExecutorID{Value: &executor}}
	for name, v := range map[string]float64{"cpus": 0.05, "mem": 32, "disk": 10} {
		e.Resources = append(e.Resources, &mesos.Resource{Name: new(name), Type: mesos.Value_SCALAR.Enum(),
			Scalar: &mesos.Value_Scalar{Value: &v}, AllocationInfo: o.GetAllocationInfo()})
	}
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH_GROUP.Enum(), LaunchGroup: &mesos.Offer_Operation_LaunchGroup{
		Executor: e, TaskGroup: &mesos.TaskGroupInfo{Tasks: infos}}}
}

// Launch starts n tasks that run the command on the given host, and returns their IDs.
func (f *Framework) Launch(host, prefix string, n int, command string) []string {
	f.T.Helper()
	o := f.TakeOffer(host)
	var ids []string
	var infos []*mesos.TaskInfo
	for i := range n {
		id := fmt.Sprintf("%s-%d", prefix, i)
		ids = append(ids, id)
		infos = append(infos, ShellTask(o, id, command))
	}
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	if err := f.Session.Accept(ctx, 0, []*mesos.OfferID{o.GetId()}, client.Launch(infos...)); err != nil {
		f.T.Fatalf("accept: %v", err)
	}
	return ids
}

// LaunchOne launches a task on any agent, and does not wait for it.
func (f *Framework) LaunchOne(id, command string, modify ...func(*mesos.TaskInfo)) {
	f.T.Helper()
	f.LaunchAt("", id, command, modify...)
}

// LaunchAt is like LaunchOne for the agent with the given hostname.
func (f *Framework) LaunchAt(host, id, command string, modify ...func(*mesos.TaskInfo)) {
	f.T.Helper()
	o := f.TakeOffer(host)
	info := ShellTask(o, id, command)
	for _, m := range modify {
		m(info)
	}
	if err := f.Session.Accept(f.T.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(info)); err != nil {
		f.T.Fatalf("accept: %v", err)
	}
}

// RunTask launches one task and waits until it runs.
func (f *Framework) RunTask(id, command string, modify ...func(*mesos.TaskInfo)) {
	f.T.Helper()
	f.LaunchOne(id, command, modify...)
	f.AwaitState(mesos.TaskState_TASK_RUNNING, id)
}

// LaunchPod launches a pod with one task per command. The modify functions can modify the tasks.
func (f *Framework) LaunchPod(executor string, commands map[string]string, modify ...func(*mesos.TaskInfo)) {
	f.T.Helper()
	o := f.TakeOffer("")
	var infos []*mesos.TaskInfo
	for id, command := range commands {
		info := ShellTask(o, id, command)
		for _, m := range modify {
			m(info)
		}
		infos = append(infos, info)
	}
	if err := f.Session.Accept(f.T.Context(), 0, []*mesos.OfferID{o.GetId()}, LaunchPodOperation(o, executor, infos...)); err != nil {
		f.T.Fatalf("accept: %v", err)
	}
}

// LaunchEveryKind launches one task of each kind, and a nested container. It returns the PID of each task, and the nested
// container's ID as API calls expect it.
func (f *Framework) LaunchEveryKind(t *testing.T, d *Node, suffix string) (pids map[string]int, nested string) {
	t.Helper()
	o := f.AwaitOfferWith(2, 1024, false)
	plain, parent, own := ShellTask(o, "plain"+suffix, "sleep 1000"), ShellTask(o, "parent"+suffix, "sleep 1000"), ShellTask(o, "custom"+suffix, "")
	WithCustomExecutor(t, "e"+suffix)(own)
	err := f.Session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(plain, parent, own),
		LaunchPodOperation(o, "pod"+suffix, ShellTask(o, "in-pod"+suffix, "sleep 1000"), ShellTask(o, "beside"+suffix, "sleep 1000")))
	if err != nil {
		t.Fatal(err)
	}
	pids = map[string]int{}
	for _, id := range []string{"plain", "custom", "in-pod", "beside", "parent"} {
		f.AwaitState(mesos.TaskState_TASK_RUNNING, id+suffix)
		pids[id+suffix] = int(f.Status(id + suffix).GetContainerStatus().GetExecutorPid())
	}
	nested = fmt.Sprintf(`{"value":"child","parent":{"value":"%s"}}`, f.Status("parent"+suffix).GetContainerStatus().GetContainerId().GetValue())
	code, text := Post(t, d.AgentURL()+"/api/v1", "", `{"type":"LAUNCH_CONTAINER","launch_container":{"container_id":`+nested+`,"command":{"value":"sleep 1000"}}}`)
	if code != http.StatusOK {
		t.Fatalf("LAUNCH_CONTAINER: %d %s", code, text)
	}
	return pids, nested
}

// RunTasks launches tasks on an offer and waits until they run.
func (f *Framework) RunTasks(o *mesos.Offer, tasks ...*mesos.TaskInfo) {
	f.T.Helper()
	if err := f.Session.Accept(f.T.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(tasks...)); err != nil {
		f.T.Fatal(err)
	}
	for _, info := range tasks {
		f.AwaitState(mesos.TaskState_TASK_RUNNING, info.GetTaskId().GetValue())
	}
}

// CheckUndisturbed checks that the tasks have never been in a state other than starting or running.
func (f *Framework) CheckUndisturbed(ids ...string) {
	f.T.Helper()
	for _, id := range ids {
		for _, s := range f.StatesOf(id) {
			if s != mesos.TaskState_TASK_STARTING && s != mesos.TaskState_TASK_RUNNING {
				f.T.Errorf("%s was %v: %s", id, s, f.Status(id).GetMessage())
			}
		}
	}
}
