package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
)

const earlierVersion = "v0.0.0-earlier"

// earlierMuster returns an older muster binary. By default it is built from the previous commit. MUSTER_EARLIER can
// select another version, such as a release.
func earlierMuster(t *testing.T) string {
	t.Helper()
	if program := os.Getenv("MUSTER_EARLIER"); program != "" {
		return program
	}
	top, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	hasParent := exec.Command("git", "-C", top, "rev-parse", "--verify", "--quiet", "HEAD~1").Run() == nil
	isolatetest.SkipUnless(t, hasParent, "a clone with history")
	dir := t.TempDir()
	script := `git -C "$1" archive HEAD~1 | tar -x -C "$2" && make -s -C "$2" build VERSION=` + earlierVersion
	if out, err := exec.Command("sh", "-ec", script, "sh", top, dir).CombinedOutput(); err != nil {
		t.Fatalf("failed to build the earlier version: %v: %s", err, out)
	}
	return filepath.Join(dir, "bin/muster")
}

// A cluster is upgraded from the previous version one node at a time. After each step, nodes of both versions must run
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
					if other.JSON(t.Context(), "/roles", &roles) != nil {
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
		if err := d.Died(t.Context()); err != nil {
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
