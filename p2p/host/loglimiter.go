package host

import (
	"sync"
	"time"

	"muster/p2p/identity"
)

// LogLimiter limits a repeated log message to once a minute per peer. It tracks a bounded number of peers.
type LogLimiter struct {
	mu   sync.Mutex
	last map[identity.PeerID]time.Time
}

// Allow reports whether a message about the peer may be logged now.
func (q *LogLimiter) Allow(p identity.PeerID, now time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if last, ok := q.last[p]; ok && now.Sub(last) < rejectionLogInterval {
		return false
	}
	if q.last == nil {
		q.last = map[identity.PeerID]time.Time{}
	}
	if len(q.last) >= maxRejectedPeers {
		for old := range q.last {
			delete(q.last, old)
			break
		}
	}
	q.last[p] = now
	return true
}
