package network

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/p2p/host"
)

func FuzzTransferDecodesLikeAnOrdinaryFrame(f *testing.F) {
	f.Add("node/a", "")
	f.Add("\"<\x00\xff", "a problem")
	f.Fuzz(func(t *testing.T, key, problem string) {
		for _, entries := range []replica.Entries{{key: nil}, {key: json.RawMessage(`{"a":1}`), key + "2": nil}} {
			u := update{Entries: entries, Problem: problem}
			streamed, err := newTransfer(u, maps.All(entries))
			if err != nil {
				t.Fatal(err)
			}
			encoded, err := encodeFrame(u)
			if err != nil {
				t.Fatal(err)
			}
			var wire bytes.Buffer
			var got, gotSmall, want update
			for _, err := range []error{
				streamed.write(&wire), encoded.writeAndRelease(&wire), host.WriteFrame(&wire, maxUpdate, u),
				host.ReadFrame(&wire, maxUpdate, &got), host.ReadFrame(&wire, maxUpdate, &gotSmall),
				host.ReadFrame(&wire, maxUpdate, &want),
			} {
				if err != nil {
					t.Fatal(err)
				}
			}
			if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(gotSmall, want) {
				t.Errorf("got %+v and %+v, want %+v", got, gotSmall, want)
			}
		}
	})
}

func liveBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func (c *testCluster) connectWithoutReading(id netmap.NodeID) {
	if err := host.WriteFrame(c.leader.Pipe(c.Context(), id), maxRequest, request{}); err != nil {
		c.Fatal(err)
	}
}

func TestFollowersThatDoNotReadKeepNoCopyOfTheMapAndDelayNobody(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		const groups, stuck = 20000, 10
		c.addGroups(groups)
		c.settle()
		before := liveBytes()
		for i := range 3 * stuck { // a new connection replaces the member's previous one
			c.connectWithoutReading(netmap.NodeID(fmt.Sprint(i % stuck)))
		}
		c.settle()
		if each := (liveBytes() - before) / stuck; each > 3*transferChunk {
			c.Errorf("a blocked follower holds %d bytes, want about %d", each, transferChunk)
		}
		if got := len(mapOf(c.join("a")).Groups); got != groups {
			c.Errorf("another node got %d groups, want %d", got, groups)
		}
	})
}

func TestWorkersAndIngressNodesHaveSeparateTransferLimits(t *testing.T) {
	for _, limited := range []string{"worker", "ingress"} {
		runCluster(t, func(c *testCluster) {
			const groups = 5000
			nodes := map[string]*Follower{}
			nodes["worker"], _ = c.joinPartial("worker")
			nodes["ingress"], _ = c.joinPartial("ingress", func(cfg *FollowerConfig) { cfg.Ingress = true })
			nodes["voter"] = c.join("voter")
			limit := c.leader.transfers.workers
			if limited == "ingress" {
				limit = c.leader.transfers.ingress
			}
			limit.SetLimit(transferChunk)
			limit.SetBurst(transferChunk)
			c.addGroups(groups)
			synctest.Sleep(time.Second)
			hasUpdate := func(f *Follower) bool { return mapOf(f).Scope == nil && len(mapOf(f).Groups) == groups }
			for name, f := range nodes {
				if hasUpdate(f) == (name == limited) {
					c.Errorf("with a low %s limit: the %s has the update after a second: %v", limited, name, hasUpdate(f))
				}
			}
			if c.settle(); !hasUpdate(nodes[limited]) {
				c.Errorf("the %s never got the whole map", limited)
			}
		})
	}
}

func TestReturnToAPartListsNoDeletions(t *testing.T) {
	s := newFleet(t, 3).update()
	part, _ := s.index.Select(netmap.NodeID(fleetNode(0)), nil)
	whole := s.table.WithChanges(replica.Entries{"b": json.RawMessage("2")})
	u, _ := (&version{part: part}).updateSince(&heldVersion{whole: whole}, "")
	got := whole.WithChanges(whole.Changes(u))
	if !reflect.DeepEqual(u.Entries, part.Entries()) || got.Len() != part.Len() {
		t.Errorf("the update has the entries %v and leaves %d, want only the part", u.Entries, got.Len())
	}
}
