package p2p

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"muster/p2p/directory"
	"muster/p2p/identity"
	"muster/p2p/topic"
)

const gossipProtocol = "gossip/1"

// gossip is the GossipSub topic that carries leadership announcements to and from nodes of earlier releases. While the
// cluster has legacy nodes, it also carries node records. Current nodes do not use it with each other.
type gossip struct {
	topic *pubsub.Topic
}

// newGossip joins the cluster's GossipSub topic.
//
// GossipSub's own signatures are turned off, because each announcement has its own signature, which lets it be
// forwarded in a directory exchange too. The node does not subscribe to the topic, which would add a queue. It applies
// announcements in the topic's validator instead.
func (m *Mesh) newGossip(ctx context.Context) (*gossip, error) {
	params := pubsub.DefaultGossipSubParams()
	// Use a slow GossipSub heartbeat and few mesh neighbors, so that thousands of workers do not keep asking the same
	// few voters to be their neighbors. This is safe because the publisher sends to all its peers, and peer sessions
	// repair lost messages.
	params.HeartbeatInterval, params.PruneBackoff = 10*time.Second, time.Hour
	params.D, params.Dlo, params.Dhi, params.Dscore, params.Dout, params.Dlazy = 4, 3, 6, 2, 1, 4
	proto := m.host.Protocol(gossipProtocol)
	ps, err := pubsub.NewGossipSub(ctx, m.host.MemberHost(),
		pubsub.WithGossipSubProtocols([]protocol.ID{proto}, func(pubsub.GossipSubFeature, protocol.ID) bool { return true }),
		pubsub.WithGossipSubParams(params),
		pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign), pubsub.WithNoAuthor(),
		pubsub.WithMessageIdFn(func(msg *pb.Message) string {
			sum := sha256.Sum256(msg.GetData())
			return string(sum[:])
		}),
		pubsub.WithMaxMessageSize(1<<20), pubsub.WithValidateQueueSize(1024), pubsub.WithPeerOutboundQueueSize(256),
		pubsub.WithFloodPublish(true), pubsub.WithPeerExchange(false),
		pubsub.WithPeerFilter(func(p peer.ID, _ string) bool { return m.host.IsMember(p) }),
		pubsub.WithSubscriptionFilter(pubsub.NewAllowlistSubscriptionFilter(string(proto))),
	)
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	err = ps.RegisterTopicValidator(string(proto), pubsub.ValidatorEx(m.validate), pubsub.WithValidatorTimeout(time.Second))
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	joined, err := ps.Join(string(proto))
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	if _, err := joined.Relay(); err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	return &gossip{topic: joined}, nil
}

// JoinTopic joins a topic of a few members, which has a router of its own. The mesh must be running.
func (m *Mesh) JoinTopic(ctx context.Context, cfg topic.Config) (*topic.Topic, error) {
	connect := func(ctx context.Context, p identity.PeerID, at []string) error {
		return m.connect(ctx, p, false, at...)
	}
	return topic.Join(ctx, m.host, connect, cfg)
}

// validate applies a gossiped announcement and decides whether to forward it. It forwards only announcements that come
// from a member, are signed by a member and are not stale.
func (m *Mesh) validate(_ context.Context, from peer.ID, msg *pubsub.Message) pubsub.ValidationResult {
	if from == m.self {
		return pubsub.ValidationAccept
	}
	now := time.Now()
	if !m.host.IsMember(from) {
		return pubsub.ValidationIgnore
	}
	err := m.handleAnnouncement(identity.PeerOf(from), msg.GetData(), viaGossip, now)
	switch {
	case err == nil:
		return pubsub.ValidationAccept
	case errors.Is(err, directory.ErrStale):
		return pubsub.ValidationIgnore
	}
	m.logRejected(identity.PeerOf(from), err, now)
	return pubsub.ValidationReject
}
