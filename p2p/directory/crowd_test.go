package directory

import (
	"testing"
	"time"

	"muster/p2p/identity"
)

func TestVoterOfLargeClusterWaitsLongerForWorkers(t *testing.T) {
	now := time.Unix(10000, 0)
	forVoter := map[int]time.Duration{250: 2 * time.Second, 1000: 3200 * time.Millisecond, 10_000: 8 * time.Second}
	for size, want := range map[int]time.Duration{250: 2 * time.Second, 1000: 14 * time.Second, 10_000: 32 * time.Second} {
		d := New("me", 2*time.Second)
		d.voters, d.reportedSize = []identity.PeerID{"me", "voter"}, size
		d.RecordHeartbeat("worker", time.Second, now)
		d.RecordHeartbeat("voter", time.Second, now)
		if got := d.closeTimeout("worker", peerCounts{connected: size, overdue: 1}, now); got != want {
			t.Errorf("%d members: timeout for a worker = %v, want %v", size, got, want)
		}
		if got := d.closeTimeout("voter", peerCounts{connected: size, overdue: 1}, now); got != forVoter[size] {
			t.Errorf("%d members: timeout for a voter = %v, want %v", size, got, forVoter[size])
		}
	}
}
