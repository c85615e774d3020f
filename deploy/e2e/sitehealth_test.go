package e2e

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/isolate/isolatetest"
)

// In a shop that is cut off, a client stops using an instance on another machine when that instance fails.
func TestOfflineShopAvoidsFailedInstances_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	c, till, store := newShopCompany(t)
	client := till.containerPeer()
	pair := peer{name: "pair", container: true, port: 8080, fields: object{
		"instances": 2, "constraints": [][]string{{"hostname", "IS", store.name}}, "offline": object{"restart": false},
	}}
	c.deploy("1", client, pair)
	var shown struct{ Tasks []struct{ ID string } }
	out, err := c.cloud.muster("service", "show", pair.id(), "-o", "json")
	noError(t, err)
	parse(t, out, &shown)
	awaitBackends := func(ready int) {
		t.Helper()
		_, err := retry(t, fmt.Sprint(ready, " ready backends"), func() (response, error) {
			if got, err := till.readyBackends(pair); err != nil || got != ready {
				return response{}, fmt.Errorf("got %d and the error %v", got, err)
			}
			for range 20 {
				if _, err := client.fetch(pair.shortName(), attemptTimeout); err != nil {
					return response{}, err
				}
			}
			return response{}, nil
		})
		noError(t, err)
	}
	awaitBackends(2)

	shop := []netip.Addr{netip.MustParseAddr("198.18.0.3")}
	noError(t, c.cloud.Partition(shop, shop))
	cut := time.Now()
	crashPeer(t, shown.Tasks[0].ID)
	awaitBackends(1)
	t.Logf("the instance was avoided %v after the cut", time.Since(cut).Round(time.Second))

	noError(t, c.cloud.Partition(nil, nil))
	awaitBackends(2)
}

// readyBackends counts a service's ready backends in the node's saved map.
func (l *location) readyBackends(p peer) (ready int, err error) {
	data, err := os.ReadFile(filepath.Join(l.dir, "cluster-network", "map.json"))
	if err != nil {
		return 0, err
	}
	var m struct {
		Services map[string]struct{ Backends []struct{ State string } }
	}
	parse(l.t, data, &m)
	for _, b := range m.Services[p.name+".shop.muster"].Backends {
		if b.State == "ready" {
			ready++
		}
	}
	return ready, nil
}
