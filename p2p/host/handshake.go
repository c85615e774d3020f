package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/identity"
)

// The hello protocol is the only one with the same ID in every cluster. This lets nodes of different clusters detect
// the mismatch and log a clear error.
const (
	HelloProtocol = "/muster/hello/1"
	MaxHello      = 16 << 10
)

// Hello is a handshake message. A handshake consists of three messages. First the dialer presents its certificate. Then
// the listener presents its own certificate, and accepts or rejects the dialer. Finally the dialer accepts or rejects
// the listener.
type Hello struct {
	identity.Introduction
	Joining bool     `json:"joining,omitempty"` // the dialer has a join token instead of a certificate
	Digest  []byte   `json:"digest,omitempty"`  // CA digest from the joining node's token
	Process int64    `json:"process,omitempty"` // start time of the sender's process, in Unix nanoseconds
	Refusal *Refusal `json:"refusal,omitempty"` // why the sender rejects the receiver

	Release Release `json:"release,omitzero"` // the sender's release; see ReleaseRule.Infer

	// Sessions and Revision are constant. Without them, 0.7.0 would use protocols that this release lacks.
	Sessions bool `json:"sessions,omitempty"`
	Revision int  `json:"revision,omitempty"`

	Uptime time.Duration `json:"uptime,omitempty"` // uptime of the sender's process
	// Duplicate is set by a sender that has previously been rejected as a clone. Without this flag, the receiver would
	// admit the clone if the clone connected before the original.
	Duplicate bool `json:"duplicate,omitempty"`
	// Generation increases when an admin accepts the sender's machine, which makes all others with its identity clones.
	Generation int64 `json:"generation,omitempty"`
}

// verifyPeer returns an error unless the peer of an incoming stream is a member. Normally the handshake has already
// taken place; otherwise verifyPeer performs it.
func (h *Host) verifyPeer(ctx context.Context, p peer.ID) error {
	if h.roster.member(p, time.Now()) {
		return nil
	}
	return h.handshake(ctx, p)
}

// Connect ensures that there is a connection to a peer with a completed handshake.
func (h *Host) Connect(ctx context.Context, p peer.ID) error {
	if h.roster.handshakeDone(p, time.Now()) && h.libp2p.Network().Connectedness(p) == network.Connected {
		return nil
	}
	if err := h.connect(ctx, p); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, h.directory.ExtendTimeout(DialTimeout), ErrHandshakePending)
	defer cancel()
	return h.handshake(ctx, p)
}

// handshake exchanges certificates with a connected peer. Concurrent callers share one handshake, which continues even
// if a caller's context is canceled.
func (h *Host) handshake(ctx context.Context, p peer.ID) error {
	now := time.Now()
	if h.roster.handshakeDone(p, now) {
		return nil
	}
	if err := h.roster.recentRejection(p, now); err != nil {
		return err
	}
	g, mine := h.roster.beginHandshake(p)
	if mine && !h.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, h.directory.ExtendTimeout(handshakeTimeout))
		defer cancel()
		h.roster.finishHandshake(p, g, h.sendHello(ctx, p))
	}) {
		h.roster.finishHandshake(p, g, ErrClosed)
	}
	select {
	case <-g.done:
		return g.err
	case <-ctx.Done():
		return fmt.Errorf("%w: greet %s: %w", ErrUnreachable, identity.PeerOf(p).Short(), context.Cause(ctx))
	}
}

func (r *roster) beginHandshake(p peer.ID) (g *pendingHandshake, mine bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if g := r.pending[p]; g != nil {
		return g, false
	}
	g = &pendingHandshake{done: make(chan struct{})}
	r.pending[p] = g
	return g, true
}

func (r *roster) finishHandshake(p peer.ID, g *pendingHandshake, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.pending, p)
	g.err = err
	close(g.done)
}

// sendHello runs the dialer's side of the handshake.
func (h *Host) sendHello(ctx context.Context, p peer.ID) error {
	ctx = network.WithNoDial(ctx, "greeting")
	s, err := h.libp2p.NewStream(ctx, p, HelloProtocol)
	if err != nil {
		return DialError(p, HelloProtocol, err)
	}
	defer s.Close()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	var theirs Hello
	err = WriteFrame(s, MaxHello, h.introduction(p))
	if err == nil {
		err = ReadFrame(s, MaxHello, &theirs)
	}
	if isUnsupported(err) {
		err = fmt.Errorf("%w: it does not support the muster protocol", identity.ErrNotMember)
		h.RecordRejection(p, err)
		return err
	}
	if err != nil {
		return fmt.Errorf("%w: greet %s: %w", ErrUnreachable, identity.PeerOf(p).Short(), err)
	}
	c, verdict := h.verifyProcess(s.Conn(), theirs)
	reply := Hello{}
	if verdict != nil {
		reply.Refusal = h.refuse(s.Conn(), theirs, verdict)
	} else {
		h.roster.admit(p, c)
	}
	err = WriteFrame(s, MaxHello, reply)
	switch {
	case verdict != nil:
		h.RecordRejection(p, verdict)
		closeIfDuplicate(s, verdict)
		return verdict
	case theirs.Refusal != nil:
		h.handleRefusal(p, c, theirs.Refusal)
		return fmt.Errorf("peer %s: %w", identity.PeerOf(p), theirs.Refusal.Err())
	case err != nil:
		return fmt.Errorf("%w: greet %s: %w", ErrUnreachable, identity.PeerOf(p).Short(), err)
	}
	if h.roster.setProcess(p, theirs.Process) {
		h.closeSuperseded(s.Conn(), 0)
	}
	if h.roster.completeHandshake(p, s.Conn().ID()) {
		h.onHandshakeDone(s.Conn(), true)
	}
	return nil
}

