package join

import (
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	manet "github.com/multiformats/go-multiaddr/net"

	"muster/p2p/identity"
)

const (
	failureWindow       = time.Minute
	maxFailuresPerToken = 10   // maximum rejected attempts with one token from one address in failureWindow
	maxRejectedTokens   = 10   // maximum distinct rejected tokens from one address in failureWindow
	maxTrackedAddresses = 1024 // addresses whose failures are tracked
)

// joinFailures rate-limits failed join attempts, so that an attacker can neither guess secrets quickly nor keep the
// leader busy. It counts per IP address, because anyone can create new peer IDs.
//
// A whole site may share one address. Repeated attempts with one expired token therefore block only that token, so that
// other machines can still join with a valid token.
type joinFailures struct {
	mu   sync.Mutex
	from map[string]*addressFailures
}

type addressFailures struct {
	since   time.Time
	byToken map[string]int
}

func newJoinFailures() *joinFailures { return &joinFailures{from: map[string]*addressFailures{}} }

// check returns an error if an address may not try a token now. token is the hash of the token's secret.
func (g *joinFailures) check(from, token string, now time.Time) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch f := g.from[from]; {
	case f == nil:
	case now.Sub(f.since) > failureWindow:
		delete(g.from, from)
	case f.byToken[token] >= maxFailuresPerToken:
		return fmt.Errorf("%w: too many refused attempts with this token from %s", identity.ErrTokenRefused, from)
	case len(f.byToken) >= maxRejectedTokens:
		return fmt.Errorf("%w: too many refused attempts from %s, try again in a minute", identity.ErrTokenRefused, from)
	}
	return nil
}

// record counts a rejection.
func (g *joinFailures) record(from, token string, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f := g.from[from]
	if f == nil {
		if len(g.from) >= maxTrackedAddresses {
			for old := range g.from {
				delete(g.from, old)
				break
			}
		}
		f = &addressFailures{since: now, byToken: map[string]int{}}
		g.from[from] = f
	}
	f.byToken[token]++
}

func remoteIP(c network.Conn) string {
	ip, err := manet.ToIP(c.RemoteMultiaddr())
	if err != nil {
		return "an unknown address"
	}
	return ip.String()
}
