//go:build release

package releases

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/release/fixture"
	"muster/deploy/testbed"
)

// The last release runs a cluster that 0.4.0 has created, with the defaults of either.
func TestOldClusterIsUpgradedAndRolledBackUnderTraffic(t *testing.T) {
	forFixtures(t, []string{"0.4.0", "0.4.0-adopted"}, func(t *testing.T, name string) {
		c := unpack(t, name)
		c.useBinary(e2e.Release(t, release.Last))
		c.startDaemons()
		c.expectLastingContent()
		c.expectPortsToServe()
		c.useBinary(e2e.Binary) // only for the CLI; the daemons restart themselves

		tarball, version := e2e.PackRelease(t, e2e.Binary)
		file := c.writeShared("muster.tar.gz", string(tarball))
		tasks := c.serviceTasks()
		stopRequests := c.requestSteadily()
		stopWrites := e2e.WriteSteadily(t, c.writeShared("value", "x"), func(args ...string) (string, error) {
			return c.CLI(t.Context(), args...)
		})
		for _, step := range []struct{ command, version string }{
			{"upgrade " + file, version},
			{"rollout rollback upgrade", release.Last},
			{"upgrade " + file, version},
		} {
			c.retry(append(strings.Fields(step.command), "--wait=false")...)
			c.awaitVersion(step.version)
			c.expectLastingContent()
		}
		c.retry("upgrade", "finish")
		stopWrites()
		stopRequests()

		if now := c.serviceTasks(); len(tasks) == 0 || !slices.Equal(now, tasks) {
			t.Errorf("tasks were restarted:\nbefore: %v\nafter:  %v", tasks, now)
		}
		c.expectLastingContent()
		c.expectClusterToWork()
	})
}

func (c *cluster) useBinary(path string) {
	for _, m := range c.Machines {
		m.Muster = path
	}
}

// expectLastingContent compares the sections that neither an upgrade nor the test's writes change with the old
// release's report. The ports show that the upgrade has opened none.
func (c *cluster) expectLastingContent() {
	c.t.Helper()
	lasting := []string{"ports", "services", "pods", "volumes", "jobs", "variables", "secrets", "users", "webhooks", "profiles"}
	for _, s := range fixture.Sections {
		if !slices.Contains(lasting, s.Name) {
			continue
		}
		var changes []string
		var err error
		if testbed.Await(c.t.Context(), s.Name, func() bool {
			_, changes, err = c.readSection(c.t.Context(), s)
			return err == nil && len(changes) == 0
		}) != nil {
			c.t.Fatalf("section %q: %v\n%s", s.Name, err, strings.Join(changes, "\n"))
		}
	}
}

// awaitVersion waits until the rollout is complete, and the version of every node contains a text.
func (c *cluster) awaitVersion(text string) {
	c.t.Helper()
	e2e.AwaitFor(c.t, 10*time.Minute, "all nodes to run "+text, func() bool {
		status, err := c.CLI(c.t.Context(), "rollout", "status", "upgrade")
		if err != nil || !strings.Contains(status, ": complete") {
			return false
		}
		nodes, err := c.CLI(c.t.Context(), "node", "list", "-o", "wide")
		return err == nil && strings.Count(nodes, text) == len(c.Machines)
	})
}

// serviceTasks returns the sorted IDs of the running instances.
func (c *cluster) serviceTasks() (ids []string) {
	c.t.Helper()
	var services []struct{ Tasks []struct{ ID, State string } }
	e2e.ParseJSON(c.t, []byte(c.retry("service", "list", "-o", "json")), &services)
	for _, s := range services {
		for _, task := range s.Tasks {
			if task.State == "TASK_RUNNING" {
				ids = append(ids, task.ID)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// requestSteadily fails the test if a request to a published port or the ingress fails, until stop is called.
func (c *cluster) requestSteadily() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var clients sync.WaitGroup
	other := c.Machines[len(c.Machines)-1]
	for _, url := range []string{"http://198.18.0.1:8080", "http://198.18.0.1"} {
		clients.Go(func() {
			sent := 0
			for ; testbed.Pause(ctx, 30*time.Millisecond) == nil; sent++ {
				if _, err := e2e.GetBody(other.Dial, url, "shop.example.org"); err != nil {
					c.t.Errorf("%s GET %s: %v", time.Now().Format(time.StampMilli), url, err)
				}
			}
			c.t.Logf("%s: sent %d requests", url, sent)
		})
	}
	stop = func() {
		cancel()
		clients.Wait()
	}
	c.t.Cleanup(stop)
	return stop
}
