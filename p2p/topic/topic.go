package topic

import (
	"context"
	"fmt"
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"

	"muster/p2p/host"
	"muster/p2p/identity"
)

const (
	maxMessage      = 256 << 10
	connectInterval = 2 * time.Second
)

// Config describes a topic.
type Config struct {
	Protocol string
	// Members holds the host:port addresses of the other members of the topic. Nobody else can read or publish.
	Members map[identity.PeerID][]string
	// Receive is called for the messages of other members, one at a time. It must not block.
	Receive func(author identity.PeerID, data []byte)
}

// ConnectFunc connects to a member, at the given multiaddresses or at others that are known.
type ConnectFunc func(ctx context.Context, member identity.PeerID, addresses []string) error

// Topic is this node's membership in a topic.
type Topic struct {
	cfg     Config
	host    *host.Host
	connect ConnectFunc
	topic   *pubsub.Topic
	cancel  context.CancelFunc
	dialers sync.WaitGroup

	mu    sync.Mutex
	order order
}

// Join connects to the members of a topic, and keeps reconnecting until Leave is called. The host must be ready.
func Join(ctx context.Context, h *host.Host, connect ConnectFunc, cfg Config) (*Topic, error) {
	ctx, cancel := context.WithCancel(ctx)
	t := &Topic{cfg: cfg, host: h, connect: connect, cancel: cancel, order: order{}}
	if err := t.start(ctx); err != nil {
		t.Leave()
		return nil, fmt.Errorf("join topic %s: %w", cfg.Protocol, err)
	}
	return t, nil
}

func (t *Topic) start(ctx context.Context) error {
	name, bus := t.cfg.Protocol, eventbus.NewBus()
	incoming := limits{} // used only by the router's event loop
	router, err := pubsub.NewGossipSub(ctx, groupHost{t.host.MemberHost(), ctx, bus, t.isMember},
		pubsub.WithGossipSubProtocols([]protocol.ID{t.host.Protocol(name)},
			func(f pubsub.GossipSubFeature, _ protocol.ID) bool { return f == pubsub.GossipSubFeatureMesh }),
		pubsub.WithFloodPublish(true), pubsub.WithMaxMessageSize(maxMessage),
		// The router forgets a peer's subscription when one of two connections closes. Every peer on this protocol is
		// a subscriber, so whatever it sends renews its subscription.
		pubsub.WithAppSpecificRpcInspector(func(sender peer.ID, rpc *pubsub.RPC) error {
			rpc.Subscriptions = []*pb.RPC_SubOpts{{Subscribe: new(true), Topicid: &name}}
			rpc.Publish = incoming.filter(sender, rpc.Publish, t.isMember)
			return nil
		}),
	)
	if err != nil {
		return err
	}
	if err := router.RegisterTopicValidator(name, t.receive, pubsub.WithValidatorInline(true)); err != nil {
		return err
	}
	if t.topic, err = router.Join(name); err != nil {
		return err
	}
	if _, err := t.topic.Relay(); err != nil {
		return err
	}
	connected, err := bus.Emitter(new(event.EvtPeerProtocolsUpdated))
	if err != nil {
		return err
	}
	for member, at := range t.cfg.Members {
		id, err := member.Decode()
		if err != nil {
			return err
		}
		addresses, err := host.Multiaddrs(at, host.Transports{TCP: true})
		if err != nil {
			return err
		}
		t.dialers.Go(func() { t.keepConnected(ctx, peer.AddrInfo{ID: id, Addrs: addresses}, connected) })
	}
	return nil
}

// keepConnected dials a member, and prompts the router to open a stream to it.
func (t *Topic) keepConnected(ctx context.Context, member peer.AddrInfo, connected event.Emitter) {
	prompt := event.EvtPeerProtocolsUpdated{Peer: member.ID, Added: []protocol.ID{t.host.Protocol(t.cfg.Protocol)}}
	for ctx.Err() == nil {
		err := t.connect(ctx, identity.PeerOf(member.ID), host.Dialable(member.Addrs))
		if err == nil { // a failure shows as the member's silence
			_ = connected.Emit(prompt) // fails only if the emitter is closed
		}
		select {
		case <-ctx.Done():
		case <-time.After(connectInterval):
		}
	}
}

func (t *Topic) isMember(p peer.ID) bool {
	_, listed := t.cfg.Members[identity.PeerOf(p)]
	return listed && !t.host.IsRemoved(identity.PeerOf(p))
}

// receive delivers a message whose signature the router has verified, and reports whether to forward it.
func (t *Topic) receive(_ context.Context, sender peer.ID, msg *pubsub.Message) bool {
	if sender == t.host.Libp2p().ID() {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.isMember(msg.GetFrom()) || !t.order.accept(msg.GetFrom(), sender, msg.GetSeqno()) {
		return false
	}
	t.cfg.Receive(identity.PeerOf(msg.GetFrom()), msg.GetData())
	return true
}

// Publish sends a message to the other members. They accept two messages per second.
func (t *Topic) Publish(ctx context.Context, data []byte) error { return t.topic.Publish(ctx, data) }

// Leave closes the topic's streams and stops its router.
func (t *Topic) Leave() {
	t.host.Libp2p().RemoveStreamHandler(t.host.Protocol(t.cfg.Protocol))
	t.cancel()
	t.dialers.Wait()
}
