package mesos

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// An operator stops a framework's tasks through a node other than the one that runs them.
func TestOperatorsStopTasks(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	c.AwaitLeader()
	near, far := c.Nodes[0], c.Nodes[1]
	f := e2e.Subscribe(t, near, client.Protobuf, nil)
	ids := f.Launch(far.IP, "worker", 3, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, ids...)
	stop := func(args ...string) *e2e.Program {
		p := e2e.StartCLI(t, append([]string{"task", "stop", "--api", near.API()}, args...)...)
		p.Wait()
		return p
	}
	if p := stop(ids[0], "nobody"); p.Wait() == 0 || strings.Contains(p.Stderr.String(), "stopping") || !strings.Contains(p.Stderr.String(), `no task "nobody"`) {
		t.Errorf("muster stop with an unknown task printed %s, want an unknown-task error", p.Stderr.String())
	}
	p := stop(ids[0])
	if reported := p.Stderr.String(); p.Wait() != 0 || !strings.Contains(reported, "stopping "+ids[0]) || !strings.Contains(reported, f.ID()) || !strings.Contains(reported, "node "+far.Name) {
		t.Errorf("stop: %s", reported)
	}
	if reported := p.Stdout.String(); !strings.Contains(reported, ids[0]+" KILLED") {
		t.Errorf("the output does not report the task as killed: %s", reported)
	}
	f.AwaitState(mesos.TaskState_TASK_KILLED, ids[0])

	p = stop("-o", "json", "--wait=false", ids[1], ids[2])
	var list []struct {
		Task  string `json:"task_id"`
		Node  string
		State string
	}
	e2e.ParseJSON(t, []byte(p.Stdout.String()), &list)
	if len(list) != 2 || list[1].Task != ids[2] || list[1].Node != far.Name || list[1].State != "stopping" {
		t.Errorf("%+v", list)
	}
	f.AwaitState(mesos.TaskState_TASK_KILLED, ids...)
}
