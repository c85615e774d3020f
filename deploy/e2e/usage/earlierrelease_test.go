//go:build release

package usage

import (
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// Release 0.4.0 records no history, so the busiest instance could be missing from it.
func TestNothingIsRecommendedWithAnInstanceWithoutHistory(t *testing.T) {
	t.Parallel()
	earlier := e2e.Release(t, release.Format4)
	d := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Workers: 1, Voters: 1, Joiners: earlier}).AwaitLeader()
	d.RunService("{id: /web, cmd: exec sleep 900, instances: 2, ports: [], constraints: [[hostname, UNIQUE]]}")
	d.AwaitText("upgrade its nodes", "cluster", "savings", "--min-history", "0s")
	d.As(d.Token).MustFail("until it is upgraded", "service", "resize", "/web", "--recommended", "--min-history", "0s")
}

// Release 0.6.0 does not know the cgroup of batch tasks, so none may exist while a rollback is possible.
func TestBatchLabelAppliesOnceTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Muster: e2e.Release(t, release.Format6)})
	d := c.AwaitLeader()
	e2e.NoError(t, d.Stop())
	d.Muster = e2e.Binary
	d.MustStart()
	f := e2e.Subscribe(t, c.AwaitLeader(), client.Protobuf, nil)
	runsAsBatch := func(id string) bool {
		f.RunTask(id, "exec sleep 1000", func(info *mesos.TaskInfo) {
			label := &mesos.Label{Key: new(tasklabel.CPUClass), Value: new(tasklabel.BatchClass)}
			info.Labels = &mesos.Labels{Labels: []*mesos.Label{label}}
		})
		return awaitUsage(t, d, id).Batch
	}

	if runsAsBatch("before") {
		t.Error("a task is batch before the upgrade is finished")
	}
	d.CLI("upgrade", "finish", "--api", d.API())
	if !runsAsBatch("after") {
		t.Error("a task is not batch after the upgrade is finished")
	}
}
