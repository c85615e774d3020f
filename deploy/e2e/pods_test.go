package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
)

// group launches a pod with one task per command. The mend functions can modify the tasks.
func (f *framework) group(executor string, commands map[string]string, mend ...func(*mesos.TaskInfo)) {
	f.t.Helper()
	o := f.offer("")
	var infos []*mesos.TaskInfo
	for id, command := range commands {
		info := task(o, id, command)
		for _, m := range mend {
			m(info)
		}
		infos = append(infos, info)
	}
	if err := f.session.Accept(f.t.Context(), 0, []*mesos.OfferID{o.GetId()}, podOf(o, executor, infos...)); err != nil {
		f.t.Fatalf("accept: %v", err)
	}
}

// podOf returns an operation that launches the tasks as a pod.
func podOf(o *mesos.Offer, executor string, infos ...*mesos.TaskInfo) *mesos.Offer_Operation {
	e := &mesos.ExecutorInfo{Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: &mesos.ExecutorID{Value: &executor}}
	for name, v := range map[string]float64{"cpus": 0.05, "mem": 32, "disk": 10} {
		e.Resources = append(e.Resources, &mesos.Resource{Name: proto.String(name), Type: mesos.Value_SCALAR.Enum(),
			Scalar: &mesos.Value_Scalar{Value: &v}, AllocationInfo: o.GetAllocationInfo()})
	}
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH_GROUP.Enum(), LaunchGroup: &mesos.Offer_Operation_LaunchGroup{
		Executor: e, TaskGroup: &mesos.TaskGroupInfo{Tasks: infos}}}
}

// share mounts a directory of the executor's sandbox at /mnt/mesos/sandbox/shared.
func share(info *mesos.TaskInfo) {
	info.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{{
		Mode: mesos.Volume_RW.Enum(), ContainerPath: proto.String("shared"), Source: &mesos.Volume_Source{
			Type: mesos.Volume_Source_SANDBOX_PATH.Enum(), SandboxPath: &mesos.Volume_Source_SandboxPath{
				Type: mesos.Volume_Source_SandboxPath_PARENT.Enum(), Path: proto.String("shared")}}}}}
}

// podFile returns the path of a task's file under the executor "pod", in the layout of the Mesos default executor.
func (d *daemon) podFile(framework, task, name string) string {
	d.t.Helper()
	return filepath.Join(d.sandbox(framework, "pod"), "tasks", task, name)
}

// podWrote waits until a file of a pod's task contains text, and returns its contents.
func (d *daemon) podWrote(framework, task, name, text string) (all string) {
	d.t.Helper()
	await(d.t, name+" of "+task, func() bool {
		b, err := os.ReadFile(d.podFile(framework, task, name))
		all = string(b)
		return err == nil && strings.Contains(all, text)
	})
	return all
}

func touch(t *testing.T, file string) {
	t.Helper()
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestPods(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	d := c.nodes[0]
	t.Run("a third-party framework runs one", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		out, err := exec.CommandContext(ctx, filepath.Join(clients, "msh"), "-pod", "-silent", "-master", d.API(), "--", "/bin/true").CombinedOutput()
		if err != nil {
			t.Errorf("msh -pod: %v\n%s", err, out)
		}
	})
	for _, one := range []struct {
		name string
		test func(*testing.T, *daemon)
	}{
		{"tasks of a pod share network, host name and a directory", podShares},
		{"a failed task kills its group", podFails},
		{"usage reports each task of a pod", podMeasured},
		{"a container is launched into a task, and waited for", nestedByHand},
		{"a pod survives its daemon", func(t *testing.T, d *daemon) { podSurvives(t, d, c) }},
	} {
		t.Run(one.name, func(t *testing.T) {
			own := *d
			own.t = t
			one.test(t, &own)
		})
	}
}

