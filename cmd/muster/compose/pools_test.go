package compose

import (
	"testing"

	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/placement"
)

func TestNodesAreChosenOnlyInAUnitsPools(t *testing.T) {
	u := &update{
		current: &deployed{}, inventory: &inventory{}, targets: []target{{properties: &placement.Node{Host: "office"}}},
	}
	for pool, want := range map[string]bool{"default": true, "shops": false} {
		unit := &translate.Unit{ID: "/p/db", Pools: []string{pool}}
		if host, err := u.hostFor([]*translate.Unit{unit}); (err == nil) != want {
			t.Errorf("pool %s: got the host %q, %v", pool, host, err)
		}
		if peers, _ := u.inspectors(unit); (len(peers) > 0) != want {
			t.Errorf("pool %s: %d nodes may pull the image", pool, len(peers))
		}
	}
}
