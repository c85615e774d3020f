package p2p_test

import (
	"sync/atomic"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/identity"
)

// A worker that cannot reach the new leader must learn about it from another voter. The test keeps a stream open to
// that voter until just after the election, which shortens their heartbeat interval.
func TestVoterReportsNewLeaderWhileAStreamCloses_Long(t *testing.T) {
	const worker = 10
	var unreachable atomic.Value // identity.PeerID
	inFleet(t, large, func(i int, cfg *p2p.Config) {
		if i == worker {
			cfg.Allow = func(p identity.PeerID) bool { return unreachable.Load() != p }
		}
	}, func(t *testing.T, f fleet) {
		serveEcho(f.Cluster)
		next := f.Mesh(2).ID()
		unreachable.Store(next)
		f.Mesh(worker).Disconnect(next)
		s := dial(t, f.Mesh(1), f.Mesh(worker).ID(), "echo")
		elapse(5 * time.Second)
		f.machine(0).PowerOff()
		f.Lead(2, 2, 0, 1, 2)
		elapse(2 * time.Millisecond)
		_ = s.Reset()
		if elapse(time.Second); f.Mesh(worker).Directory().Leader() != next {
			t.Error("the worker does not know the new leader 1 s after the election")
		}
	})
}

func TestHeartbeatVouchesOnce(t *testing.T) {
	vouched := make(chan identity.PeerID, 100)
	inFleet(t, voters+1, func(_ int, cfg *p2p.Config) {
		cfg.OnAgentAlive = func(p identity.PeerID) { vouched <- p }
	}, func(t *testing.T, f fleet) {
		worker := f.Mesh(voters)
		if worker.ReportAgentAlive(time.Millisecond) || f.Mesh(0).ReportAgentAlive(time.Minute) {
			t.Error("ReportAgentAlive = true for too short a time or on the leader, want false")
		}
		if !worker.ReportAgentAlive(2 * time.Second) {
			t.Error("ReportAgentAlive = false on a connected worker, want true")
		}
		if elapse(2 * time.Second); len(vouched) == 0 || <-vouched != worker.ID() {
			t.Error("the leader has not received the worker's flag after 2 s")
		}
		if elapse(time.Minute); len(vouched) > 0 {
			t.Errorf("%d unexpected calls of OnAgentAlive", len(vouched))
		}
	})
}

func TestLeadershipSpreadsImmediately(t *testing.T) {
	inFleet(t, voters+1, nil, func(t *testing.T, f fleet) {
		f.Lead(1, 2, 0, 1, 2)
		elapse(10 * time.Millisecond)
		f.expectLeader(t, 1, 0)
	})
}
