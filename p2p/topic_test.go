package p2p_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/p2p/host/hosttest"
	"muster/p2p/identity"
	"muster/p2p/p2ptest"
	"muster/p2p/topic"
)

func TestTopicReachesOnlyItsMembers(t *testing.T) {
	c := p2ptest.New(t, 3, nil)
	c.WaitConnected()
	var received sync.Map
	join := func(node, other int) *topic.Topic {
		joined, err := c.Mesh(node).JoinTopic(t.Context(), topic.Config{
			Protocol: "test/1", Members: map[identity.PeerID][]string{c.Mesh(other).ID(): nil},
			Receive: func(author identity.PeerID, data []byte) { received.Store(fmt.Sprint(node, author, data), true) },
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(joined.Leave)
		return joined
	}
	topics := []*topic.Topic{join(0, 1), join(1, 0), join(2, 0)} // the last one is not invited
	for round := range byte(2) {
		heard := func(node, author int) bool {
			_, ok := received.Load(fmt.Sprint(node, c.Mesh(author).ID(), []byte{round}))
			return ok
		}
		hosttest.Eventually(t, "messages in both directions", func() bool {
			for _, joined := range topics {
				if err := joined.Publish(t.Context(), []byte{round}); err != nil {
					t.Fatal(err)
				}
			}
			return heard(0, 1) && heard(1, 0)
		})
		if heard(0, 2) || heard(2, 0) {
			t.Error("a node outside the topic took part")
		}
		topics[1].Leave()
		if slices.Contains(c.Mesh(1).Protocols(), "test/1") {
			t.Error("the protocol is still served after leaving")
		}
		topics[1] = join(1, 0)
	}
}

// The simulation also fails if a goroutine outlives the test.
func TestTopicLimitsTheRateOfMessages(t *testing.T) {
	inFleet(t, 5, nil, func(t *testing.T, f fleet) {
		var received atomic.Int32
		join := func(node, other int) *topic.Topic {
			joined, err := f.Mesh(node).JoinTopic(context.WithoutCancel(t.Context()), topic.Config{
				Protocol: "test/1", Receive: func(identity.PeerID, []byte) { received.Add(1) },
				Members: map[identity.PeerID][]string{f.Mesh(other).ID(): {addressOf(other).String() + ":5055"}},
			})
			if err != nil {
				t.Fatal(err)
			}
			return joined
		}
		defer join(3, 4).Leave()
		elapse(time.Second)
		sender := join(4, 3)
		defer sender.Leave()
		for range 200 {
			if err := sender.Publish(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			elapse(100 * time.Millisecond)
		}
		if n := received.Load(); n == 0 || n > 50 {
			t.Errorf("received %d of 200 messages in 20 seconds, want 1 to 50", n)
		}
	})
}
