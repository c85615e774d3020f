package main

import (
	"context"
	"fmt"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

const (
	jumpSettle  = 10 * time.Second // time with LAN latency before the latency is raised
	jumpObserve = time.Minute      // how long elections are counted after the latency is raised
)

// latencyJump counts the elections that follow a sudden rise in the round-trip time between three voters, as when a
// site fails over from a LAN to a mobile link. Each sample uses a new cluster and a different round-trip time.
func latencyJump(ctx context.Context, m *machine) (o outcome, err error) {
	for _, trip := range []time.Duration{farTrip, 4 * farTrip} {
		between := hosts.NewWAN(0, 0)
		err := withSites(ctx, m, between, func(c *testbed.Cluster) error {
			elections, err := countElections(ctx, c, jumpSettle, jumpObserve, func() {
				for i := range siteCount {
					for j := range i {
						between.SetDelay(siteAddress(i), siteAddress(j), trip/2)
					}
				}
			})
			o.samples = append(o.samples, float64(elections))
			o.notes = append(o.notes, fmt.Sprintf("elections within %v of a jump to %v: %d", jumpObserve, trip, elections))
			return err
		})
		if err != nil {
			return o, err
		}
	}
	return o, nil
}
