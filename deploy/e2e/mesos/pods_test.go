package mesos

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

func TestPods(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	t.Run("a third-party framework runs one", func(t *testing.T) {
		d := e2e.StartUnsecuredCluster(t, testbed.Config{}).Nodes[0] // msh sends no credentials
		ctx, cancel := context.WithTimeout(t.Context(), e2e.Timeout)
		defer cancel()
		out, err := exec.CommandContext(ctx, filepath.Join(e2e.ClientsDir, "msh"), "-pod", "-silent", "-master", d.API(), "--", "/bin/true").CombinedOutput()
		if err != nil {
			t.Errorf("msh -pod: %v\n%s", err, out)
		}
	})
	for _, one := range []struct {
		name string
		test func(*testing.T, *e2e.Node)
	}{
		{"tasks of a pod share network, host name and a directory", podShares},
		{"a failed task kills its group", podFails},
		{"usage reports each task of a pod", podMeasured},
		{"a container is launched into a task, and waited for", nestedByHand},
		{"a pod survives its daemon", func(t *testing.T, d *e2e.Node) { podSurvives(t, d, c) }},
	} {
		t.Run(one.name, func(t *testing.T) {
			own := *d
			own.T = t
			one.test(t, &own)
		})
	}
}

func podShares(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	const links = "readlink /proc/self/ns/net /proc/self/ns/ipc /proc/self/ns/mnt"
	f.LaunchPod("pod", map[string]string{
		"server": `perl -MIO::Socket::INET -e '
$s = IO::Socket::INET->new(Listen => 1, LocalAddr => "127.0.0.1");
open $f, ">", "shared/new"; print $f $s->sockport; close $f; rename "shared/new", "shared/port";
$c = $s->accept; print $c "hello over localhost\n"'; ` + links + ` > shared/links; touch shared/done`,
		"client": `until test -e shared/port; do sleep 0.05; done
perl -MIO::Socket::INET -e 'print IO::Socket::INET->new("127.0.0.1:" . <>)->getline' shared/port
` + links + `; until test -e shared/done; do sleep 0.05; done; cat shared/links; ls /proc | grep -c '^[0-9]'`,
	}, e2e.WithSharedDir)
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "server", "client")
	out := strings.Split(d.AwaitPodFile(f.ID(), "client", "stdout", ""), "\n")
	if len(out) < 8 || out[0] != "hello over localhost" || out[1] != out[4] || out[2] != out[5] || out[3] == out[6] || len(out[7]) > 1 {
		t.Errorf("unexpected client output %q", out)
	}
	for _, id := range []string{"server", "client"} {
		if got := fmt.Sprint(f.StatesOf(id)); got != "[TASK_STARTING TASK_RUNNING TASK_FINISHED]" {
			t.Errorf("%s had unexpected states %s", id, got)
		}
	}
	if s := f.Status("client").GetContainerStatus(); s.GetContainerId().GetParent() == nil || len(s.GetNetworkInfos()) == 0 {
		t.Errorf("status %v", s)
	}
}

func podFails(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.LaunchPod("pod", map[string]string{"stays": "trap 'echo bye; exit 0' TERM; echo ready; while :; do sleep 0.05; done", "fails": "until test -e go; do sleep 0.05; done; exit 3", "done": "true"})
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "done")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "stays", "fails")
	d.AwaitPodFile(f.ID(), "stays", "stdout", "ready")
	e2e.Touch(t, d.PodFile(f.ID(), "fails", "go"))
	f.AwaitState(mesos.TaskState_TASK_FAILED, "fails")
	f.AwaitState(mesos.TaskState_TASK_KILLED, "stays")
	d.AwaitPodFile(f.ID(), "stays", "stdout", "bye")
	if m := f.Status("fails").GetMessage(); !strings.Contains(m, "exited with status 3") {
		t.Errorf("unexpected status message %q", m)
	}
	e2e.Await(t, "the pod to exit", func() bool {
		_, text := e2e.Get(t, d.AgentURL()+"/containers?show_nested=true")
		return strings.TrimSpace(text) == "[]"
	})
}

