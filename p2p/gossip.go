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
	"muster/p2p/host"
	"muster/p2p/identity"
)

const gossipProtocol = "gossip/1"

// gossip spreads announcements through the cluster.
type gossip struct {
	topic *pubsub.Topic
}

// newGossip joins the cluster's GossipSub topic. Messages have no GossipSub author or signature, because each
// announcement is signed on its own so that it can also be forwarded in a directory exchange. The validator applies the
// announcements, so the node only relays the topic and avoids the extra queue of a subscription.
func (m *Mesh) newGossip(ctx context.Context) (*gossip, error) {
	params := pubsub.DefaultGossipSubParams()
	params.HeartbeatInterval = time.Second
	// Use a lower mesh degree than libp2p's default of 6 to 12, at which duplicates were most of an idle node's traffic
	// in a cluster of 25. This is safe because the publisher sends to all its peers, and heartbeats detect and repair
	// lost messages.
	params.D, params.Dlo, params.Dhi, params.Dscore, params.Dout, params.Dlazy = 4, 3, 6, 2, 1, 4
	proto := m.host.Protocol(gossipProtocol)
	ps, err := pubsub.NewGossipSub(ctx, m.host.ForMembers(),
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
	topic, err := ps.Join(string(proto))
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	if _, err := topic.Relay(); err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	return &gossip{topic: topic}, nil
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
	err := m.handleAnnouncement(msg.GetData(), true, now)
	switch {
	case err == nil:
		return pubsub.ValidationAccept
	case errors.Is(err, directory.ErrStale):
		return pubsub.ValidationIgnore
	}
	if m.invalidLog.Allow(identity.PeerOf(from), now) {
		m.log.Warn("announcement refused", "from", identity.PeerOf(from), "err", err)
	}
	return pubsub.ValidationReject
}

// handleAnnouncement verifies an announcement and adds it to the directory.
func (m *Mesh) handleAnnouncement(raw []byte, gossiped bool, now time.Time) error {
	if m.directory.Holds(raw) {
		return directory.ErrStale // skip two signature checks for exact duplicates, which are common in an exchange
	}
	a, err := directory.Unseal(m.id, raw, now)
	if errors.Is(err, identity.ErrNotMember) || errors.Is(err, identity.ErrUnknownSigner) {
		if m.learnCAFrom(raw) {
			m.republishRecord()
			a, err = directory.Unseal(m.id, raw, now)
		}
	}
	if err != nil {
		return err
	}
	if m.host.IsRemoved(a.Peer) {
		return fmt.Errorf("announcement of %s: it %w", a.Peer, host.ErrRemoved)
	}
	if a.Leadership != nil && m.cfg.MayLead != nil && !m.cfg.MayLead(a.By.Role) {
		return fmt.Errorf("leadership of %s: %w: its role is %s", a.Peer, identity.ErrNoWarrant, a.By.Role)
	}
	if a.Peer == m.id.Peer {
		return m.handleOwnAnnouncement(a)
	}
	news, err := m.directory.Apply(a, gossiped, now)
	if err == nil {
		m.host.Renewed(a.By)
		if a.Leadership != nil {
			m.followRotation(a.Leadership)
		}
	}
	if news {
		m.onAnnouncementChanged(a)
	}
	return err
}

// onAnnouncementChanged reacts to an announcement that changed the directory.
func (m *Mesh) onAnnouncementChanged(a *directory.Announcement) {
	if a.Leadership != nil {
		poke(m.outdatedList)
		m.host.Protect(a.Leadership.Voters)
		poke(m.redial)
		return
	}
	if p, err := a.Peer.Decode(); err == nil {
		m.host.NoteAddresses(p, a.Addresses)
	}
	if !m.fullyConnected.Load() {
		poke(m.redial)
	}
}

// handleOwnAnnouncement handles one of this node's own announcements that a peer sent back. If its sequence number is
// higher than any that this process has used, the clock was set back. The node then continues from that number, because
// its announcements would otherwise be rejected as stale.
func (m *Mesh) handleOwnAnnouncement(a *directory.Announcement) error {
	m.mu.Lock()
	ahead := a.Sequence > m.sequence
	if ahead {
		m.sequence = a.Sequence
	}
	m.mu.Unlock()
	if ahead {
		poke(m.announceNow)
	}
	return fmt.Errorf("this node's own: %w", directory.ErrStale)
}
