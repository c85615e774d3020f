package peers

import (
	"encoding/json"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"muster/p2p/directory"
)

// A query to a distant node takes about three round trips of 100 ms.
func TestLargeDistantClusterIsQueriedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := make([]directory.Node, 10_000)
		for i := range members {
			members[i].Name = strconv.Itoa(i)
		}
		began := time.Now()
		all := queryAll(members, func(d directory.Node) (json.RawMessage, error) {
			time.Sleep(300 * time.Millisecond)
			if d.Name == "0" {
				return nil, errors.New("down")
			}
			return json.RawMessage(d.Name), nil
		})
		if took := time.Since(began); took > maxGatherTime {
			t.Errorf("querying all nodes took %v, want at most %v", took, maxGatherTime)
		}
		if len(all.Unreachable) != 1 || all.Unreachable[0] != (UnreachableNode{Node: "0", Reason: "down"}) || string(all.Nodes[9998]) != "9999" {
			t.Errorf("got %d responses and unreachable nodes %v, want only node 0 to be unreachable",
				len(all.Nodes), all.Unreachable)
		}
	})
}
