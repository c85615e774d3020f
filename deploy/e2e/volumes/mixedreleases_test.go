//go:build release

package volumes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/testbed"
)

func TestVolumeIsCopiedBetweenThisReleaseAndTheLast(t *testing.T) {
	for name, upgraded := range map[string][]int{"last release leads": {1}, "this release leads": {0, 1}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := &ledger{t: t, shared: t.TempDir()}
			l.Cluster = e2e.StartClusterWith(t, testbed.Config{
				Nodes: 3, Voters: 1, Muster: e2e.Release(t, release.Last), Args: []string{"--host-path-volumes", l.shared},
			})
			for _, n := range upgraded {
				e2e.NoError(t, l.Nodes[n].Stop())
				l.Nodes[n].Muster = e2e.Binary
				l.Nodes[n].MustStart()
			}
			leader := l.AwaitLeader()
			definition := strings.Replace(ledgerService, "SHARED", l.shared, 1) +
				fmt.Sprintf("constraints: [[hostname, UNLIKE, %q]]\n", leader.IP)
			move := func(what string) {
				l.run("service", "move", "db", "--to", l.otherThan(leader.Machine, l.host()).Name)
				l.expectNoLoss(what)
				l.run("volume", "rm", l.retainedCopy(), "--yes")
			}

			leader.RunService(definition)
			l.awaitWrites()
			move("a move")
			move("a move back")

			leader.RunService(definition + "standby: {intervalSeconds: 5}\n")
			for range 2 {
				awaitCopy(t, l.run, "db", "standby", time.Now())
				awaitCopy(t, l.run, "db", "standby", time.Now()) // this pass has used the journal
				move("a move to the standby copy")
			}
		})
	}
}
