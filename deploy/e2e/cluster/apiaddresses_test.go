package cluster

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// The CLI works through any node that is up, and shell completion lists the cluster's objects.
func TestCommandsFailOverToAnotherNode(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	other := c.OtherNode(leader)
	f := e2e.Subscribe(t, other, client.Protobuf, nil)
	ids := f.Launch(other.IP, "listed", 1, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, ids...)
	leader.Kill()
	several := leader.API() + "," + other.API()
	e2e.Await(t, "the task to be listed through the other node", func() bool {
		return strings.Contains(string(other.CLI("task", "list", "--api", several)), ids[0]+"   RUNNING")
	})
	for args, want := range map[string]string{
		"task stop": ids[0], "node drain": other.Name, "framework explain": f.ID(), "role quota set": "*",
	} {
		line := append([]string{"__complete"}, strings.Fields(args)...)
		if reported := string(other.CLI(append(line, "--api", several, "")...)); !strings.Contains(reported, want) {
			t.Errorf("wrong completion for %s: %s", args, reported)
		}
		if reported := string(other.CLI(append(line, "--api", leader.API(), "")...)); strings.TrimSpace(reported) != ":4" {
			t.Errorf("completion for %s without a reachable node = %s, want no suggestions", args, reported)
		}
	}
	if _, err := e2e.TryCLI("task", "list", "--api", leader.API()+",127.0.0.1:1"); err == nil || !strings.Contains(err.Error(), leader.API()) || !strings.Contains(err.Error(), "127.0.0.1:1") {
		t.Errorf("without a reachable node: got %v, want an error that names the address", err)
	}
}
