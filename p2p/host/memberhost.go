package host

import (
	"context"
	"errors"
	"time"

	libp2p "github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"muster/p2p/identity"
)

// memberHost is the host that gossipsub sees: its streams too begin with a
// check of the peer's certificate, on both sides.
type memberHost struct {
	libp2p.Host
	host *Host
}

// ForMembers is a libp2p host whose streams are those of members alone.
func (h *Host) ForMembers() libp2p.Host { return memberHost{h.libp2p, h} }

// NewStream is asked for each peer once; so it tries for as long as the peer is
// connected and does not refuse.
func (h memberHost) NewStream(ctx context.Context, p peer.ID, protos ...protocol.ID) (network.Stream, error) {
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, 5*time.Second) {
		s, err := h.host.open(ctx, p, protos[0])
		if err == nil {
			return s, nil
		}
		var no *RefusedError
		if errors.As(err, &no) || errors.Is(err, identity.ErrNotMember) || errors.Is(err, identity.ErrOtherCluster) ||
			h.Network().Connectedness(p) != network.Connected {
			return nil, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// SetStreamHandler puts the check of the certificate before gossipsub's handler.
func (h memberHost) SetStreamHandler(p protocol.ID, f network.StreamHandler) {
	h.Host.SetStreamHandler(p, h.host.serve(func(_ context.Context, s Stream) { f(s.(stream).Stream) }))
}
