package auth

import (
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

const (
	failureWindow = time.Minute
	freeFailures  = 20 // per source and window
	failureDelay  = time.Second
	maxSources    = 4096 // per window; further sources have no free failures

	// maxDelayed limits concurrent delays. Each holds a connection that valid requests may need, and a member forwards
	// all its clients' requests over a few dozen.
	maxDelayed = 16
)

// failureThrottle counts and delays failed logins. It never blocks a source, because many clients can share one.
type failureThrottle struct {
	total   atomic.Uint64
	delayed atomic.Int32 // requests that are currently waiting

	mu          sync.Mutex
	windowStart time.Time
	bySource    map[string]int
}

// throttle records a failed login, and waits if its source has had too many.
func (f *failureThrottle) throttle(r *http.Request) (overLimit bool) {
	f.total.Add(1)
	if !f.record(SourceOf(r)) {
		return false
	}
	defer f.delayed.Add(-1)
	if f.delayed.Add(1) <= maxDelayed {
		select {
		case <-time.After(failureDelay):
		case <-r.Context().Done():
		}
	}
	return true
}

func (f *failureThrottle) record(source string) (overLimit bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.windowStart) >= failureWindow {
		f.windowStart, f.bySource = time.Now(), map[string]int{}
	}
	if f.bySource[source] == 0 && len(f.bySource) >= maxSources {
		return true
	}
	f.bySource[source]++
	return f.bySource[source] > freeFailures
}

// SourceOf returns the client's IP address, or the peer ID of the member that has forwarded the request.
func SourceOf(r *http.Request) string {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	switch ip := from.Addr().Unmap(); {
	case err != nil:
		return r.RemoteAddr
	case ip.Is6(): // a machine can use any address of its network
		return netip.PrefixFrom(ip, 64).Masked().String()
	default:
		return ip.String()
	}
}
