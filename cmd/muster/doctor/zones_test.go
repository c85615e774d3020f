package doctor

import (
	"strings"
	"testing"

	"muster/node/peers"
)

func TestZoneWithMajority(t *testing.T) {
	for nodes, want := range map[string]string{
		"leader:/hq voter:/hq voter:/cloud worker:/shop":  "zone hq",
		"leader:/hq voter:eu/a voter:eu/a":                "zone eu/a",
		"leader: voter: voter: worker:/shop":              "the nodes without a zone",
		"leader:/hq voter:/shop voter:/cloud standby:/hq": "",
		"leader:/hq voter:/hq voter:/hq":                  "",
	} {
		var view peers.NodesView
		for node := range strings.FieldsSeq(nodes) {
			role, zone, _ := strings.Cut(node, ":")
			view.Nodes = append(view.Nodes, peers.NodeView{Role: role, Zone: zone})
		}
		if got, _ := zoneWithMajority(view); got != want {
			t.Errorf("zoneWithMajority(%s) = %q, want %q", nodes, got, want)
		}
	}
}
