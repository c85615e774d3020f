//go:build release

package fleet

import (
	"slices"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/testbed"
)

func TestProblemsAreListedUnderALeaderOfTheLastRelease(t *testing.T) {
	t.Parallel()
	checkProblemsAreListed(t, e2e.Release(t, release.Last))
}

func TestDowngradedVotersCannotLeadAFinishedCluster(t *testing.T) {
	t.Parallel()
	last := e2e.Release(t, release.Last)
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Muster: last})
	c.AwaitLeader().RunService(`{id: /web, cmd: sleep 1000}`)
	switchBinary(e2e.Binary, c.Nodes...)
	leader := c.AwaitLeader()
	leader.AsAdmin("upgrade", "finish", "--yes")
	task := leader.Service("web").Tasks[0].ID

	old := c.OtherNode(leader)
	switchBinary(last, old)
	e2e.Await(t, "the demotion", func() bool { return len(leader.Quorum().Voters) == 1 })
	leader.ServiceCLI("scale", "web", "2")
	switchBinary(e2e.Binary, old)
	c.AwaitLeader()

	// Even a majority of downgraded voters elects no leader.
	switchBinary(last, c.Nodes...)
	elected := func() bool {
		return slices.ContainsFunc(c.Nodes, func(d *e2e.Node) bool {
			var q e2e.QuorumReport
			return d.GetJSON(t.Context(), "/muster/v1/quorum", &q) == nil && q.Role == "leader"
		})
	}
	if testbed.AwaitFor(t.Context(), 10*time.Second, "an election", elected) == nil {
		t.Error("a downgraded voter was elected")
	}
	switchBinary(e2e.Binary, c.Nodes...)
	tasks := c.AwaitLeader().Service("web").Tasks
	if len(tasks) != 2 || !slices.ContainsFunc(tasks, func(i e2e.Instance) bool { return i.ID == task }) {
		t.Errorf("got the tasks %v, want two, including %s", tasks, task)
	}
}
