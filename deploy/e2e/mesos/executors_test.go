package mesos

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// A custom executor runs two tasks in one container, exchanges messages with its framework through another node, and
// survives a daemon crash. When the executor itself fails, its tasks fail too.
func TestCustomExecutor(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	leader := c.AwaitLeader()
	home := c.OtherNode(leader) // this node will be killed, so it must be neither the leader nor the framework's node
	f := e2e.Subscribe(t, leader, client.Protobuf, nil)
	launch := func(id string) {
		o := f.TakeOffer(home.IP)
		info := e2e.ShellTask(o, id, "")
		e2e.WithCustomExecutor(t, "e")(info)
		if err := f.Session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(info)); err != nil {
			t.Fatal(err)
		}
		f.AwaitState(mesos.TaskState_TASK_RUNNING, id)
	}
	launch("t1")
	launch("t2")
	agent := f.Status("t1").GetAgentId()
	first, second := f.Status("t1").GetContainerStatus(), f.Status("t2").GetContainerStatus()
	if first.GetContainerId().GetValue() != second.GetContainerId().GetValue() {
		t.Errorf("expected both tasks to share a container, got %v and %v",
			first.GetContainerId(), second.GetContainerId())
	}
	f.MessageExecutor(agent, "e", "hello")
	e2e.Await(t, "the executor's reply", func() bool { return f.ReceivedMessage("hello") })
	code, text := e2e.Get(t, home.AgentURL()+"/state")
	if code != http.StatusOK || !strings.Contains(text, `"id":"e","name":"of the tests"`) || !strings.Contains(text, `"type":"CUSTOM"`) {
		t.Errorf("/state: %d %s", code, text)
	}
	if code, text := e2e.Post(t, home.AgentURL()+"/api/v1", "", `{"type":"GET_EXECUTORS"}`); code != http.StatusOK || !strings.Contains(text, `"executor_id":{"value":"e"}`) {
		t.Errorf("GET_EXECUTORS: %d %s", code, text)
	}

	home.Kill()
	home.MustStart()
	e2e.Await(t, "a message through the new daemon", func() bool {
		_ = f.SendMessage(agent, "e", "again") // retried until the agent is back
		return f.ReceivedMessage("again")
	})
	f.MessageExecutor(agent, "e", "finish t1")
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "t1")
	if s := f.Status("t2").GetState(); s != mesos.TaskState_TASK_RUNNING {
		t.Errorf("t2 is %v", s)
	}
	launch("t3")
	pid := f.Status("t3").GetContainerStatus().GetExecutorPid()
	if pid != first.GetExecutorPid() || pid == 0 {
		t.Errorf("the executor's PID changed from %d to %d", first.GetExecutorPid(), pid)
	}
	f.MessageExecutor(agent, "e", "exit 3")
	f.AwaitState(mesos.TaskState_TASK_FAILED, "t2", "t3")
	if r := f.Status("t2").GetReason(); r != mesos.TaskStatus_REASON_EXECUTOR_TERMINATED {
		t.Errorf("t2 failed with reason %v, want REASON_EXECUTOR_TERMINATED", r)
	}
	e2e.Await(t, "FAILURE of the executor", func() bool { return f.Count(func() int { return int(f.LastFailure.GetStatus()) }) == 3<<8 })
}

// When authentication is required, an executor's token authorizes calls for that executor only.
func TestExecutorAuthenticatesWithToken(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 1})
	d := c.Nodes[0]
	secrets := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(secrets, []byte("ops sesame\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d.Kill()
	d.Args = []string{"--secrets", secrets}
	d.MustStart()
	t.Setenv("MUSTER_PRINCIPAL", "ops")
	t.Setenv("MUSTER_SECRET", "sesame")
	e2e.Await(t, "a leader", func() bool { _, err := e2e.TryCLI("node", "list", "-o", "wide", "--api", d.API()); return err == nil })
	f := e2e.Subscribe(t, d, client.JSON, nil)
	f.RunTask("t1", "", e2e.WithCustomExecutor(t, "e"))
	url := d.AgentURL() + "/slave(1)/api/v1/executor"
	call := fmt.Sprintf(`{"type":"MESSAGE","message":{"data":"aGk="},"executor_id":{"value":"e"},"framework_id":{"value":%q}}`, f.ID())
	for name, header := range map[string]map[string]string{
		"nobody": e2e.Headers(), "a wrong token": e2e.Headers("Authorization", "Bearer x"), "a principal": e2e.Headers("Authorization", "Basic b3BzOnNlc2FtZQ=="),
	} {
		code, got, text := e2e.Send(t, http.MethodPost, url, header, strings.NewReader(call))
		if code != http.StatusUnauthorized || !strings.HasPrefix(got.Get("WWW-Authenticate"), "Bearer") || text == "" {
			t.Errorf("%s: %d %q", name, code, text)
		}
	}
	f.RunTask("t2", "", e2e.WithCustomExecutor(t, "other"))
	env, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", f.Status("t2").GetContainerStatus().GetExecutorPid()))
	if err != nil {
		t.Fatal(err)
	}
	for v := range strings.SplitSeq(string(env), "\x00") {
		if token, ok := strings.CutPrefix(v, "MESOS_EXECUTOR_AUTHENTICATION_TOKEN="); ok {
			if code, _, text := e2e.Send(t, http.MethodPost, url, e2e.Headers("Authorization", "Bearer "+token), strings.NewReader(call)); code != http.StatusForbidden {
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
	c := e2e.StartCluster(t, 1)
	for i, codec := range []string{"protobuf", "json"} {
		out := &e2e.Buffer{}
		ctx, cancel := context.WithTimeout(t.Context(), 2*e2e.Timeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, filepath.Join(e2e.ClientsDir, "example-scheduler"), "-url", c.Nodes[0].URL()+"/api/v1/scheduler",
			"-tasks", "3", "-executor", filepath.Join(e2e.ClientsDir, "example-executor"), "-exec.image", "", "-cpu", "0.1", "-codec", codec,
			"-server.address", c.Nodes[0].IP, "-metrics.port", fmt.Sprint(64000+i))
		cmd.Stdout, cmd.Stderr = out, out
		_ = cmd.Run() // the command exits with status 1 even on success
		if !strings.Contains(out.String(), "mission accomplished") {
			t.Errorf("in %s:\n%s", codec, out)
		}
	}
}
