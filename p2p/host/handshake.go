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

// The hello is the one protocol whose ID is the same in all clusters: it tells
// them apart, in words that both sides can log.
const (
	HelloProtocol = "/muster/hello/1"
	MaxHello      = 16 << 10
)

// Hello is each side's introduction. Three are exchanged: the dialler's, the
// answer with the verdict about the dialler, and the dialler's verdict.
type Hello struct {
	identity.Introduction
	Joining bool     `json:"joining,omitempty"` // the dialler has a token, not a certificate
	Digest  []byte   `json:"digest,omitempty"`  // of the authority in the joiner's token
	Process int64    `json:"process,omitempty"` // of the sender: when it began, in nanoseconds by its clock
	Refusal *Refusal `json:"refusal,omitempty"` // why the receiver is turned away

	Uptime time.Duration `json:"uptime,omitempty"` // of the sender's process
	// Duplicate means that the receiver has rejected the sender's process as a clone before. The receiver may have
	// restarted since, and must not admit the clone just because it connects before the original.
	Duplicate bool `json:"duplicate,omitempty"`
}

// verifyPeer says whether an incoming stream's peer is a member. Normally the peer
// has introduced itself on connecting; if not, it is asked now.
func (h *Host) verifyPeer(ctx context.Context, p peer.ID) error {
	if h.roster.member(p, time.Now()) {
		return nil
	}
	return h.handshake(ctx, p)
}

// Meet makes sure that there is a connection on which both sides know each other.
func (h *Host) Meet(ctx context.Context, p peer.ID) error {
	if h.roster.handshakeDone(p, time.Now()) && h.libp2p.Network().Connectedness(p) == network.Connected {
		return nil
	}
	if err := h.connect(ctx, p); err != nil {
		return err
	}
	return h.handshake(ctx, p)
}

// handshake exchanges certificates with a connected peer, once at a time however
// many ask. It goes on when its caller gives up, for the next one.
func (h *Host) handshake(ctx context.Context, p peer.ID) error {
	now := time.Now()
	if h.roster.handshakeDone(p, now) {
		return nil
	}
	if err := h.roster.refusedLately(p, now); err != nil {
		return err
	}
	g, mine := h.roster.begin(p)
	if mine && !h.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, greetTimeout)
		defer cancel()
		h.roster.end(p, g, h.introduce(ctx, p))
	}) {
		h.roster.end(p, g, ErrClosed)
	}
	select {
	case <-g.done:
		return g.err
	case <-ctx.Done():
		return fmt.Errorf("%w: greet %s: %w", ErrUnreachable, identity.PeerOf(p).Short(), context.Cause(ctx))
	}
}

func (r *roster) begin(p peer.ID) (g *greeting, mine bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if g := r.greeting[p]; g != nil {
		return g, false
	}
	g = &greeting{done: make(chan struct{})}
	r.greeting[p] = g
	return g, true
}

func (r *roster) end(p peer.ID, g *greeting, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.greeting, p)
	g.err = err
	close(g.done)
}

// introduce is the dialler's half of a greeting.
func (h *Host) introduce(ctx context.Context, p peer.ID) error {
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
		err = fmt.Errorf("%w: it does not speak muster", identity.ErrNotMember)
		h.TurnAway(p, err)
		return err
	}
	if err != nil {
		return fmt.Errorf("%w: greet %s: %w", ErrUnreachable, identity.PeerOf(p).Short(), err)
	}
	c, verdict := h.judgeProcess(s.Conn(), theirs)
	reply := Hello{}
	if verdict != nil {
		reply.Refusal = RefusalOf(verdict)
	} else {
		h.roster.admit(p, c)
	}
	err = WriteFrame(s, MaxHello, reply)
	switch {
	case verdict != nil:
		h.TurnAway(p, verdict)
		closeIfDuplicate(s, verdict)
		return verdict
	case theirs.Refusal != nil:
		err = theirs.Refusal.Err()
		h.refusedBy(p, err)
		return fmt.Errorf("peer %s: %w", identity.PeerOf(p), err)
	case err != nil:
		return fmt.Errorf("%w: greet %s: %w", ErrUnreachable, identity.PeerOf(p).Short(), err)
	}
	if h.roster.setProcess(p, theirs.Process) {
		h.supersede(s.Conn(), 0)
	}
	if h.roster.completeHandshake(p, s.Conn().ID()) {
		h.met(s.Conn(), true)
	}
	return nil
}

