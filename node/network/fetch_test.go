package network

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"muster/node/netmap"
	"muster/node/network/replica"
)

func TestInvalidKeyIsNeverRequested(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		a, _ := c.joinPartial("a")
		for _, id := range []string{"\xff", strings.Repeat("x", maxKeyBytes)} {
			key := netmap.NodeKey(netmap.NodeID(id))
			a.Request(key)
			if err := c.fetch(a, key); err == nil || !strings.Contains(err.Error(), "UTF-8") {
				c.Errorf("%.9q: got %v, want an invalid key", id, err)
			}
			if c.settle(); len(a.missingKeys()) > 0 || mapOf(a).Scope == nil {
				c.Errorf("%.9q is still missing, or has requested the whole map", id)
			}
		}
	})
}

func TestResponsesOfVotersDoNotAccumulate(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		server := &lookupServer{follower: c.join("voter"), leader: c.leader}
		a, _ := c.joinPartial("a", func(cfg *FollowerConfig) {
			cfg.Lookup = func(_ context.Context, keys []netmap.Key) (replica.Entries, error) {
				return server.snapshot().index.Lookup("a", keys), nil
			}
		})
		c.resign()
		for round := range 10 {
			c.settle()
			var keys []netmap.Key
			for i := range maxKeys / 2 {
				keys = append(keys, netmap.NameKey(fmt.Sprintf("n%d-%d.muster", round, i)))
			}
			if err := c.fetch(a, keys...); err != nil {
				c.Fatal(err)
			}
		}
		if got := len(mapOf(a).Scope.Keys); got > 3*maxKeys {
			c.Errorf("the map has %d keys, want at most %d", got, 3*maxKeys)
		}
	})
}
