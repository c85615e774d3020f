package services

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestSearchFindsAReplacedTaskAfterALeaderChange_Long(t *testing.T) {
	t.Parallel()
	c := newUICluster(t, 3)
	leader := c.AwaitLeader()
	other := c.OtherNode(leader)
	other.CLI("run", "--api", other.API(), "--detach", "--name", "web", "--node", other.Name, "--shell", "--",
		"echo order 4711 >&2; exec sleep 1000")
	awaitCount := func(want int, text string, args ...string) {
		t.Helper()
		e2e.Await(t, strings.Join(args, " "), func() bool {
			out, err := e2e.TryCLI(append(args, "--api", other.API())...)
			return err == nil && strings.Count(string(out), text) == want
		})
	}
	awaitCount(1, "order", "service", "logs", "web", "--stderr")

	other.ServiceCLI("restart", "web")
	awaitCount(1, "KILLED", "task", "list", "web", "--all")
	leader.Kill()

	awaitCount(2, "order", "service", "logs", "web", "--since", "24h", "--grep", "4711")
	awaitCount(1, "order", "service", "logs", "web", "--stderr")
}
