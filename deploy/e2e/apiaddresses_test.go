package e2e

import (
	"strings"
	"testing"

	"muster/node/client"
	"muster/offers/mesos"
)

// The CLI works through any node that is up, and shell completion lists the cluster's objects.
func TestCommandsFailOverToAnotherNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.settled()
	other := c.other(leader)
	f := subscribe(t, other, client.Protobuf, nil)
	ids := f.launch(other.IP, "listed", 1, "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, ids...)
	leader.Kill()
	several := leader.API() + "," + other.API()
	await(t, "the task to be listed through the other node", func() bool {
		return strings.Contains(string(other.muster("tasks", "--api", several)), ids[0]+"   RUNNING")
	})
	for args, want := range map[string]string{"stop": ids[0], "drain": other.Name, "explain": f.id(), "quota set": "*"} {
		line := append([]string{"__complete"}, strings.Fields(args)...)
		if reported := string(other.muster(append(line, "--api", several, "")...)); !strings.Contains(reported, want) {
			t.Errorf("wrong completion for %s: %s", args, reported)
		}
		if reported := string(other.muster(append(line, "--api", leader.API(), "")...)); strings.TrimSpace(reported) != ":4" {
			t.Errorf("completion for %s without a reachable node = %s, want no suggestions", args, reported)
		}
	}
	if _, err := command("tasks", "--api", leader.API()+",127.0.0.1:1"); err == nil || !strings.Contains(err.Error(), leader.API()) || !strings.Contains(err.Error(), "127.0.0.1:1") {
		t.Errorf("without a reachable node: got %v, want an error that names the address", err)
	}
}