func (h *Host) introduction(to peer.ID) Hello {
	hello := Hello{
		Introduction: h.id.Introduction(), Release: h.cfg.Releases.Own, Uptime: time.Since(h.created),
		Sessions: true, Revision: 1,
	}
	h.clones.describe(&hello)
	if accepted := hello.Process != h.cfg.StartTime.UnixNano(); !accepted && h.roster.rejectedAsDuplicate(to) {
		hello.Duplicate = true
	}
	return hello
}

// answerHello runs the listener's side of the handshake.
func (h *Host) answerHello(s network.Stream) {
	defer s.Close()
	p := s.Conn().RemotePeer()
	if err := s.SetDeadline(time.Now().Add(h.directory.ExtendTimeout(handshakeTimeout))); err != nil {
		_ = s.Reset()
		return
	}
	var theirs, last Hello
	if err := ReadFrame(s, MaxHello, &theirs); err != nil {
		h.log.Debug("unreadable hello", "peer", identity.PeerOf(p), "err", err)
		_ = s.Reset()
		return
	}
	mine := h.introduction(p)
	if theirs.Joining {
		mine.Introduction = h.id.IntroductionFor(theirs.Digest)
		if err := WriteFrame(s, MaxHello, mine); err != nil {
			h.log.Debug("failed to reply to the handshake of a joining node", "peer", identity.PeerOf(p), "err", err)
		}
		return
	}
	c, verdict := h.verifyProcess(s.Conn(), theirs)
	if verdict != nil {
		mine.Refusal = h.refuse(s.Conn(), theirs, verdict)
	} else {
		// Admit the peer before responding, because it opens streams as soon as it has the response.
		h.roster.admit(p, c)
	}
	err := WriteFrame(s, MaxHello, mine)
	if err == nil {
		err = ReadFrame(s, MaxHello, &last)
	}
	switch {
	case verdict != nil:
		h.RecordRejection(p, verdict)
		closeIfDuplicate(s, verdict)
	case err != nil:
		h.log.Debug("handshake interrupted", "peer", identity.PeerOf(p), "err", err)
	case last.Refusal != nil:
		h.handleRefusal(p, c, last.Refusal)
	default:
		apart := simultaneousDialWindow
		if h.roster.setProcess(p, theirs.Process) {
			apart = 0
		}
		h.closeSuperseded(s.Conn(), apart)
		if h.roster.completeHandshake(p, s.Conn().ID()) {
			h.onHandshakeDone(s.Conn(), false)
		}
	}
}

// simultaneousDialWindow is the maximum time between two connections for them to count as the result of both nodes
// dialing simultaneously.
const simultaneousDialWindow = time.Second

// closeSuperseded closes a peer's old connections after a new handshake. A connection is old if it was opened more than
// the given duration before the connection `fresh`.
//
// A peer repeats the handshake only if it has lost its earlier connections, typically by restarting. Over QUIC, this
// side would otherwise keep using a dead connection until the idle timeout.
func (h *Host) closeSuperseded(fresh network.Conn, apart time.Duration) {
	p := fresh.RemotePeer()
	for _, c := range h.libp2p.Network().ConnsToPeer(p) {
		if sameProcess := apart > 0; sameProcess && IsRelayed(c.RemoteMultiaddr()) && !IsRelayed(fresh.RemoteMultiaddr()) {
			h.replaceRelayed(c)
		} else if fresh.Stat().Opened.Sub(c.Stat().Opened) > apart {
			h.roster.dropHandshake(p, c.ID())
			h.log.Debug("connection superseded", "peer", identity.PeerOf(p))
			h.Go(func(context.Context) { _ = c.Close() })
		}
	}
}

// verifyHello checks that a Hello contains a valid certificate for the peer that libp2p authenticated.
func (h *Host) verifyHello(p peer.ID, theirs Hello) (*identity.Certificate, error) {
	id := identity.PeerOf(p)
	if theirs.Cluster != h.id.Cluster {
		return nil, fmt.Errorf("peer %s %w (its cluster: %.64q, ours: %q)", id, identity.ErrOtherCluster, theirs.Cluster, h.id.Cluster)
	}
	c, err := h.id.Verify(theirs.Certificate)
	if errors.Is(err, identity.ErrNotMember) && len(theirs.Handover) > 0 {
		h.cfg.Notify(HandoverReceived{theirs.Handover})
		// Verify the certificate again even if this peer's CA handover changed nothing. Another peer may have supplied
		// the same handover concurrently.
		c, err = h.id.Verify(theirs.Certificate)
	}
	if err == nil {
		err = h.id.CheckPeer(c, id, time.Now())
	}
	if err == nil && h.roster.isRemoved(id) {
		err = ErrRemoved
	}
	if err != nil {
		return nil, fmt.Errorf("peer %s: %w", id, err)
	}
	return c, nil
}

// RecordRejection records that this node rejected a peer. It logs at most once a minute per peer, and leaves old
// releases to checkRelease.
func (h *Host) RecordRejection(p peer.ID, err error) {
	now := time.Now()
	h.roster.reject(p, err, now)
	if !errors.Is(err, ErrOldRelease) && h.refusals.Allow(identity.PeerOf(p), now) {
		h.log.Warn("peer refused", "peer", identity.PeerOf(p), "err", err)
	}
}

// refusedBy records and logs that a peer rejected this node.
func (h *Host) refusedBy(p peer.ID, err error) {
	repeated := errors.Is(err, ErrOldRelease) && h.roster.anyRefusalIs(ErrOldRelease)
	h.roster.refusedBy(p, err)
	if !repeated && h.refusals.Allow(identity.PeerOf(p), time.Now()) {
		h.log.Warn("refused by peer", "peer", identity.PeerOf(p), "err", err)
	}
}
