package p2p_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"sync/atomic"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/host"
)

// expectEveryoneAlive checks that a node lists all members as alive, and that its feed then carries no more traffic.
func (f fleet) expectEveryoneAlive(t *testing.T, at int) {
	t.Helper()
	for i := range f.Len() {
		if n, known := f.Mesh(at).Directory().Node(f.Mesh(i).ID()); !n.Alive {
			t.Errorf("node %d does not list node %d as alive (has its record: %t)", at, i, known)
		}
	}
	if n := f.traffic(at)["feed"]; n != 0 {
		t.Errorf("the feed of node %d carried %d bytes in an idle minute, want 0", at, n)
	}
}

func TestFeedIsReopenedIfTheLeaderDoesNotRespond(t *testing.T) {
	inFleet(t, voters+1, nil, func(t *testing.T, f fleet) {
		leader := f.Mesh(0)
		leader.Handle(p2p.FeedProtocol, func(ctx context.Context, s host.Stream) {
			leader.Handle(p2p.FeedProtocol, leader.ServeFeed)
			<-ctx.Done()
			_ = s.Reset() // the follower has closed it already
		})
		f.Add()
		elapse(15 * time.Second)
		f.expectEveryoneAlive(t, voters+1)
	})
}

// A node can reject a valid record for a while, for example because its clock or its list of removed members is behind.
func TestRejectedRecordOfLiveMemberIsFetchedAgain(t *testing.T) {
	const follower = voters
	var rejecting atomic.Bool
	inFleet(t, voters+1, func(i int, cfg *p2p.Config) {
		if i == follower {
			cfg.Verify = func(key ed25519.PublicKey, message, signature []byte) bool {
				return !(rejecting.Load() && bytes.Contains(message, []byte("node-4"))) &&
					ed25519.Verify(key, message, signature)
			}
		}
	}, func(t *testing.T, f fleet) {
		rejecting.Store(true)
		joined := f.Add()
		if elapse(time.Minute); f.Mesh(follower).Directory().RecordOf(joined.ID()) != nil {
			t.Fatal("the follower has accepted the record that it should reject")
		}
		rejecting.Store(false)
		elapse(15 * time.Second)
		f.expectEveryoneAlive(t, follower)
	})
}