func (h *Host) introduction(to peer.ID) Hello {
	return Hello{
		Introduction: h.id.Introduction(), Process: h.cfg.Began.UnixNano(), Uptime: time.Since(h.created),
		Duplicate: h.roster.rejectedAsDuplicate(to),
	}
}

// answerHello is the other half.
func (h *Host) answerHello(s network.Stream) {
	defer s.Close()
	p := s.Conn().RemotePeer()
	if err := s.SetDeadline(time.Now().Add(greetTimeout)); err != nil {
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
			h.log.Debug("hello of a joiner not answered", "peer", identity.PeerOf(p), "err", err)
		}
		return
	}
	c, verdict := h.judgeProcess(s.Conn(), theirs)
	if verdict != nil {
		mine.Refusal = RefusalOf(verdict)
	} else {
		// Before the answer: the peer opens streams as soon as it has it.
		h.roster.admit(p, c)
	}
	err := WriteFrame(s, MaxHello, mine)
	if err == nil {
		err = ReadFrame(s, MaxHello, &last)
	}
	switch {
	case verdict != nil:
		h.TurnAway(p, verdict)
		closeIfDuplicate(s, verdict)
	case err != nil:
		h.log.Debug("greeting broken off", "peer", identity.PeerOf(p), "err", err)
	case last.Refusal != nil:
		h.refusedBy(p, last.Refusal.Err())
	default:
		apart := crossing
		if h.roster.setProcess(p, theirs.Process) {
			apart = 0
		}
		h.supersede(s.Conn(), apart)
		if h.roster.completeHandshake(p, s.Conn().ID()) {
			h.met(s.Conn(), false)
		}
	}
}

// crossing is how far apart two nodes that dial each other at once may connect.
const crossing = time.Second

// supersede ends the connections that a peer had before the one on which it has
// just greeted. It greets again only if they are gone for it: its process was
// started anew. Over QUIC nothing else tells this side so before the idle timeout,
// and streams would be opened on a connection that nobody answers. Those that are not
// older by more than apart stay.
func (h *Host) supersede(fresh network.Conn, apart time.Duration) {
	p := fresh.RemotePeer()
	for _, c := range h.libp2p.Network().ConnsToPeer(p) {
		if fresh.Stat().Opened.Sub(c.Stat().Opened) > apart {
			h.roster.dropHandshake(p, c.ID())
			h.log.Debug("connection superseded", "peer", identity.PeerOf(p))
			h.Go(func(context.Context) { _ = c.Close() })
		}
	}
}

// judge checks an introduction against the peer that the connection proved.
func (h *Host) judge(p peer.ID, theirs Hello) (*identity.Certificate, error) {
	id := identity.PeerOf(p)
	if theirs.Cluster != h.id.Cluster {
		return nil, fmt.Errorf("peer %s %w (its cluster: %.64q, ours: %q)", id, identity.ErrOtherCluster, theirs.Cluster, h.id.Cluster)
	}
	c, err := h.id.Verify(theirs.Certificate)
	if errors.Is(err, identity.ErrNotMember) && len(theirs.Handover) > 0 {
		h.cfg.Notify(Introduced{theirs.Handover})
		c, err = h.id.Verify(theirs.Certificate) // also if another peer has told of it at the same time
	}
	if err == nil {
		err = c.Check(id, time.Now())
	}
	if err == nil && h.roster.isRemoved(id) {
		err = ErrRemoved
	}
	if err != nil {
		return nil, fmt.Errorf("peer %s: %w", id, err)
	}
	return c, nil
}

// TurnAway notes a refused peer and logs it, once a minute each.
func (h *Host) TurnAway(p peer.ID, err error) {
	now := time.Now()
	h.roster.refuse(p, err, now)
	if h.refusals.Allow(identity.PeerOf(p), now) {
		h.log.Warn("peer refused", "peer", identity.PeerOf(p), "err", err)
	}
}

// refusedBy notes that a peer refused this node, and logs it.
func (h *Host) refusedBy(p peer.ID, err error) {
	h.roster.refusedBy(p, err)
	if h.refusals.Allow(identity.PeerOf(p), time.Now()) {
		h.log.Warn("refused by peer", "peer", identity.PeerOf(p), "err", err)
	}
}
