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
	"muster/offers/mesos/scheduler"
)

// custom makes a task use the custom executor from bin/clients. The task fetches the executor into its sandbox, because
// the source tree may be under the host's /tmp, which containers cannot see.
func custom(t *testing.T, id string) func(*mesos.TaskInfo) {
	t.Helper()
	path, err := filepath.Abs(filepath.Join(clients, "executor"))
	if err != nil {
		t.Fatal(err)
	}
	return func(info *mesos.TaskInfo) {
		info.Executor = &mesos.ExecutorInfo{
			ExecutorId: &mesos.ExecutorID{Value: &id}, Name: proto.String("of the tests"), Resources: info.Resources,
			Command: &mesos.CommandInfo{
				Shell: proto.Bool(false), Value: proto.String("./executor"),
				Uris: []*mesos.CommandInfo_URI{{Value: proto.String("file://" + path), Executable: proto.Bool(true), Extract: proto.Bool(false)}},
			},
		}
		info.Command = nil
	}
}

// messageExecutor sends an executor a message.
func (f *framework) messageExecutor(agent *mesos.AgentID, executor, text string) {
	f.t.Helper()
	if err := f.send(agent, executor, text); err != nil {
		f.t.Fatalf("MESSAGE: %v", err)
	}
}

func (f *framework) send(agent *mesos.AgentID, executor, text string) error {
	return f.session.Call(f.t.Context(), &scheduler.Call{Type: scheduler.Call_MESSAGE.Enum(), Message: &scheduler.Call_Message{
		AgentId: agent, ExecutorId: &mesos.ExecutorID{Value: &executor}, Data: []byte(text),
	}})
}

func (f *framework) receivedMessage(text string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.messages {
		if m == text {
			return true
		}
	}
	return false
}

// A custom executor runs two tasks in one container, exchanges messages with its framework through another node, and
// survives a daemon crash. When the executor itself fails, its tasks fail too.
func TestCustomExecutor(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	leader := c.settled()
	home := c.other(leader) // this node will be killed, so it must be neither the leader nor the framework's node
	f := subscribe(t, leader, client.Protobuf, nil)
	launch := func(id string) {
		o := f.offer(home.IP)
		info := task(o, id, "")
		custom(t, "e")(info)
		if err := f.session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(info)); err != nil {
			t.Fatal(err)
		}
		f.in(mesos.TaskState_TASK_RUNNING, id)
	}
	launch("t1")
	launch("t2")
	agent := f.status("t1").GetAgentId()
	first, second := f.status("t1").GetContainerStatus(), f.status("t2").GetContainerStatus()
	if first.GetContainerId().GetValue() != second.GetContainerId().GetValue() {
		t.Errorf("expected both tasks to share a container, got %v and %v",
			first.GetContainerId(), second.GetContainerId())
	}
	f.messageExecutor(agent, "e", "hello")
	await(t, "the executor's reply", func() bool { return f.receivedMessage("hello") })
	code, text := get(t, "http://"+home.AgentAPI()+"/state")
	if code != http.StatusOK || !strings.Contains(text, `"id":"e","name":"of the tests"`) || !strings.Contains(text, `"type":"CUSTOM"`) {
		t.Errorf("/state: %d %s", code, text)
	}
	if code, text := post(t, "http://"+home.AgentAPI()+"/api/v1", "", `{"type":"GET_EXECUTORS"}`); code != http.StatusOK || !strings.Contains(text, `"executor_id":{"value":"e"}`) {
		t.Errorf("GET_EXECUTORS: %d %s", code, text)
	}

	home.Kill()
	home.start()
	await(t, "a message through the new daemon", func() bool {
		_ = f.send(agent, "e", "again") // retried until the agent is back
		return f.receivedMessage("again")
	})
	f.messageExecutor(agent, "e", "finish t1")
	f.in(mesos.TaskState_TASK_FINISHED, "t1")
	if s := f.status("t2").GetState(); s != mesos.TaskState_TASK_RUNNING {
		t.Errorf("t2 is %v", s)
	}
	launch("t3")
	pid := f.status("t3").GetContainerStatus().GetExecutorPid()
	if pid != first.GetExecutorPid() || pid == 0 {
		t.Errorf("the executor's PID changed from %d to %d", first.GetExecutorPid(), pid)
	}
	f.messageExecutor(agent, "e", "exit 3")
	f.in(mesos.TaskState_TASK_FAILED, "t2", "t3")
	if r := f.status("t2").GetReason(); r != mesos.TaskStatus_REASON_EXECUTOR_TERMINATED {
		t.Errorf("t2 failed with reason %v, want REASON_EXECUTOR_TERMINATED", r)
	}
	await(t, "FAILURE of the executor", func() bool { return f.count(func() int { return int(f.failed.GetStatus()) }) == 3<<8 })
}

