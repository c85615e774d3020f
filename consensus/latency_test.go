package consensus

import (
	"testing"
	"time"
)

func (c *cluster) term() (highest uint64) {
	for _, n := range c.all() {
		highest = max(highest, n.Status().Term)
	}
	return highest
}

const farTrip = 200 * time.Millisecond

// farVoters returns a cluster of three voters with a round-trip time of farTrip between them. It returns after the
// voters have measured this latency.
func farVoters(t *testing.T) *cluster {
	cl := newCluster(t, nil)
	cl.net.apart(map[string]time.Duration{"n1n2": farTrip, "n1n3": farTrip, "n2n3": farTrip})
	cl.grow(3, 3, 0)
	time.Sleep(time.Minute)
	return cl
}

// A leader that can send heartbeats but not log entries must step down.
func TestLeaderStepsDownWithOnlySideConnections(t *testing.T) {
	virtual(t, func(t *testing.T) {
		cl := farVoters(t)
		leader := cl.leader(time.Second)
		cl.net.dropMain()
		time.Sleep(leader.timing().rpcTimeout() + 3*leader.timing().Heartbeat)
		if leader.Status().Role == Leader {
			t.Error("expected the leader to step down, but it is still the leader")
		}
		cl.net.apart(nil) // drain in-flight data before shutdown
		time.Sleep(time.Second)
	})
}

// Voters detect the leader's exit at different times. A voter's own election may therefore become due just after it has
// voted for another candidate. The voter must not start that election and depose the new leader.
func TestVoterDoesNotDeposeLeaderItJustElected_Long(t *testing.T) {
	for late := time.Duration(0); late <= time.Second; late += 50 * time.Millisecond {
		virtual(t, func(t *testing.T) {
			cl := farVoters(t)
			dies, before := cl.leader(time.Second).Status().Node, cl.term()
			first := "n1" // the voter that starts its election first
			if dies == first {
				first = "n2"
			}
			cl.net.mu.Lock()
			cl.net.endedDelay = map[string]time.Duration{first: late}
			cl.net.mu.Unlock()
			cl.net.kill(dies)
			cl.leader(time.Minute, dies)
			won := cl.term()
			time.Sleep(10 * time.Second)
			// Skip the check if the vote was split, in which case the winning term is above before+1.
			if now := cl.term(); won == before+1 && now != won {
				t.Errorf("with failure detection delayed by %v, the new leader of term %d was replaced in term %d",
					late, won, now)
			}
		})
	}
}
