package e2e

import (
	"strings"
	"testing"

	"muster/node/client"
	"muster/offers/mesos"
)

// An operator stops a framework's tasks through a node other than the one that runs them.
func TestOperatorsStopTasks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.settled()
	near, far := c.nodes[0], c.nodes[1]
	f := subscribe(t, near, client.Protobuf, nil)
	ids := f.launch(far.IP, "worker", 3, "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, ids...)
	stop := func(args ...string) *program {
		p := begin(t, append([]string{"stop", "--api", near.API()}, args...)...)
		p.exit()
		return p
	}
	if p := stop(ids[0], "nobody"); p.exit() == 0 || strings.Contains(p.err.String(), "stopping") || !strings.Contains(p.err.String(), `no task "nobody"`) {
		t.Errorf("muster stop with an unknown task printed %s, want an unknown-task error", p.err.String())
	}
	p := stop(ids[0])
	if reported := p.err.String(); p.exit() != 0 || !strings.Contains(reported, "stopping "+ids[0]) || !strings.Contains(reported, f.id()) || !strings.Contains(reported, "node "+far.Name) {
		t.Errorf("stop: %s", reported)
	}
	if reported := p.out.String(); !strings.Contains(reported, ids[0]+" KILLED") {
		t.Errorf("the output does not report the task as killed: %s", reported)
	}
	f.in(mesos.TaskState_TASK_KILLED, ids[0])

	p = stop("-o", "json", "--no-wait", ids[1], ids[2])
	var list []struct {
		Task  string `json:"task_id"`
		Node  string
		State string
	}
	parse(t, []byte(p.out.String()), &list)
	if len(list) != 2 || list[1].Task != ids[2] || list[1].Node != far.Name || list[1].State != "stopping" {
		t.Errorf("%+v", list)
	}
	f.in(mesos.TaskState_TASK_KILLED, ids...)
}