// When authentication is required, an executor's token authorizes calls for that executor only.
func TestExecutorAuthenticatesWithToken(t *testing.T) {
	c := newCluster(t, 1)
	d := c.nodes[0]
	secrets := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(secrets, []byte("ops sesame\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d.Kill()
	d.Args = []string{"--secrets", secrets}
	d.start()
	t.Setenv("MUSTER_PRINCIPAL", "ops")
	t.Setenv("MUSTER_SECRET", "sesame")
	await(t, "a leader", func() bool { _, err := command("nodes", "--api", d.API()); return err == nil })
	f := subscribe(t, d, client.JSON, nil)
	f.begin("t1", "", custom(t, "e"))
	url := "http://" + d.AgentAPI() + "/slave(1)/api/v1/executor"
	call := fmt.Sprintf(`{"type":"MESSAGE","message":{"data":"aGk="},"executor_id":{"value":"e"},"framework_id":{"value":%q}}`, f.id())
	for name, header := range map[string]map[string]string{
		"nobody": with(), "a wrong token": with("Authorization", "Bearer x"), "a principal": with("Authorization", "Basic b3BzOnNlc2FtZQ=="),
	} {
		code, got, text := send(t, http.MethodPost, url, header, strings.NewReader(call))
		if code != http.StatusUnauthorized || !strings.HasPrefix(got.Get("WWW-Authenticate"), "Bearer") || text == "" {
			t.Errorf("%s: %d %q", name, code, text)
		}
	}
	f.begin("t2", "", custom(t, "other"))
	env, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", f.status("t2").GetContainerStatus().GetExecutorPid()))
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range strings.Split(string(env), "\x00") {
		if token, ok := strings.CutPrefix(v, "MESOS_EXECUTOR_AUTHENTICATION_TOKEN="); ok {
			if code, _, text := send(t, http.MethodPost, url, with("Authorization", "Bearer "+token), strings.NewReader(call)); code != http.StatusForbidden {
				t.Errorf("call with another executor's token: got %d %q, want 403", code, text)
			}
			return
		}
	}
	t.Errorf("found no token in %q", env)
}

// The unmodified example framework and executor of mesos-go work with muster.
func TestThirdPartyExecutor(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	for i, codec := range []string{"protobuf", "json"} {
		out := &buffer{}
		ctx, cancel := context.WithTimeout(t.Context(), 2*testTimeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, filepath.Join(clients, "example-scheduler"), "-url", "http://"+c.nodes[0].API()+"/api/v1/scheduler",
			"-tasks", "3", "-executor", filepath.Join(clients, "example-executor"), "-exec.image", "", "-cpu", "0.1", "-codec", codec,
			"-server.address", c.nodes[0].IP, "-metrics.port", fmt.Sprint(64000+i))
		cmd.Stdout, cmd.Stderr = out, out
		_ = cmd.Run() // the command exits with status 1 even on success
		if !strings.Contains(out.String(), "mission accomplished") {
			t.Errorf("in %s:\n%s", codec, out)
		}
	}
}