func podMeasured(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.LaunchPod("pod", map[string]string{"busy": "while :; do :; done", "idle": "sleep 1000"})
	f.RunTask("other", "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "busy", "idle", "other")
	var text string
	e2e.Await(t, "the usage of the last minute", func() bool {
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
	if text := string(d.CLI("task", "usage", "--api", d.API())); !strings.Contains(text, "\npod ") || !strings.Contains(text, "\n  busy ") || !strings.Contains(text, "\n  idle ") || !strings.Contains(text, "\nother ") {
		t.Errorf("%s", text)
	}
}

// nestedByHand tests the nested container API with plain HTTP, as with curl.
func nestedByHand(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.LaunchPod("pod", map[string]string{"long": "hostname > name; sleep 1000"}, e2e.WithSharedDir)
	f.RunTask("alone", "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "long", "alone")
	url := d.AgentURL() + "/slave(1)/api/v1"
	pod := f.Status("long").GetContainerStatus().GetContainerId()
	alone := f.Status("alone").GetContainerStatus().GetContainerId()
	for i, parent := range []*mesos.ContainerID{alone, pod, pod.GetParent()} {
		id := fmt.Sprintf(`{"value":"child","parent":{"value":"%s"}}`, parent.GetValue())
		if p := parent.GetParent(); p != nil {
			id = fmt.Sprintf(`{"value":"child","parent":{"value":"%s","parent":{"value":"%s"}}}`, parent.GetValue(), p.GetValue())
		}
		call := func(code int, text, kind, payload string) {
			t.Helper()
			got, body := e2e.Post(t, url, "", fmt.Sprintf(`{"type":"%s","%s":{"container_id":%s%s}}`, kind, strings.ToLower(kind), id, payload))
			if got != code || !strings.Contains(body, text) {
				t.Errorf("%d: %s: %d %s, want %d %s", i, kind, got, body, code, text)
			}
		}
		call(200, "", "LAUNCH_NESTED_CONTAINER", `,"command":{"value":"pwd; touch here; until test -e go; do sleep 0.05; done; exit 5"}`)
		call(202, "", "LAUNCH_CONTAINER", `,"command":{"value":"true"}`)
		call(500, "", "REMOVE_CONTAINER", "")
		code, text := e2e.Post(t, url, "", `{"type":"GET_CONTAINERS","get_containers":{"show_nested":true,"show_standalone":true}}`)
		if code != http.StatusOK || !strings.Contains(text, `"container_id":{"value":"child","parent":{"value":"`+parent.GetValue()+`"`) {
			t.Errorf("GET_CONTAINERS: %d %s", code, text)
		}
		if i == 0 {
			call(200, "", "KILL_CONTAINER", `,"signal":15`)
			call(200, `"exit_status":15`, "WAIT_CONTAINER", "")
		} else {
			sandbox, err := filepath.Glob(filepath.Join(d.Dir, "agent", "slaves", "*", "frameworks", f.ID(), "executors", "pod", "runs", "latest", strings.Repeat("containers/*/", 2-i), "containers", "child"))
			if err != nil || len(sandbox) != 1 {
				t.Fatalf("%d: sandboxes %v, %v", i, sandbox, err)
			}
			e2e.Touch(t, filepath.Join(sandbox[0], "go"))
			call(200, `"exit_status":1280`, "WAIT_NESTED_CONTAINER", "")
		}
		call(200, "", "REMOVE_NESTED_CONTAINER", "")
		call(404, "cannot be found", "WAIT_CONTAINER", "")
		call(404, "cannot be found", "KILL_NESTED_CONTAINER", "")
	}
	code, text := e2e.Post(t, url, "", `{"type":"LAUNCH_CONTAINER","launch_container":{"container_id":{"value":"standalone-test"},"command":{"value":"exit 7"}}}`)
	if code != http.StatusOK {
		t.Errorf("standalone: %d %s", code, text)
	}
	for kind, want := range map[string]string{"WAIT_CONTAINER": `"exit_status":1792`} {
		if code, text := e2e.Post(t, url, "", `{"type":"`+kind+`","wait_container":{"container_id":{"value":"standalone-test"}}}`); code != http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("standalone: %d %s", code, text)
		}
	}
	if code, text := e2e.Post(t, url, "", `{"type":"REMOVE_CONTAINER","remove_container":{"container_id":{"value":"standalone-test"}}}`); code != http.StatusOK {
		t.Errorf("standalone: %d %s", code, text)
	}
}

func podSurvives(t *testing.T, d *e2e.Node, c *e2e.Cluster) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.LaunchPod("pod", map[string]string{"a": "until test -e go; do sleep 0.05; done; exit 3", "b": "trap '' TERM; echo ready; sleep 1000"})
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "a", "b")
	d.AwaitPodFile(f.ID(), "b", "stdout", "ready")
	d.Kill()
	e2e.Touch(t, d.PodFile(f.ID(), "a", "go"))
	d.MustStart()
	c.AwaitLeader()
	again := e2e.Subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = f.Session.FrameworkID() })
	again.AwaitState(mesos.TaskState_TASK_FAILED, "a")
	again.AwaitState(mesos.TaskState_TASK_KILLED, "b")
	for _, id := range []string{"a", "b"} {
		ends := 0
		for _, state := range again.StatesOf(id) {
			if state.Terminal() {
				ends++
			}
		}
		if ends != 1 {
			t.Errorf("%s had states %v after the restart, want one terminal state", id, again.StatesOf(id))
		}
	}
}
