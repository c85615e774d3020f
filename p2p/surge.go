package p2p

import (
	"sync"
	"time"
)

// After a cold start, thousands of workers need the voters' CPUs to connect and register. The leader reports such a
// surge in its heartbeats, and the workers that are already connected postpone whatever is not urgent.

const (
	// A surge is active while surgeConnections members have connected within surgeWindow.
	surgeConnections = 32
	surgeWindow      = 5 * time.Second
	// maxPostponement limits the wait, because members that keep reconnecting could make a surge last forever.
	maxPostponement = 5 * time.Minute
)

// surge tracks the rate of this node's new connections, and what the leader has reported about its own.
type surge struct {
	mu        sync.Mutex
	recent    [surgeConnections]time.Time // ring of the times of the latest connections
	oldest    int                         // index into recent
	busyUntil time.Time
}

func (s *surge) noteConnection(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent[s.oldest], s.oldest = now, (s.oldest+1)%surgeConnections
}

// active reports whether many members are connecting to this node.
func (s *surge) active(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now.Sub(s.recent[s.oldest]) < surgeWindow
}

// noteLeaderBusy records that the leader has reported a surge, and until when that report is valid.
func (s *surge) noteLeaderBusy(until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busyUntil = until
}

// LeaderBusy reports whether many members are connecting to the leader. Requests that can wait should be postponed.
func (m *Mesh) LeaderBusy() bool { return time.Now().Before(m.surge.leaderBusyUntil()) }

func (s *surge) leaderBusyUntil() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.busyUntil
}
