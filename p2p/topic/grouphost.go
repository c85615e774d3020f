package topic

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/event"
	libp2p "github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

var errNotInTopic = errors.New("the peer is not a member of the topic")

// groupHost is the libp2p host of a topic's router. It has streams only with the topic's members, and leaves nothing
// behind on the real host when ctx is done.
type groupHost struct {
	libp2p.Host
	ctx      context.Context
	bus      event.Bus
	isMember func(peer.ID) bool
}

func (h groupHost) EventBus() event.Bus { return h.bus }

func (groupHost) ConnManager() connmgr.ConnManager { return connmgr.NullConnMgr{} }

func (h groupHost) NewStream(ctx context.Context, p peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	if !h.isMember(p) {
		return nil, errNotInTopic
	}
	return h.Host.NewStream(ctx, p, protocols...)
}

func (h groupHost) SetStreamHandler(p protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(p, func(s network.Stream) {
		reset := func() { _ = s.Reset() } // fails only if the stream is already closed
		if !h.isMember(s.Conn().RemotePeer()) {
			reset()
			return
		}
		stop := context.AfterFunc(h.ctx, reset)
		if handle(s); h.ctx.Err() == nil {
			stop()
		}
	})
}
