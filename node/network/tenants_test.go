package network

import (
	"reflect"
	"testing"

	"muster/node/netmap"
	"muster/node/network/backends"
	"muster/offers/tenant"
)

func TestMapCarriesAllowancesAndPoolsOfGroups(t *testing.T) {
	want := tenant.Groups{"/shop": {ID: "/shop", Pools: []string{"shops"}, Allow: []tenant.Allowance{tenant.NoImage}}}
	got := groupSettings(&netmap.Map{Groups: backends.Groups(backends.Catalog{Groups: want})})
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestWorkerOutsideTheNetworkFollowsTheMapOnceThereAreTenants(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.hasTenants = make(chan struct{})
		c.join("a")
		c.admit("b")
		f, _ := c.follow(&netmap.Map{Self: "b"}, false)
		if c.settle(); f.Status().Current {
			c.Fatal("the node follows a map that it does not need")
		}
		close(c.hasTenants)
		if c.settle(); !f.Status().Current {
			c.Fatalf("the node has no current map: %+v", f.Status())
		}
	})
}
