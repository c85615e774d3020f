package p2p

import (
	"hash/maphash"
	"sync"
	"time"

	"muster/p2p/directory"
)

// After a cold start, thousands of workers need the voters' CPUs to connect and register. The leader reports such a
// surge, or any other overload, in its heartbeats. The workers that are already connected then postpone whatever is not
// urgent.

const (
	// A connection surge is in progress if at least surgeConnections members have connected within the last
	// surgeWindow.
	surgeConnections = 32
	surgeWindow      = 5 * time.Second
	// A process whose timeouts are extended by more than overloadMargin counts as overloaded. See package lag.
	overloadMargin = time.Second
	// maxPostponement limits the wait, because members that keep reconnecting could make a surge last forever.
	maxPostponement = 5 * time.Minute
)

// surge detects bursts of new connections to this node. It also records whether the leader has reported such a burst.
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

// noteBusy records until when work that is not urgent should be postponed.
func (s *surge) noteBusy(until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busyUntil = until
}

func (s *surge) until() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.busyUntil
}

// overloaded reports whether this process has recently been short of CPU time.
func (m *Mesh) overloaded() bool { return m.directory.ExtendTimeout(0) > overloadMargin }

// LeaderBusy reports whether the leader is overloaded or is admitting many members, or whether this worker of a large
// cluster is overloaded itself. Requests that can wait should be postponed.
func (m *Mesh) LeaderBusy() bool { return time.Now().Before(m.surge.until()) }

// afterSurge returns the earliest time for a dial that can wait. Each surge draws a new random delay, so that the
// workers whose dials it has interrupted are spread over the whole period again.
func (m *Mesh) afterSurge() time.Time {
	until := m.surge.until()
	period := uint64(reserveDialEach) * uint64(max(1, m.directory.Size()))
	return until.Add(time.Duration(maphash.Comparable(m.seed, until.UnixNano()) % period))
}

// LacksWorkers reports whether most members of a large cluster are not connected to this node. If it became the leader,
// they would all have to connect at once.
func (m *Mesh) LacksWorkers() bool {
	size := m.directory.Size()
	return size > directory.SmallCluster && len(m.host.ConnectedMembers()) < size/2
}
