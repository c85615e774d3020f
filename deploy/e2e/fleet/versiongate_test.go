//go:build release

package fleet

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
)

func TestNewFeatureNeedsAndKeepsAnUpgradedQuorum(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	current, err := filepath.Abs(e2e.Binary)
	e2e.NoError(t, err)
	earlier, file := e2e.Release(t, release.Format3), filepath.Join(t.TempDir(), "web.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(`{id: /web, cmd: sleep 1000, restartPolicy: on-failure}`), 0o644))
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 3, Muster: earlier})
	for _, d := range c.Nodes {
		c.AwaitLeader().AwaitText(`may ignore the field "restartPolicy"`, "service", "run", file)
		switchBinary(current, d)
	}
	leader := c.AwaitLeader()
	leader.ServiceCLI("run", file)
	task := leader.Service("web").Tasks[0].ID

	old := c.OtherNode(leader)
	switchBinary(earlier, old)
	leader.AwaitText(old.Name+" cannot vote or lead", "doctor", "--dir", leader.Dir)
	e2e.Await(t, "the demotion", func() bool { return len(leader.Quorum().Voters) == 1 })
	leader.ServiceCLI("scale", "web", "2")
	switchBinary(current, old)
	c.AwaitLeader()

	// Even a majority of downgraded voters elects no leader.
	switchBinary(earlier, c.Nodes...)
	elected := func() bool {
		return slices.ContainsFunc(c.Nodes, func(d *e2e.Node) bool {
			var q e2e.QuorumReport
			return d.GetJSON(t.Context(), "/muster/v1/quorum", &q) == nil && q.Role == "leader"
		})
	}
	if testbed.AwaitFor(t.Context(), 10*time.Second, "an election", elected) == nil {
		t.Error("a downgraded voter was elected")
	}
	switchBinary(current, c.Nodes...)
	tasks := c.AwaitLeader().Service("web").Tasks
	if len(tasks) != 2 || !slices.ContainsFunc(tasks, func(i e2e.Instance) bool { return i.ID == task }) {
		t.Errorf("got the tasks %v, want two, including %s", tasks, task)
	}
}