func podShares(t *testing.T, d *daemon) {
	f := subscribe(t, d, client.Protobuf, nil)
	const links = "readlink /proc/self/ns/net /proc/self/ns/ipc /proc/self/ns/mnt"
	f.group("pod", map[string]string{
		"server": `perl -MIO::Socket::INET -e '
$s = IO::Socket::INET->new(Listen => 1, LocalAddr => "127.0.0.1");
open $f, ">", "shared/new"; print $f $s->sockport; close $f; rename "shared/new", "shared/port";
$c = $s->accept; print $c "hello over localhost\n"'; ` + links + ` > shared/links; touch shared/done`,
		"client": `until test -e shared/port; do sleep 0.05; done
perl -MIO::Socket::INET -e 'print IO::Socket::INET->new("127.0.0.1:" . <>)->getline' shared/port
` + links + `; until test -e shared/done; do sleep 0.05; done; cat shared/links; ls /proc | grep -c '^[0-9]'`,
	}, share)
	f.in(mesos.TaskState_TASK_FINISHED, "server", "client")
	out := strings.Split(d.podWrote(f.id(), "client", "stdout", ""), "\n")
	if len(out) < 8 || out[0] != "hello over localhost" || out[1] != out[4] || out[2] != out[5] || out[3] == out[6] || len(out[7]) > 1 {
		t.Errorf("unexpected client output %q", out)
	}
	for _, id := range []string{"server", "client"} {
		if got := fmt.Sprint(f.statesOf(id)); got != "[TASK_STARTING TASK_RUNNING TASK_FINISHED]" {
			t.Errorf("%s had unexpected states %s", id, got)
		}
	}
	if s := f.status("client").GetContainerStatus(); s.GetContainerId().GetParent() == nil || len(s.GetNetworkInfos()) == 0 {
		t.Errorf("status %v", s)
	}
}

func podFails(t *testing.T, d *daemon) {
	f := subscribe(t, d, client.Protobuf, nil)
	f.group("pod", map[string]string{"stays": "trap 'echo bye; exit 0' TERM; echo ready; while :; do sleep 0.05; done", "fails": "until test -e go; do sleep 0.05; done; exit 3", "done": "true"})
	f.in(mesos.TaskState_TASK_FINISHED, "done")
	f.in(mesos.TaskState_TASK_RUNNING, "stays", "fails")
	d.podWrote(f.id(), "stays", "stdout", "ready")
	touch(t, d.podFile(f.id(), "fails", "go"))
	f.in(mesos.TaskState_TASK_FAILED, "fails")
	f.in(mesos.TaskState_TASK_KILLED, "stays")
	d.podWrote(f.id(), "stays", "stdout", "bye")
	if m := f.status("fails").GetMessage(); !strings.Contains(m, "exited with status 3") {
		t.Errorf("unexpected status message %q", m)
	}
	await(t, "the pod to exit", func() bool {
		_, text := get(t, "http://"+d.AgentAPI()+"/containers?show_nested=true")
		return strings.TrimSpace(text) == "[]"
	})
}

