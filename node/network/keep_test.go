package network

import (
	"fmt"
	"testing"
	"time"

	"muster/node/netmap"
)

func TestUsedNameSurvivesTheChangeToAPartialMap(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.join("server")
		c.launch("server", "/web:80")
		c.admit("a")
		a, _ := c.follow(&netmap.Map{Self: "a"}, true, withExtent(AutoExtent))
		c.settle()
		a.Keep(netmap.NameKey(vipName))
		for i := range wholeMapNodes {
			c.admit(fmt.Sprint(i))
			c.follow(&netmap.Map{Self: netmap.NodeID(fmt.Sprint(i))}, true, withExtent(PartialExtent))
		}
		if err := a.await(c.Context(), func(m *netmap.Map) bool { return m.Scope != nil }); err != nil {
			c.Fatal(err)
		}
		c.wantBackends(a, 1)
	})
}

func TestKeptKeysDisplaceOnlyTheLeastRecentlyUsed(t *testing.T) {
	d, now := newDemand(&netmap.Map{}), time.Now()
	d.add(now, []netmap.Key{"requested"})
	d.keep(now, "requested")
	for i := range 2 * maxKeys {
		now = now.Add(time.Second)
		d.keep(now, "busy")
		d.keep(now, netmap.Key(fmt.Sprint(i)))
	}
	if keys, whole := d.current(now); whole || len(keys) != maxKeys || !d.has("requested") || !d.has("busy") || d.has("0") {
		t.Errorf("got the whole map: %v, and the keys %v", whole, keys)
	}
}
