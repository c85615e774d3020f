package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e/cluster"
	"muster/node/client"
	"muster/offers/mesos"
)

func TestFrameworksRunThroughConfinedWorker(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, cluster.Config{Nodes: 4, Workers: 1, Secured: true})
	leader, worker := c.settled(), c.nodes[3]
	voter := c.other(leader)

	// The tasks use a custom executor, which has only its own token.
	f := subscribe(t, worker, client.Protobuf, nil)
	for _, d := range []*daemon{voter, worker} {
		o := f.offer(d.IP)
		info := task(o, "on-"+d.Name, "")
		custom(t, d.Name)(info)
		info.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("private-" + d.Name)}}}
		info.Executor.Command.Arguments = []string{"private-" + d.Name}
		if err := f.session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(info)); err != nil {
			t.Fatal(err)
		}
		f.in(mesos.TaskState_TASK_RUNNING, "on-"+d.Name)
	}
	checkReadsOnWorker(t, c, worker, voter)
	f.teardown()

	for _, args := range []string{"deactivate " + voter.Name, "run -- true", "quota remove web"} {
		if _, err := worker.cliAs("", strings.Fields(args)...); !strings.Contains(fmt.Sprint(err), "worker") {
			t.Errorf("%s as the worker's root: got %v, want a refusal", args, err)
		}
	}
	for _, verb := range []string{"deactivate", "reactivate"} {
		if _, err := worker.cliAs("", verb, worker.Name); err != nil {
			t.Error(err)
		}
	}

	worker.asAdmin("deactivate", leader.Name)
	finished := make(chan error, 1)
	go func() {
		_, err := worker.cliAs(c.AdminToken, "run", "--name", "gated", "--",
			"sh", "-c", "until [ -e released ]; do sleep 0.1; done")
		finished <- err
	}()
	await(t, "the task", func() bool {
		_, err := worker.cliAs(c.AdminToken, "exec", "gated", "--", "true")
		return err == nil
	})
	leader.Kill()
	c.settled()
	// The task may exit before exec has reported its result, so only the result of the run counts.
	if _, err := worker.cliAs(c.AdminToken, "exec", "gated", "--", "touch", "released"); err != nil {
		t.Log(err)
	}
	if err := <-finished; err != nil {
		t.Error(err)
	}
}

// checkReadsOnWorker checks that a user sees the whole cluster, and the worker's root only its own task's details.
func checkReadsOnWorker(t *testing.T, c *testCluster, worker, voter *daemon) {
	text, err := os.ReadFile(filepath.Join(worker.Dir, "root-token.json"))
	if err != nil {
		t.Fatal(err)
	}
	var stored struct{ Token string }
	parse(t, text, &stored)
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
	user, private := c.tlsClient(worker), "private-"+voter.Name
	for path, want := range map[string]string{
		"/state": private, "/tasks": private, "/metrics/snapshot": `"master/tasks_running":2`,
		"/muster/v1/browse/tasks": "on-" + voter.Name, "/muster/v1/problems": "counts",
		"/v1/enumerate": "on-" + voter.Name,
	} {
		if got := read(root, path); strings.Contains(got, private) {
			t.Errorf("%s shows the worker's root a task's details: %s", path, got)
		}
		await(t, want+" in "+path, func() bool { return strings.Contains(read(user, path), want) })
	}
	if got := read(root, "/state"); !strings.Contains(got, "private-"+worker.Name) {
		t.Errorf("the worker's root does not see its own task: %s", got)
	}
}

func TestStreamOnWorkerSurvivesSecuring(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, cluster.Config{Nodes: 2, Workers: 1})
	leader, worker := c.nodes[0], c.nodes[1]
	leader.Token = caller{daemon: leader}.must("user", "add", "admin", "--role", "admin")
	worker.Token = leader.Token
	await(t, "the user to reach the worker", func() bool {
		var who json.RawMessage
		return worker.GetJSON(t.Context(), "/muster/v1/whoami", &who) == nil && strings.Contains(string(who), `"name":"admin"`)
	})
	f := subscribe(t, worker, client.Protobuf, nil)
	running := f.launch(leader.IP, "before", 1, "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, running...)

	leader.asAdmin("cluster", "secure", "--yes")
	await(t, "the leader to reject the worker's root", func() bool {
		_, err := worker.cliAs("", "reactivate", leader.Name)
		return strings.Contains(fmt.Sprint(err), "its own node")
	})
	reconciles(t, f, running...)
}
