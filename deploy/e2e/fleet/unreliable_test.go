//go:build release

package fleet

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/fleet/release"
	"muster/node/fleet/waves"
)

// A tenth of the nodes are offline, a tenth keep losing their uplink, and a service crashes on two.
func TestUpgradeCompletesWithUnreliableNodes(t *testing.T) {
	if rerunUpgradeTest(t) {
		return
	}
	other, c := e2e.OtherBinary(t), newUpgradeCluster(t)
	first, tenth := c.nodes[0], (c.size+9)/10
	offline, flapping := c.nodes[3:3+tenth], c.nodes[3+tenth:3+2*tenth]
	file := filepath.Join(t.TempDir(), "till.yaml")
	e2e.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `{id: /till, mode: global, cpus: 0.01, mem: 32, cmd: exit 1,
		constraints: [[hostname, LIKE, "%s|%s"]]}`, c.nodes[2].Name, c.nodes[c.size-1].Name), 0o644))
	first.AsRoot("service", "run", file, "--wait=false")
	first.AwaitOutput("status", e2e.AnyExit, "/till", "crash")
	for _, l := range offline {
		setUplink(l, false)
	}
	ctx, stop := context.WithCancel(t.Context())
	var flaps sync.WaitGroup
	defer flaps.Wait()
	defer stop()
	for _, l := range flapping {
		flaps.Go(func() { flapUplink(ctx, l) })
	}

	tarball, version := releaseOf(t, other)
	first.AsRoot("upgrade", tarball, "--wait=false")
	c.awaitUpgrade("all but the offline nodes", func(s release.Status) bool {
		return s.Count(release.Upgraded) == c.size-tenth
	})
	for _, l := range offline {
		setUplink(l, true)
	}
	c.awaitUpgrade("the offline nodes", func(s release.Status) bool { return s.State == waves.Complete })
	stop()
	c.awaitHealthy(version)
}

// awaitUpgrade logs the upgrade's progress until it is done. It fails the test if the upgrade needs an operator.
func (c *upgradeCluster) awaitUpgrade(nodes string, done func(release.Status) bool) {
	began, last := time.Now(), []release.NodeStatus(nil)
	e2e.AwaitFor(c.t, 15*time.Minute, "the upgrade of "+nodes, func() bool {
		s := c.status()
		for _, n := range s.Nodes {
			if !slices.Contains(last, n) {
				reason, _, _ := strings.Cut(n.Reason, "\n")
				c.t.Logf("after %.0f s: %s: %s %s", time.Since(began).Seconds(), n.Name, n.State, reason)
			}
		}
		if last = s.Nodes; s.State == waves.Stopped || s.Count(release.Failed) > 0 {
			c.t.Fatalf("the upgrade has failed: %+v", s)
		}
		return done(s)
	})
}

// setUplink drops or passes the packets between a machine and the others.
func setUplink(l *e2e.Site, up bool) {
	script := "nft add table inet uplink\nnft delete table inet uplink\n"
	if !up {
		script += `nft 'add table inet uplink {
			chain in { type filter hook input priority 0; iifname eth0 drop; }
			chain out { type filter hook output priority 0; oifname eth0 drop; }
		}'`
	}
	if err := l.Shell(script); err != nil {
		l.T.Error(err)
	}
}

// flapUplink cuts a machine's uplink for 10 seconds of every 40. It also cuts it for the whole of the first trial.
func flapUplink(ctx context.Context, l *e2e.Site) {
	defer setUplink(l, true)
	exists := func(name string) bool { return wasWritten(filepath.Join(l.Node.Dir, "trial", name), "", time.Time{}) }
	for began, up := time.Now(), true; testbed.Pause(ctx, 100*time.Millisecond) == nil; {
		firstTrial := exists("staged.json") && !exists("state.json")
		if want := !firstTrial && time.Since(began)%(40*time.Second) < 30*time.Second; want != up {
			up = want
			setUplink(l, up)
		}
	}
}
