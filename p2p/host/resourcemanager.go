package host

import (
	"math"
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/x/rate"

	"muster/p2p/directory"
)

const (
	// maxHostStreams is the limit on streams of all protocols, in both directions together. Each worker keeps up to
	// five open to the leader, and opens more for requests.
	maxHostStreams = 2 * 8 * directory.MaxNodes
	// maxPeerStreams is the limit on the streams of one peer, which can all be on one connection. The circuits from a
	// relay to a voter behind a NAT are an example.
	maxPeerStreams = 1 << 14
	// streamWindow is the receive window that yamux reserves for each stream, in bytes. It counts toward the memory
	// limit even if the stream is idle and has no buffer. That limit must cover all streams, because yamux closes the
	// whole connection if it cannot reserve the window of an incoming stream.
	streamWindow = 256 << 10
)

// resourceManager returns a libp2p resource manager with raised limits. The defaults allow only 150 streams per peer
// and 8 connections per address, but a leader can have thousands of both.
//
// These limits are meant for members. unknownPeerLimiter restricts the other peers.
func resourceManager() (network.ResourceManager, error) {
	many := rcmgr.ResourceLimits{
		Streams: maxHostStreams, StreamsInbound: maxHostStreams / 2, StreamsOutbound: maxHostStreams / 2,
		Conns: 2 * maxConns, ConnsInbound: maxConns, ConnsOutbound: maxConns, FD: 2 * maxConns,
		Memory: maxHostStreams * streamWindow,
	}
	onePeer := rcmgr.ResourceLimits{
		Streams: maxPeerStreams, StreamsInbound: maxPeerStreams / 2, StreamsOutbound: maxPeerStreams / 2,
		Conns: 32, ConnsInbound: 16, ConnsOutbound: 16, FD: 32, Memory: maxPeerStreams * streamWindow,
	}
	transient := rcmgr.ResourceLimits{
		Streams: 8192, StreamsInbound: 4096, StreamsOutbound: 4096,
		Conns: 2048, ConnsInbound: 1024, ConnsOutbound: 1024, FD: 2048, Memory: 256 << 20,
	}
	one := rcmgr.ResourceLimits{
		Streams: maxPeerStreams, StreamsInbound: maxPeerStreams / 2, StreamsOutbound: maxPeerStreams / 2,
		Conns: 1, ConnsInbound: 1, ConnsOutbound: 1, FD: 1, Memory: 64 << 20,
	}
	limits := rcmgr.PartialLimitConfig{
		System: many, Transient: transient, PeerDefault: onePeer,
		ServiceDefault: many, ServicePeerDefault: onePeer, ProtocolDefault: many, ProtocolPeerDefault: onePeer,
		Conn: one, Stream: one, AllowlistedSystem: many, AllowlistedTransient: transient,
	}.Build(rcmgr.InfiniteLimits)
	// A whole site may share one address and reconnect at the same time after a leader change. Unauthenticated peers
	// have separate limits.
	const fromOneAddress, aSecond = directory.MaxNodes / 2, 500
	loopback4, loopback6 := netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")
	return rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(limits),
		rcmgr.WithMetricsDisabled(),
		rcmgr.WithLimitPerSubnet(
			[]rcmgr.ConnLimitPerSubnet{{PrefixLength: 32, ConnCount: fromOneAddress}},
			[]rcmgr.ConnLimitPerSubnet{{PrefixLength: 64, ConnCount: fromOneAddress}}),
		rcmgr.WithNetworkPrefixLimit(
			[]rcmgr.NetworkPrefixLimit{{Network: loopback4, ConnCount: math.MaxInt}},
			[]rcmgr.NetworkPrefixLimit{{Network: loopback6, ConnCount: math.MaxInt}}),
		rcmgr.WithConnRateLimiters(&rate.Limiter{
			NetworkPrefixLimits: []rate.PrefixLimit{{Prefix: loopback4}, {Prefix: loopback6}},
			SubnetRateLimiter: rate.SubnetLimiter{
				IPv4SubnetLimits: []rate.SubnetLimit{{PrefixLength: 32, RPS: aSecond, Burst: fromOneAddress}},
				IPv6SubnetLimits: []rate.SubnetLimit{{PrefixLength: 64, RPS: aSecond, Burst: fromOneAddress}},
				GracePeriod:      time.Minute,
			},
		}))
}
