package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"muster/deploy/e2e/cluster"
	"muster/deploy/release"
	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
)

// earlierMuster returns the binary of the last release, or the one in MUSTER_EARLIER.
func earlierMuster(t *testing.T) string {
	t.Helper()
	program, err := release.Binary(t.Context(), "../..")
	isolatetest.SkipUnless(t, !errors.Is(err, release.ErrNoHistory), "a clone with history")
	if err != nil {
		t.Fatal(err)
	}
	return program
}

// A cluster is upgraded from the last release one node at a time. After each step, nodes of both versions must run
// tasks, store an operator's changes and keep the existing state. This must hold whichever version the leader runs.
func TestRollingUpgradeWithMixedVersions_Long(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	program, err := filepath.Abs(binary)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(program); err != nil {
		t.Fatal(err)
	}
	c := clusterOf(t, cluster.Config{Nodes: 3, Muster: earlierMuster(t)})
	f := subscribe(t, c.nodes[0], client.Protobuf, nil)
	id := f.session.FrameworkID()
	var running []string
	works := func(step int) {
		t.Helper()
		for i, d := range c.nodes {
			stays := f.launch(d.IP, fmt.Sprintf("stays-%d-%d", step, i), 1, "sleep 1000")
			f.in(mesos.TaskState_TASK_RUNNING, stays...)
			running = append(running, stays...)
			f.in(mesos.TaskState_TASK_FINISHED, f.launch(d.IP, fmt.Sprintf("ends-%d-%d", step, i), 1, "true")...)
			weight := fmt.Sprintf("%d.5", 1+3*step+i)
			d.muster("weight", "set", "web", weight, "--api", d.API())
			for _, other := range c.nodes {
				await(t, other.Name+" to know the weight set at "+d.Name, func() bool {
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
		reconciles(t, f, running...)
	}
	works(0)
	for i, d := range c.nodes {
		if i == 0 { // move the framework to a node that is not upgraded yet
			f.cancel()
			<-f.ended
		}
		if err := d.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if err := d.WaitForExit(t.Context()); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			f = subscribe(t, c.nodes[2], client.JSON, func(info *mesos.FrameworkInfo) { info.Id = id })
		}
		d.Muster = program
		d.start()
		if i == 2 {
			f = subscribe(t, c.nodes[0], client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = id })
		}
		c.settled()
		works(i + 1)
	}
}
