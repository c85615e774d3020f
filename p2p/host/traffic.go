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

// Traffic is what streams of one protocol have carried since the mesh began: what was
// written and read, without what encryption and the network put around it.
type Traffic struct {
	Protocol     string // such as gossip, without its version; libp2p: its own
	Sent         uint64 // bytes
	SentMessages uint64 // writes
	Received     uint64 // bytes
}

// Traffic tells of each protocol that was spoken, by name.
func (h *Host) Traffic() []Traffic { return h.traffic.all() }

// Heard is when a connected member last sent something, on any stream.
func (h *Host) Heard(p peer.ID) time.Time {
	if at, ok := h.traffic.heard.Load(p); ok {
		return time.Unix(0, at.(*atomic.Int64).Load())
	}
	return time.Time{}
}

// traffic counts, and notes when members were heard. It is libp2p's Reporter, which is told of each read and write.
type traffic struct {
	cluster string // what the cluster's protocols begin with
	mu      sync.RWMutex
	by      map[protocol.ID]*carried // as many as there are handlers
	heard   sync.Map                 // peer.ID of each member that is connected → *atomic.Int64, in Unix nanoseconds
}

type carried struct{ sent, messages, received atomic.Uint64 }

func newTraffic(cluster string) *traffic {
	return &traffic{cluster: cluster, by: map[protocol.ID]*carried{}}
}

// watch begins to note when a peer is heard, and unwatch ends that.
func (t *traffic) watch(p peer.ID)   { t.heard.LoadOrStore(p, new(atomic.Int64)) }
func (t *traffic) unwatch(p peer.ID) { t.heard.Delete(p) }

func (t *traffic) of(p protocol.ID) *carried {
	t.mu.RLock()
	c := t.by[p]
	t.mu.RUnlock()
	if c != nil {
		return c
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if c = t.by[p]; c == nil {
		c = new(carried)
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

// name is a protocol's without cluster and version.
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
