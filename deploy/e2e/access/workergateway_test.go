package access

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

func TestFrameworksRunThroughConfinedWorker(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 4, Workers: 1})
	leader, worker := c.AwaitLeader(), c.Nodes[3]
	voter := c.OtherNode(leader)

	// The tasks use a custom executor, which has only its own token.
	f := e2e.Subscribe(t, worker, client.Protobuf, nil)
	for _, d := range []*e2e.Node{voter, worker} {
		o := f.TakeOffer(d.IP)
		info := e2e.ShellTask(o, "on-"+d.Name, "")
		e2e.WithCustomExecutor(t, d.Name)(info)
		info.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("private-" + d.Name)}}}
		info.Executor.Command.Arguments = []string{"private-" + d.Name}
		if err := f.Session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(info)); err != nil {
			t.Fatal(err)
		}
		f.AwaitState(mesos.TaskState_TASK_RUNNING, "on-"+d.Name)
	}
	checkReadsOnWorker(t, c, worker, voter)
	f.Teardown()

	for _, args := range []string{"node deactivate " + voter.Name, "run -- true", "role quota rm web"} {
		if _, err := worker.TryAs("", strings.Fields(args)...); !strings.Contains(fmt.Sprint(err), "worker") {
			t.Errorf("%s as the worker's root: got %v, want a refusal", args, err)
		}
	}
	for _, verb := range []string{"deactivate", "reactivate"} {
		if _, err := worker.TryAs("", "node", verb, worker.Name); err != nil {
			t.Error(err)
		}
	}

	worker.AsAdmin("node", "deactivate", leader.Name)
	finished := make(chan error, 1)
	go func() {
		_, err := worker.TryAs(c.AdminToken, "run", "--name", "gated", "--",
			"sh", "-c", "until [ -e released ]; do sleep 0.1; done")
		finished <- err
	}()
	e2e.Await(t, "the task", func() bool {
		_, err := worker.TryAs(c.AdminToken, "task", "exec", "gated", "--", "true")
		return err == nil
	})
	leader.Kill()
	c.AwaitLeader()
	// The task may exit before exec has reported its result, so only the result of the run counts.
	if _, err := worker.TryAs(c.AdminToken, "task", "exec", "gated", "--", "touch", "released"); err != nil {
		t.Log(err)
	}
	if err := <-finished; err != nil {
		t.Error(err)
	}
}

// checkReadsOnWorker checks that a user sees the whole cluster, and the worker's root only its own task's details.
func checkReadsOnWorker(t *testing.T, c *e2e.Cluster, worker, voter *e2e.Node) {
	text, err := os.ReadFile(filepath.Join(worker.Dir, "root-token.json"))
	if err != nil {
		t.Fatal(err)
	}
	var stored struct{ Token string }
	e2e.ParseJSON(t, text, &stored)
	root, err := worker.Client(client.Config{Token: stored.Token})
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	read := func(as *client.Client, path string) string {
		var text json.RawMessage
		if err := as.GetJSON(t.Context(), path, &text); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		return string(text)
	}
	user, private := c.TLSClient(worker), "private-"+voter.Name
	for path, want := range map[string]string{
		"/state": private, "/tasks": private, "/metrics/snapshot": `"master/tasks_running":2`,
		"/muster/v1/browse/tasks": "on-" + voter.Name, "/muster/v1/problems": "counts",
		"/v1/enumerate": "on-" + voter.Name,
	} {
		if got := read(root, path); strings.Contains(got, private) {
			t.Errorf("%s shows the worker's root a task's details: %s", path, got)
		}
		e2e.Await(t, want+" in "+path, func() bool { return strings.Contains(read(user, path), want) })
	}
	if got := read(root, "/state"); !strings.Contains(got, "private-"+worker.Name) {
		t.Errorf("the worker's root does not see its own task: %s", got)
	}
}

func TestStreamOnWorkerSurvivesSecuring(t *testing.T) {
	t.Parallel()
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 2, Workers: 1})
	leader, worker := c.Nodes[0], c.Nodes[1]
	leader.Token = e2e.Caller{Node: leader}.Must("user", "add", "admin", "--role", "admin")
	worker.Token = leader.Token
	e2e.Await(t, "the user to reach the worker", func() bool {
		var who json.RawMessage
		return worker.GetJSON(t.Context(), "/muster/v1/whoami", &who) == nil && strings.Contains(string(who), `"name":"admin"`)
	})
	f := e2e.Subscribe(t, worker, client.Protobuf, nil)
	running := f.Launch(leader.IP, "before", 1, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, running...)

	leader.AsAdmin("cluster", "secure", "--yes")
	e2e.Await(t, "the leader to reject the worker's root", func() bool {
		_, err := worker.TryAs("", "node", "reactivate", leader.Name)
		return strings.Contains(fmt.Sprint(err), "its own node")
	})
	e2e.Reconcile(t, f, running...)
}
