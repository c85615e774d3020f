package peers

import (
	"context"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/feature"
	"muster/node/link"
	"muster/p2p/host"
)

// Limits for one confined member and one protocol.
const (
	maxLinks     = 8 // a node needs one, but abandoned links can still be open
	linkInterval = 200 * time.Millisecond

	messagesPerSecond = 2000
	messageBurst      = 10 * messagesPerSecond
	bytesPerMessage   = 8 << 10 // a larger message counts as several
)

// StreamHandler serves a stream of a mesh protocol.
type StreamHandler = func(context.Context, host.Stream)

// LimitLinks limits how many streams each confined member has open, and how often it opens one.
func LimitLinks(isConfined func(peer string) bool, next StreamHandler) StreamHandler {
	open, opened := host.NewConcurrencyLimiter(maxLinks, math.MaxInt), &feature.MemberLimit{Interval: linkInterval}
	return func(ctx context.Context, s host.Stream) {
		if peer := string(s.RemotePeer()); isConfined(peer) {
			if !open.TryAcquire(peer) {
				_ = s.Reset() // the stream is being rejected
				return
			}
			defer open.Release(peer)
			if opened.Wait(ctx, peer, 1) != nil {
				_ = s.Reset() // this node is stopping
				return
			}
		}
		next(ctx, s)
	}
}

// LimitedLinkHandler returns a handler that serves links to port. It applies LimitLinks, and delays the messages of a
// confined member that sends too many. It calls closed when a link ends. The links share pacer, which may be nil.
func LimitedLinkHandler[In, Out proto.Message](
	isConfined func(peer string) bool, port link.Acceptor[In, Out], pacer *link.Pacer, closed func(host.Stream, error),
) StreamHandler {
	messages := &feature.MemberLimit{Interval: time.Second / messagesPerSecond, Burst: messageBurst}
	return LimitLinks(isConfined, func(ctx context.Context, s host.Stream) {
		peer, port := string(s.RemotePeer()), port
		if isConfined(peer) {
			port = throttledPort[In, Out]{port, func(m In) error {
				return messages.Wait(ctx, peer, 1+proto.Size(m)/bytesPerMessage)
			}}
		}
		closed(s, link.ServePaced(ctx, s, peer, port, pacer))
	})
}

type throttledPort[In, Out proto.Message] struct {
	link.Acceptor[In, Out]
	wait func(In) error
}

func (p throttledPort[In, Out]) Open(peer string, down link.Sender[Out]) (uint64, link.Receiver[In], error) {
	term, up, err := p.Acceptor.Open(peer, down)
	if err != nil {
		return 0, nil, err
	}
	return term, throttledReceiver[In]{up, p.wait}, nil
}

type throttledReceiver[In proto.Message] struct {
	link.Receiver[In]
	wait func(In) error
}

func (r throttledReceiver[In]) Receive(m In) error {
	if err := r.wait(m); err != nil {
		return err
	}
	return r.Receiver.Receive(m)
}
