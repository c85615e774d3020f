package network

import (
	"context"
	"math/rand/v2"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/link"
	"muster/node/netmap/mapdelay"
)

// awaitTurn waits for connectDelay, and returns false if the leader changes first. Quorum members and ingress nodes do
// not wait, because other nodes depend on their maps.
func (f *Follower) awaitTurn(ctx context.Context, leader link.Leadership, failover bool) bool {
	due := time.After(connectDelay(f.Locator.Followers(), failover))
	for {
		leaderChanged := f.Locator.Changed()
		if current, known := f.Locator.Leader(); known && current != leader {
			return false
		}
		inQuorum, roleChanged := f.InQuorum()
		if inQuorum || f.Ingress {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-due:
			return true
		case <-f.needed:
			return true
		case <-leaderChanged:
		case <-roleChanged:
		}
	}
}

// connectDelay returns how long a node of a cluster of the given size waits before it connects to a new leader.
func connectDelay(size int, failover bool) time.Duration {
	delays := mapdelay.For(size)
	delay := rand.N(delays.Stagger + 1)
	if failover {
		delay += delays.FailoverWait
	}
	return delay
}

const awaitingAgents = "the new leader lacks the previous map, and is waiting for agents to re-register"

// awaitAgents waits while agents keep re-registering. A leader that lacks the previous map needs this, because
// it cannot keep the backends of the agents that it has not heard from.
func (l *Leader) awaitAgents(ctx context.Context) error {
	l.paused.Store(true)
	defer l.paused.Store(false)
	began := time.Now()
	for awaited, progress := 0, began; ctx.Err() == nil; backoff.Sleep(ctx, 100*time.Millisecond) {
		v, err := l.cluster.Views.Snapshot(ctx)
		if err != nil {
			return err
		}
		if n := len(v.RecoveredAgents()); n != awaited {
			awaited, progress = n, time.Now()
		}
		if awaited == 0 || time.Since(progress) >= mapdelay.MaxFailoverWait || time.Since(began) >= mapdelay.MaxFailoverLag {
			break
		}
		l.setProblems([]string{awaitingAgents})
	}
	l.setProblems(nil)
	return ctx.Err()
}

// MapIsPaused reports whether this node is the leader, and holds back all changes of the map.
func (f *Feature) MapIsPaused() bool { return f.leader.paused.Load() }
