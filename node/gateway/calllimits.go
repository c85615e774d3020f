package gateway

import (
	"fmt"
	"net/http"

	"google.golang.org/protobuf/proto"
)

// limitKey identifies a group of calls that share a concurrency limit on this node. The key contains only verified IDs.
// Otherwise a client could exhaust another client's limit by forging a framework ID or stream ID.
type limitKey struct {
	kind limitKind
	name string // a stream ID or a principal
}

type limitKind string

const (
	streamCalls     limitKind = "calls of this framework"                        // per verified stream
	unverifiedCalls limitKind = "calls for streams that this node does not know" // per principal
	subscribeCalls  limitKind = "SUBSCRIBE calls waiting for a response"         // per principal
	operatorCalls   limitKind = "operator calls"                                 // per principal
)

// Limits on concurrent calls. Each call takes one or more permits, depending on its size, and holds them until the
// leader responds.
const (
	maxCalls       = 256          // maximum number of calls in progress per limitKey
	maxUrgentCalls = 4 * maxCalls // higher limit for calls that are exempt from rate limiting
	permitSize     = 256 << 10    // a call takes one extra permit per this many bytes
)

// permitsOf returns the number of permits that a call needs.
func permitsOf(call proto.Message) int { return 1 + proto.Size(call)/permitSize }

// callLimiter counts the permits held by calls in flight.
type callLimiter map[limitKey]int

// release gives n permits back to the limiter.
func (l callLimiter) release(of limitKey, n int) {
	if l[of] -= n; l[of] <= 0 {
		delete(l, of)
	}
}

// owner identifies the framework and principal that a stream belongs to.
type owner struct{ framework, principal string }

// verified identifies a framework's event stream on another node, along with the framework and principal that own it.
// Ownership counts as verified once the leader has accepted a call for the stream.
type verified struct {
	stream string
	owner  owner
}

// verifiedStreams is the minimum number of verified streams that are cached.
const verifiedStreams = 4096

// isVerified reports whether the call's stream is known to belong to the call's framework and principal.
func (g *Gateway) isVerified(c *inflight) bool {
	o := c.owner()
	if c.session == "" || o.framework == "" {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if s := g.sessions[c.session]; s != nil {
		return s.subscribed && s.framework() == o.framework && s.principal == o.principal
	}
	return g.verified.Has(verified{c.session, o})
}

// markVerified records that the call's stream belongs to the caller, if the leader's response proves this. A 429
// response also counts as proof, because the leader checks ownership before the rate limit.
func (g *Gateway) markVerified(c *inflight, code int) {
	if c.call != nil && c.session != "" && g.sessions[c.session] == nil && (code/100 == 2 || code == http.StatusTooManyRequests) {
		g.verified.Add(verified{c.session, c.owner()}, verifiedStreams)
	}
}

// acquirePermits takes n permits for a key. It returns ErrTooManyCalls if the key's total would exceed the given limit.
func (g *Gateway) acquirePermits(of limitKey, n, bound int) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.limits[of]+n > bound {
		g.counts.Throttled++
		return fmt.Errorf("%w: the limit is %d %s, or fewer if they are large: wait for responses, or try again in 1 s", ErrTooManyCalls, bound, of.kind)
	}
	g.limits[of] += n
	return nil
}

func (g *Gateway) releasePermits(of limitKey, n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limits.release(of, n)
}

// owner returns the framework and principal that the call claims to come from.
func (c *inflight) owner() owner {
	return owner{c.call.GetFrameworkId().GetValue(), c.principal}
}
