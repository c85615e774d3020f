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
	u.targets[0].Peer = "office"
	for pool, want := range map[string]bool{"default": true, "shops": false} {
		unit := &translate.Unit{ID: "/p/db", Pools: []string{pool}}
		if host, err := u.hostFor([]*translate.Unit{unit}); (err == nil) != want {
			t.Errorf("pool %s: got the host %q, %v", pool, host, err)
		}
		if peers, _ := u.inspectors(unit); (peers[0] == "office") != want {
			t.Errorf("pool %s: got the inspectors %q", pool, peers)
		}
	}
}
