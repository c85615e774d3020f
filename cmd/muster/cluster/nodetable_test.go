package cluster

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"muster/cmd/muster/output"
	"muster/node/api/nodetable"
	"muster/node/apitypes"
)

func TestNodeTableFits120ColumnsAndKeepsNames(t *testing.T) {
	const name, version, service = "checkout-trondheim-sirkus-017", "0.6.0-dev+735bac9ad", "/retail/point-of-sale/till"
	n := nodeStatus{
		Peer: "p", Name: name, Role: "leader", Alive: true, Version: version, Started: time.Now(),
		tableColumns: tableColumns{nodetable.Row{
			Pool: "shops-nordics", Labels: []string{"country=no", "ring=pilot", "shop=trondheim-sirkus"},
			Disk: nodetable.Disk{Used: 91, Size: 100}, Unhealthy: []nodetable.Service{{ID: service}, {ID: service + "2"}},
		}},
		agentState: "draining",
	}
	list := nodeList{NodesView: apitypes.NodesView{Leader: "p", Nodes: []apitypes.NodeView{n.NodeView}}, Nodes: []nodeStatus{n}}
	for _, columns := range [][]string{defaultColumns, statusColumns} {
		var out strings.Builder
		list.print(&output.Printer{W: &out, Width: 120}, columns)
		for line := range strings.SplitSeq(out.String(), "\n") {
			if utf8.RuneCountInString(line) > 120 {
				t.Errorf("a line is too long:\n%s", &out)
			}
		}
		for _, want := range []string{name, "leader", "draining", version, service + "2"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%s is missing:\n%s", want, &out)
			}
		}
	}
}
