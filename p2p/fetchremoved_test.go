package p2p_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/join"
	"muster/p2p/p2ptest"
)

func TestNodesFetchOnlyNewlyRemovedMembers(t *testing.T) {
	c := p2ptest.New(t, 2, withDebugLog)
	leader, follower := c.Mesh(0), c.Mesh(1)
	l := directory.Leadership{Term: 1, Leader: leader.ID(), Voters: []identity.PeerID{leader.ID()}}
	peer := func(i int) identity.PeerID {
		return identity.PeerID(fmt.Sprintf("12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQ%06d", i))
	}
	// announce returns the bytes that the follower has fetched so far.
	announce := func(removed ...identity.PeerID) (received uint64) {
		t.Helper()
		l.Removed = removed
		c.Announce(0, l)
		poll, timeout := time.Tick(10*time.Millisecond), time.After(p2ptest.Timeout)
		for !follower.IsRemoved(removed[len(removed)-1]) {
			select {
			case <-poll:
			case <-timeout:
				t.Fatal("timed out waiting for the follower's list")
			}
		}
		for _, traffic := range follower.Traffic() {
			if traffic.Protocol == "removed" {
				received = traffic.Received
			}
		}
		return received
	}
	var all []identity.PeerID
	for i := range 1000 {
		all = append(all, peer(i))
	}
	whole := announce(all...)
	all = append(all[1:], peer(1000)) // a full list drops its oldest ID
	if change := announce(all...) - whole; whole < 50_000 || change > 500 || follower.IsRemoved(peer(0)) {
		t.Errorf("the follower has fetched %d bytes for the list, and %d for one removal", whole, change)
	}
	all[500] = peer(2000) // as after a recovery
	if announce(append(all, peer(1001))...); !follower.IsRemoved(peer(2000)) {
		t.Error("the follower has kept a list that differs from the leader's")
	}
}

// A removed member is still rejected after a thousand later removals. Nodes that were offline during the removal also
// reject the member, regardless of the peer from which they fetch the list.
func TestAllRemovedMembersAreRejected(t *testing.T) {
	c := p2ptest.New(t, 4, withDebugLog)
	leader, gone := c.Mesh(0), c.Mesh(3).ID()
	l := directory.Leadership{Term: 1, Leader: leader.ID(), Voters: []identity.PeerID{leader.ID()}, Removed: []identity.PeerID{gone}}
	for i := range 1000 {
		l.Removed = append(l.Removed, identity.PeerID(fmt.Sprintf("12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQ%06d", i)))
	}
	c.Stop(2)
	c.Announce(0, l)
	at := c.Mesh(3).Token().Addresses // the other nodes delete them, and could then not even try
	refused := func(by int) {
		t.Helper()
		var err error
		for until := time.Now().Add(p2ptest.Timeout); !errors.Is(err, host.ErrRemoved); {
			if time.Now().After(until) {
				t.Fatalf("timed out waiting for node %d to reject the removed member; last error: %v", by, err)
			}
			_, err = c.Mesh(by).DialAt(t.Context(), gone, at, "echo")
		}
	}
	refused(0)
	refused(1)
	c.Start(2)
	refused(2)
	c.Stop(0) // there is no leader now
	c.Stop(2)
	c.Start(2)
	if list, err := directory.LoadRemoved(c.Dir(2)); err != nil || len(list) != 1001 || list[0] != gone {
		t.Errorf("the node stored %d removed members (error %v), want 1001", len(list), err)
	}
	refused(2)
	c.Stop(3)
	if _, err := join.RediscoverMembers(t.Context(), c.Dir(3), c.Mesh(1).Token().String(), join.Config{NoQUIC: true}); !errors.Is(err, host.ErrRemoved) {
		t.Errorf("a member that was removed while offline got %v, want ErrRemoved", err)
	}
}
