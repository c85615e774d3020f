package mesos

import (
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// These subtests check which requests the APIs of a single node accept and reject. They share one cluster and run one
// after another, so that each subtest gets all of the node's offers.
func TestSingleNodeAPI(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	pid := d.PID()
	for _, one := range []struct {
		name string
		test func(*testing.T, *e2e.Node)
	}{
		{"invalid calls are rejected as in Mesos", badCalls},
		{"subscription errors arrive as events", badSubscriptions},
		{"invalid operator calls are rejected", badOperatorCalls},
		{"legacy endpoints respond under all their paths", oldEndpoints},
		{"the agent shows its tasks", agentEndpoints},
		{"file requests cannot escape a sandbox", confinement},
		{"tasks have their user and environment", userAndEnvironment},
		{"a task over its memory limit fails", outOfMemory},
		{"hostile tasks harm neither their neighbours nor the daemon", hostile},
		{"symlinks cannot lead a nested container onto the host", nestedEscape},
		{"a kill honours its grace period", killing},
		{"a teardown kills the tasks", teardown},
		{"network checks report results and kill unhealthy tasks", checksOverTheNetwork},
		{"command checks see the files of their task", checksByCommand},
		{"CPU time matches the kernel's accounting", measured},
		{"run reports how its tasks exit", runReportsExit},
		{"run follows the output of its tasks", runFollows},
		{"run kills its tasks on Ctrl-C", runInterrupted},
		{"logs follows a task until it exits", logsFollow},
		{"events reports task updates as they happen", eventsReportTasks},
		{"all JSON output is valid", outputs},
	} {
		t.Run(one.name, func(t *testing.T) {
			own := *d // a copy that reports failures to this subtest
			own.T = t
			one.test(t, &own)
		})
	}
	if !d.Running() || d.PID() != pid {
		t.Error("the daemon did not survive the subtests")
	}
}

// Without credentials, only the daemon's check of the caller keeps a task out.
func TestTasksCannotCallTheAPIsOfAnUnsecuredCluster(t *testing.T) {
	t.Parallel()
	callsOfTasks(t, e2e.StartUnsecuredCluster(t, testbed.Config{}).Nodes[0])
}
