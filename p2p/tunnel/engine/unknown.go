package engine

import (
	"net/netip"
	"sync"
	"time"

	"muster/p2p/tunnel"
)

// Each unknown address or sender is reported once per interval, up to a limit for each of the two kinds.
const unknownInterval = 500 * time.Millisecond

// recentReports limits the reports of one kind.
type recentReports struct {
	mu    sync.Mutex
	since time.Time
	seen  map[string]bool
}

func (r *recentReports) allow(now time.Time, value []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.since) >= unknownInterval {
		r.since, r.seen = now, map[string]bool{}
	}
	if r.seen[string(value)] || len(r.seen) >= tunnel.MaxUnknown {
		return false
	}
	r.seen[string(value)] = true
	return true
}

// reportUnknown notifies the daemon of an address or sender that belongs to no known node. If the daemon has only a
// part of the network map, it fetches the missing entry.
func (t *Tunnel) reportUnknown(kind tunnel.Kind, value []byte) {
	recent := &t.daemon.unknownAddresses
	if kind == tunnel.KindUnknownSender {
		recent = &t.daemon.unknownSenders
	}
	if queue := t.daemon.queue.Load(); queue != nil && recent.allow(t.now(), value) {
		queue.Push(tunnel.Frame{Kind: kind, Payload: value})
	}
}

// GroupAddresses sets the function that returns the address to report for an unknown destination. Destinations with
// the same result share one report.
func (t *Tunnel) GroupAddresses(group func(netip.Addr) netip.Addr) {
	t.daemon.groupAddress.Store(&group)
}

func (t *Tunnel) reportUnknownAddress(ip netip.Addr) {
	if group := t.daemon.groupAddress.Load(); group != nil {
		ip = (*group)(ip)
	}
	t.reportUnknown(tunnel.KindUnknownAddress, ip.AsSlice())
}
