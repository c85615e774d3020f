package p2p

import (
	"context"
	"encoding/binary"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// A pulse is how two connected nodes know that the other one lives: a frozen
// process keeps its connections, and so does a machine that lost its power, for
// minutes. Of each pair the one with the smaller ID sends and the other answers.
// Both learn their distance by it: the next pulse is sent an interval after the answer came.

const (
	pulseProtocol   = "pulse/1"
	pulseSize       = 32 // four numbers of 8 bytes, see pulseOf
	pulseEvery      = time.Second
	pulsePatience   = 500 * time.Millisecond // less than AliveTimeout, a pulse may be late
	pulsesPerSecond = 16                     // at most, over all peers, for each costs its two nodes 0.4 ms of CPU; those between voters are never rarer

	// Of those that are exchanged where there are more members than a node connects with.
	pulseOfMany   = 2 * time.Second // at least
	pulsesOfVoter = 200             // a second at most: all are connected with it
	pulseLatest   = 20 * time.Second
)

// pulseForever sends pulses as long as the greeting on this connection stands.
func (m *Mesh) pulseForever(ctx context.Context, p peer.ID, conn string) {
	for m.host.HandshakeOn(p) == conn && ctx.Err() == nil {
		if s, err := m.host.Open(ctx, p, pulseProtocol); err == nil {
			m.pulse(ctx, s, p, conn)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pulseEvery):
		}
	}
}

func (m *Mesh) pulse(ctx context.Context, s host.Stream, p peer.ID, conn string) {
	defer s.Reset() // nothing is ever in flight that matters
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	var theirs [pulseSize]byte
	for m.host.HandshakeOn(p) == conn {
		mine := m.pulseInterval(p)
		if err := s.SetDeadline(time.Now().Add(m.holds(mine) + busyFor)); err != nil {
			return
		}
		sent := time.Now()
		if _, err := s.Write(m.pulseOf(mine)); err != nil {
			return
		}
		if _, err := io.ReadFull(s, theirs[:]); err != nil {
			return
		}
		m.directory.NoteRoundTrip(identity.PeerOf(p), time.Since(sent))
		every := max(mine, intervalOf(theirs)) // the one with more peers says how often
		m.handlePulse(p, every, theirs)
		select {
		case <-ctx.Done():
			return
		case <-time.After(every):
		}
	}
}

func (m *Mesh) answerPulse(_ context.Context, s host.Stream) {
	defer s.Reset()
	p, err := s.RemotePeer().Decode()
	if err != nil {
		return
	}
	var theirs [pulseSize]byte
	var due time.Time // the next pulse, were there no distance
	for {
		if err := s.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			return
		}
		if _, err := io.ReadFull(s, theirs[:]); err != nil {
			return
		}
		if !m.host.IsMember(p) {
			return
		}
		if !due.IsZero() {
			m.directory.NoteRoundTrip(identity.PeerOf(p), time.Since(due))
		}
		mine := m.pulseInterval(p)
		every := max(mine, intervalOf(theirs))
		m.handlePulse(p, every, theirs)
		due = time.Now().Add(every)
		if _, err := s.Write(m.pulseOf(mine)); err != nil {
			return
		}
	}
}

// pulseInterval keeps the number of pulses a second bounded, but for those between voters.
func (m *Mesh) pulseInterval(p peer.ID) time.Duration {
	n := time.Duration(len(m.host.Libp2p().Network().Peers())) * time.Second
	switch many, voters := m.directory.Among(m.id.Peer, identity.PeerOf(p)); {
	case voters:
		return pulseEvery
	case !many:
		return min(max(pulseEvery, n/pulsesPerSecond), pulseOfMany)
	default:
		return min(max(pulseOfMany, n/pulsesOfVoter), pulseLatest)
	}
}

// holds is how long one pulse counts as a sign of life.
func (m *Mesh) holds(every time.Duration) time.Duration {
	return max(m.cfg.AliveTimeout, every+m.cfg.AliveTimeout-pulsePatience)
}

// pulseOf is a pulse: its interval in milliseconds; of the leadership that this
// node knows the term and the sequence it came with; and the sequence of this
// node's own record.
func (m *Mesh) pulseOf(every time.Duration) []byte {
	v := m.directory.Version()
	b := make([]byte, 0, pulseSize)
	for _, n := range []uint64{uint64(every.Milliseconds()), v.Term, v.Led, v.Record} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// intervalOf is how long the sender of a pulse will be silent, as far as it is believed.
func intervalOf(pulse [pulseSize]byte) time.Duration {
	return min(time.Duration(binary.BigEndian.Uint64(pulse[:])%(1<<20))*time.Millisecond, pulseLatest)
}

// handlePulse notes a pulse. If its sender knows of a newer leadership or has a newer
// record than what gossip has brought, the sender is asked: gossip may lose a
// message, most of all when two nodes have only just met. So it is while no exchange has
// succeeded: of two nodes that dial each other at once, both may leave it to the other.
func (m *Mesh) handlePulse(p peer.ID, every time.Duration, pulse [pulseSize]byte) {
	m.directory.Contact(identity.PeerOf(p), m.holds(every), time.Now())
	theirs := directory.Version{
		Term:   binary.BigEndian.Uint64(pulse[8:]),
		Led:    binary.BigEndian.Uint64(pulse[16:]),
		Record: binary.BigEndian.Uint64(pulse[24:]),
	}
	misses := m.first.pending() || m.directory.Misses(identity.PeerOf(p), theirs, time.Now())
	if misses && m.asking.Enter(string(p)) { // once at a time, whatever its pulses claim
		if !m.host.Go(func(ctx context.Context) {
			defer m.asking.Leave(string(p))
			if m.exchange(ctx, p) {
				m.directory.Answered(identity.PeerOf(p), theirs, time.Now())
			}
		}) {
			m.asking.Leave(string(p))
		}
	}
}