func podMeasured(t *testing.T, d *daemon) {
	f := subscribe(t, d, client.Protobuf, nil)
	f.group("pod", map[string]string{"busy": "while :; do :; done", "idle": "sleep 1000"})
	f.begin("other", "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, "busy", "idle", "other")
	var text string
	await(t, "the usage of the last minute", func() bool {
		var view struct {
			Tasks []struct {
				TaskID string `json:"task_id"`
				Pod    string
				Minute float64 `json:"cpus_minute"`
			}
		}
		if d.GetJSON(t.Context(), "/muster/v1/usage", &view) != nil {
			return false
		}
		text = ""
		minute := map[string]float64{}
		for _, u := range view.Tasks {
			text += u.Pod + "/" + u.TaskID + " "
			minute[u.TaskID] = u.Minute
		}
		return len(minute) == 4 && minute["busy"] > .05 && minute["pod"] > .05
	})
	if text != "/pod pod/busy pod/idle /other " && text != "/pod pod/idle pod/busy /other " {
		t.Errorf("rows %s", text)
	}
	if text := string(d.muster("usage", "--api", d.API())); !strings.Contains(text, "\npod ") || !strings.Contains(text, "\n  busy ") || !strings.Contains(text, "\n  idle ") || !strings.Contains(text, "\nother ") {
		t.Errorf("%s", text)
	}
}

// nestedByHand tests the nested container API with plain HTTP, as with curl.
func nestedByHand(t *testing.T, d *daemon) {
	f := subscribe(t, d, client.Protobuf, nil)
	f.group("pod", map[string]string{"long": "hostname > name; sleep 1000"}, share)
	f.begin("alone", "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, "long", "alone")
	url := "http://" + d.AgentAPI() + "/slave(1)/api/v1"
	pod := f.status("long").GetContainerStatus().GetContainerId()
	alone := f.status("alone").GetContainerStatus().GetContainerId()
	for i, parent := range []*mesos.ContainerID{alone, pod, pod.GetParent()} {
		id := fmt.Sprintf(`{"value":"child","parent":{"value":"%s"}}`, parent.GetValue())
		if p := parent.GetParent(); p != nil {
			id = fmt.Sprintf(`{"value":"child","parent":{"value":"%s","parent":{"value":"%s"}}}`, parent.GetValue(), p.GetValue())
		}
		call := func(code int, text, kind, payload string) {
			t.Helper()
			got, body := post(t, url, "", fmt.Sprintf(`{"type":"%s","%s":{"container_id":%s%s}}`, kind, strings.ToLower(kind), id, payload))
			if got != code || !strings.Contains(body, text) {
				t.Errorf("%d: %s: %d %s, want %d %s", i, kind, got, body, code, text)
			}
		}
		call(200, "", "LAUNCH_NESTED_CONTAINER", `,"command":{"value":"pwd; touch here; until test -e go; do sleep 0.05; done; exit 5"}`)
		call(202, "", "LAUNCH_CONTAINER", `,"command":{"value":"true"}`)
		call(500, "", "REMOVE_CONTAINER", "")
		code, text := post(t, url, "", `{"type":"GET_CONTAINERS","get_containers":{"show_nested":true,"show_standalone":true}}`)
		if code != http.StatusOK || !strings.Contains(text, `"container_id":{"value":"child","parent":{"value":"`+parent.GetValue()+`"`) {
			t.Errorf("GET_CONTAINERS: %d %s", code, text)
		}
		if i == 0 {
			call(200, "", "KILL_CONTAINER", `,"signal":15`)
			call(200, `"exit_status":15`, "WAIT_CONTAINER", "")
		} else {
			sandbox, err := filepath.Glob(filepath.Join(d.Dir, "agent", "slaves", "*", "frameworks", f.id(), "executors", "pod", "runs", "latest", strings.Repeat("containers/*/", 2-i), "containers", "child"))
			if err != nil || len(sandbox) != 1 {
				t.Fatalf("%d: sandboxes %v, %v", i, sandbox, err)
			}
			touch(t, filepath.Join(sandbox[0], "go"))
			call(200, `"exit_status":1280`, "WAIT_NESTED_CONTAINER", "")
		}
		call(200, "", "REMOVE_NESTED_CONTAINER", "")
		call(404, "cannot be found", "WAIT_CONTAINER", "")
		call(404, "cannot be found", "KILL_NESTED_CONTAINER", "")
	}
	code, text := post(t, url, "", `{"type":"LAUNCH_CONTAINER","launch_container":{"container_id":{"value":"standalone-test"},"command":{"value":"exit 7"}}}`)
	if code != http.StatusOK {
		t.Errorf("standalone: %d %s", code, text)
	}
	for kind, want := range map[string]string{"WAIT_CONTAINER": `"exit_status":1792`} {
		if code, text := post(t, url, "", `{"type":"`+kind+`","wait_container":{"container_id":{"value":"standalone-test"}}}`); code != http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("standalone: %d %s", code, text)
		}
	}
	if code, text := post(t, url, "", `{"type":"REMOVE_CONTAINER","remove_container":{"container_id":{"value":"standalone-test"}}}`); code != http.StatusOK {
		t.Errorf("standalone: %d %s", code, text)
	}
}

func podSurvives(t *testing.T, d *daemon, c *testCluster) {
	f := subscribe(t, d, client.Protobuf, nil)
	f.group("pod", map[string]string{"a": "until test -e go; do sleep 0.05; done; exit 3", "b": "trap '' TERM; echo ready; sleep 1000"})
	f.in(mesos.TaskState_TASK_RUNNING, "a", "b")
	d.podWrote(f.id(), "b", "stdout", "ready")
	d.Kill()
	touch(t, d.podFile(f.id(), "a", "go"))
	d.start()
	c.settled()
	again := subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = f.session.FrameworkID() })
	again.in(mesos.TaskState_TASK_FAILED, "a")
	again.in(mesos.TaskState_TASK_KILLED, "b")
	for _, id := range []string{"a", "b"} {
		ends := 0
		for _, state := range again.statesOf(id) {
			if state.Terminal() {
				ends++
			}
		}
		if ends != 1 {
			t.Errorf("%s had states %v after the restart, want one terminal state", id, again.statesOf(id))
		}
	}
}
