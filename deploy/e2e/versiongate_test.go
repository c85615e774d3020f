//go:build release

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
)

func TestNewFeatureNeedsAndKeepsAnUpgradedQuorum(t *testing.T) {
	isolatetest.NeedRoot(t)
	current, err := filepath.Abs(binary)
	noError(t, err)
	earlier, file := earlierMuster(t), filepath.Join(t.TempDir(), "web.yaml")
	noError(t, os.WriteFile(file, []byte(`{id: /web, cmd: sleep 1000, restartPolicy: on-failure}`), 0o644))
	c := clusterOf(t, cluster.Config{Nodes: 3, Muster: earlier})
	for _, d := range c.nodes {
		c.settled().awaitText(`may ignore the field "restartPolicy"`, "service", "run", file)
		switchBinary(current, d)
	}
	leader := c.settled()
	leader.serviceCLI("run", file)
	task := leader.service("web").Tasks[0].ID

	old := c.other(leader)
	switchBinary(earlier, old)
	leader.awaitText(old.Name+" cannot vote or lead", "doctor", "--dir", leader.Dir)
	await(t, "the demotion", func() bool { return len(leader.quorum().Voters) == 1 })
	leader.serviceCLI("scale", "web", "2")
	switchBinary(current, old)
	c.settled()

	// Even a majority of downgraded voters elects no leader.
	switchBinary(earlier, c.nodes...)
	elected := func() bool {
		return slices.ContainsFunc(c.nodes, func(d *daemon) bool {
			var q quorumReport
			return d.GetJSON(t.Context(), "/muster/v1/quorum", &q) == nil && q.Role == "leader"
		})
	}
	if cluster.AwaitFor(t.Context(), 10*time.Second, "an election", elected) == nil {
		t.Error("a downgraded voter was elected")
	}
	switchBinary(current, c.nodes...)
	tasks := c.settled().service("web").Tasks
	if len(tasks) != 2 || !slices.ContainsFunc(tasks, func(i instance) bool { return i.ID == task }) {
		t.Errorf("got the tasks %v, want two, including %s", tasks, task)
	}
}
