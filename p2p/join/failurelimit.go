package join

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	manet "github.com/multiformats/go-multiaddr/net"
)

// joinFailures counts rejected tokens per IP address, so that an attacker can neither guess secrets quickly nor keep
// the leader busy. It counts by address because peer IDs are free to create.
type joinFailures struct {
	mu   sync.Mutex
	from map[string]*failureCount
}

type failureCount struct {
	count int
	since time.Time
}

func newJoinFailures() *joinFailures { return &joinFailures{from: map[string]*failureCount{}} }

func (g *joinFailures) tooMany(from string, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.from[from]
	if c != nil && now.Sub(c.since) > time.Minute {
		delete(g.from, from)
		return false
	}
	return c != nil && c.count >= maxGuesses
}

func (g *joinFailures) record(from string, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.from[from]
	if c == nil {
		if len(g.from) >= maxGuessers {
			for old := range g.from {
				delete(g.from, old)
				break
			}
		}
		c = &failureCount{since: now}
		g.from[from] = c
	}
	c.count++
}

func remoteIP(c network.Conn) string {
	ip, err := manet.ToIP(c.RemoteMultiaddr())
	if err != nil {
		return "an unknown address"
	}
	return ip.String()
}
