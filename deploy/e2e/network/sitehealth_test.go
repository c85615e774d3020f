package network

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/deploy/e2e"
)

// In a shop that is cut off, a client stops using an instance on another machine when that instance fails.
func TestOfflineShopAvoidsFailedInstances_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, till, store := e2e.StartShopCompany(t)
	client := containerPeer(till)
	pair := peer{name: "pair", container: true, port: 8080, fields: e2e.Object{
		"instances": 2, "constraints": [][]string{{"hostname", "IS", store.Name}}, "offline": e2e.Object{"restart": false},
	}}
	deployPeers(c, "1", client, pair)
	var shown struct{ Tasks []struct{ ID string } }
	out, err := c.Cloud.TryCLI("service", "show", pair.id(), "-o", "json")
	e2e.NoError(t, err)
	e2e.ParseJSON(t, out, &shown)
	awaitBackends := func(ready int) {
		t.Helper()
		_, err := e2e.Retry(t, fmt.Sprint(ready, " ready backends"), func() (response, error) {
			if got, err := readyBackends(till, pair); err != nil || got != ready {
				return response{}, fmt.Errorf("got %d and the error %v", got, err)
			}
			for range 20 {
				if _, err := client.fetch(pair.shortName(), e2e.AttemptTimeout); err != nil {
					return response{}, err
				}
			}
			return response{}, nil
		})
		e2e.NoError(t, err)
	}
	awaitBackends(2)

	shop := []netip.Addr{netip.MustParseAddr("198.18.0.3")}
	e2e.NoError(t, c.Cloud.Partition(shop, shop))
	cut := time.Now()
	crashPeer(t, shown.Tasks[0].ID)
	awaitBackends(1)
	t.Logf("the instance was avoided %v after the cut", time.Since(cut).Round(time.Second))

	e2e.NoError(t, c.Cloud.Partition(nil, nil))
	awaitBackends(2)
}

// readyBackends counts a service's ready backends in the node's saved map.
func readyBackends(l *e2e.Site, p peer) (ready int, err error) {
	data, err := os.ReadFile(filepath.Join(l.Node.Dir, "cluster-network", "map.json"))
	if err != nil {
		return 0, err
	}
	var m struct {
		Services map[string]struct{ Backends []struct{ State string } }
	}
	e2e.ParseJSON(l.T, data, &m)
	for _, b := range m.Services[p.name+".shop.muster"].Backends {
		if b.State == "ready" {
			ready++
		}
	}
	return ready, nil
}
