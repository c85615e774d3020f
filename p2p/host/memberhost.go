package host

import (
	"context"
	"errors"
	"time"

	libp2p "github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"muster/isolate/lib/backoff"
	"muster/p2p/identity"
)

// memberHost is the libp2p host that is passed to GossipSub. It checks the peer's membership on both incoming and
// outgoing streams.
type memberHost struct {
	libp2p.Host
	host *Host
}

// MemberHost returns a libp2p host that opens and accepts streams only with members.
func (h *Host) MemberHost() libp2p.Host { return memberHost{h.libp2p, h} }

// NewStream opens a stream to a member. GossipSub calls it only once per peer, so it retries until the peer disconnects
// or either side rejects the other.
func (h memberHost) NewStream(ctx context.Context, p peer.ID, protos ...protocol.ID) (network.Stream, error) {
	retry := backoff.Backoff{Min: 100 * time.Millisecond, Max: 5 * time.Second}
	for {
		s, err := h.host.open(ctx, p, protos[0])
		if err == nil {
			return s, nil
		}
		var no *RefusedError
		if errors.As(err, &no) || errors.Is(err, identity.ErrNotMember) || errors.Is(err, identity.ErrOtherCluster) ||
			h.Network().Connectedness(p) != network.Connected {
			return nil, err
		}
		if !backoff.Sleep(ctx, retry.Next()) {
			return nil, context.Cause(ctx)
		}
	}
}

// SetStreamHandler registers GossipSub's handler behind the membership check.
func (h memberHost) SetStreamHandler(p protocol.ID, f network.StreamHandler) {
	h.Host.SetStreamHandler(p, h.host.serve(func(_ context.Context, s Stream) { f(s.(stream).Stream) }))
}
