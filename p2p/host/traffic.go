package host

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/metrics"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// Traffic counts the data on the streams of one protocol since the mesh started. It excludes encryption and network
// overhead.
type Traffic struct {
	Protocol     string // name without the version, such as "raft"; "libp2p" for libp2p's own protocols
	Sent         uint64 // bytes written
	SentMessages uint64 // number of writes
	Received     uint64 // bytes read
}

// Traffic returns the counters of the protocols, sorted by name.
func (h *Host) Traffic() []Traffic { return h.traffic.all() }

// LastReceived returns when data was last received from a connected member, on any stream.
func (h *Host) LastReceived(p peer.ID) time.Time {
	if at, ok := h.traffic.heard.Load(p); ok {
		return time.Unix(0, at.(*atomic.Int64).Load())
	}
	return time.Time{}
}

// traffic counts bytes per protocol and records when data last arrived from each member. It implements libp2p's
// metrics.Reporter, which is called for every read and write.
type traffic struct {
	cluster string // prefix of the cluster's protocol IDs
	mu      sync.RWMutex
	by      map[protocol.ID]*protocolCounters // bounded by the number of handlers
	// heard maps each connected member's peer.ID to an *atomic.Int64 with its last receive time in Unix nanoseconds.
	heard sync.Map
}

type protocolCounters struct{ sent, messages, received atomic.Uint64 }

func newTraffic(cluster string) *traffic {
	return &traffic{cluster: cluster, by: map[protocol.ID]*protocolCounters{}}
}

// watch starts recording when data arrives from a peer, and unwatch stops it.
func (t *traffic) watch(p peer.ID)   { t.heard.LoadOrStore(p, new(atomic.Int64)) }
func (t *traffic) unwatch(p peer.ID) { t.heard.Delete(p) }

func (t *traffic) of(p protocol.ID) *protocolCounters {
	t.mu.RLock()
	c := t.by[p]
	t.mu.RUnlock()
	if c != nil {
		return c
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if c = t.by[p]; c == nil {
		c = new(protocolCounters)
		t.by[p] = c
	}
	return c
}

func (t *traffic) LogSentMessageStream(n int64, p protocol.ID, _ peer.ID) {
	c := t.of(p)
	c.sent.Add(uint64(n))
	c.messages.Add(1)
}

func (t *traffic) LogRecvMessageStream(n int64, p protocol.ID, from peer.ID) {
	t.of(p).received.Add(uint64(n))
	if at, ok := t.heard.Load(from); ok && n > 0 {
		at.(*atomic.Int64).Store(time.Now().UnixNano())
	}
}

func (t *traffic) all() []Traffic {
	sum := map[string]Traffic{}
	t.mu.RLock()
	for p, c := range t.by {
		name := t.name(p)
		s := sum[name]
		s.Protocol = name
		s.Sent += c.sent.Load()
		s.SentMessages += c.messages.Load()
		s.Received += c.received.Load()
		sum[name] = s
	}
	t.mu.RUnlock()
	out := make([]Traffic, 0, len(sum))
	for _, s := range sum {
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b Traffic) int { return cmp.Compare(a.Protocol, b.Protocol) })
	return out
}

// name returns a protocol's name without the cluster prefix and the version.
func (t *traffic) name(p protocol.ID) string {
	name, ours := strings.CutPrefix(string(p), t.cluster)
	switch {
	case p == HelloProtocol:
		return "hello"
	case !ours:
		return "libp2p"
	}
	name, _, _ = strings.Cut(name, "/")
	return name
}

func (t *traffic) LogSentMessage(int64)                                  {}
func (t *traffic) LogRecvMessage(int64)                                  {}
func (t *traffic) GetBandwidthForPeer(peer.ID) metrics.Stats             { return metrics.Stats{} }
func (t *traffic) GetBandwidthForProtocol(protocol.ID) metrics.Stats     { return metrics.Stats{} }
func (t *traffic) GetBandwidthTotals() metrics.Stats                     { return metrics.Stats{} }
func (t *traffic) GetBandwidthByPeer() map[peer.ID]metrics.Stats         { return nil }
func (t *traffic) GetBandwidthByProtocol() map[protocol.ID]metrics.Stats { return nil }
func (t *traffic) Reset()                                                {}
func (t *traffic) TrimIdle(time.Time)                                    {}

var _ metrics.Reporter = (*traffic)(nil)
