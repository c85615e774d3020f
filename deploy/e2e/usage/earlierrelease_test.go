//go:build release

package usage

import (
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/testbed"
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
