package fleet

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// A cluster is upgraded from the last release one node at a time. After each step, nodes of both versions must run
// tasks, store an operator's changes and keep the existing state. This must hold whichever version the leader runs.
func TestRollingUpgradeWithMixedVersions_Long(t *testing.T) {
	t.Parallel()
	upgradeOneByOne(t, e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Muster: e2e.Release(t, release.Last)}))
}

func upgradeOneByOne(t *testing.T, c *e2e.Cluster) {
	c.Nodes[0].RunService(`{id: /kept, cmd: sleep 1000, cpus: 0.1, mem: 32, instances: 3, constraints: [[hostname, UNIQUE]]}`)
	instances := c.Nodes[0].Service("kept").Tasks
	if len(instances) != 3 {
		t.Fatalf("got the instances %v, want three", instances)
	}
	f := e2e.Subscribe(t, c.Nodes[0], client.Protobuf, nil)
	id := f.Session.FrameworkID()
	var running []string
	works := func(step int) {
		t.Helper()
		for i, d := range c.Nodes {
			stays := f.Launch(d.IP, fmt.Sprintf("stays-%d-%d", step, i), 1, "sleep 1000")
			f.AwaitState(mesos.TaskState_TASK_RUNNING, stays...)
			running = append(running, stays...)
			f.AwaitState(mesos.TaskState_TASK_FINISHED, f.Launch(d.IP, fmt.Sprintf("ends-%d-%d", step, i), 1, "true")...)
			weight := fmt.Sprintf("%d.5", 1+3*step+i)
			d.CLI("role", "weight", "set", "web", weight, "--api", d.API())
			for _, other := range c.Nodes {
				e2e.Await(t, other.Name+" to know the weight set at "+d.Name, func() bool {
					var roles struct {
						Roles []struct {
							Name   string
							Weight float64
						}
					}
					if other.GetJSON(t.Context(), "/roles", &roles) != nil {
						return false
					}
					for _, r := range roles.Roles {
						if r.Name == "web" {
							return fmt.Sprint(r.Weight) == weight
						}
					}
					return false
				})
			}
		}
		e2e.Reconcile(t, f, running...)
		e2e.Await(t, fmt.Sprint("the instances ", instances), func() bool {
			now := c.Nodes[0].Service("kept").Tasks
			return !slices.ContainsFunc(instances, func(i e2e.Instance) bool { return !slices.Contains(now, i) })
		})
	}
	works(0)
	for i, d := range c.Nodes {
		if i == 0 { // move the framework to a node that is not upgraded yet
			f.Cancel()
			<-f.Closed
		}
		if err := d.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if err := d.WaitForExit(t.Context()); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			f = e2e.Subscribe(t, c.Nodes[2], client.JSON, func(info *mesos.FrameworkInfo) { info.Id = id })
		}
		d.Muster = e2e.Binary
		d.MustStart()
		if i == 2 {
			f = e2e.Subscribe(t, c.Nodes[0], client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = id })
		}
		c.AwaitLeader()
		works(i + 1)
	}
}
