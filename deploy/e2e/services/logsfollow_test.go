package services

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestFollowedLogsSurviveTheLossOfTheContactedNode(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	contacted := c.OtherNode(leader)
	leader.CLI("run", "--api", leader.API(), "--detach", "--name", "web", "--node", leader.Name, "--shell", "--",
		"echo before; exec sleep 1000")
	var followers []*e2e.Program
	for _, noun := range []string{"task", "service"} {
		p := e2e.StartCLI(t, noun, "logs", "web", "--follow", "--api", contacted.API()+","+leader.API())
		e2e.Await(t, noun+" logs to start", func() bool { return p.Stdout.String() == "before\n" })
		followers = append(followers, p)
	}
	contacted.Kill()
	e2e.Await(t, "the task to write", func() bool {
		_, err := e2e.TryCLI("task", "exec", "--api", leader.API(), "web", "sh", "-c", "echo after >>stdout")
		return err == nil
	})
	for _, p := range followers {
		e2e.Await(t, "the later output", func() bool { return strings.HasPrefix(p.Stdout.String(), "before\nafter\n") })
	}
}
