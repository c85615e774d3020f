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

// Connected nodes exchange heartbeats (the "pulse" protocol) to detect failures. An open connection is no proof of
// life: a frozen process keeps its connections, and those of a machine that lost power stay open for minutes.
//
// In each pair, the node with the smaller ID sends and the other responds. Both can measure the round-trip time,
// because the next heartbeat is sent exactly one interval after the response arrives.

const (
	heartbeatProtocol    = "pulse/1"
	heartbeatSize        = 32 // four 8-byte numbers; see encodeHeartbeat
	minHeartbeatInterval = time.Second
	heartbeatMargin      = 500 * time.Millisecond // a heartbeat may be late by AliveTimeout minus this margin
	// maxHeartbeatRate limits the heartbeats per second across all peers, because each costs its two nodes 0.4 ms
	// of CPU. It does not apply between voters.
	maxHeartbeatRate = 16

	// Limits for overlay mode, in which the cluster is too large to be fully connected.
	overlayHeartbeatInterval = 2 * time.Second // minimum interval
	overlayHeartbeatRate     = 200             // maximum rate; matters for voters, to which every node connects
	maxHeartbeatInterval     = 20 * time.Second
)

// heartbeatLoop sends heartbeats to a peer for as long as the handshake on connection conn is valid.
func (m *Mesh) heartbeatLoop(ctx context.Context, p peer.ID, conn string) {
	for m.host.HandshakeOn(p) == conn && ctx.Err() == nil {
		if s, err := m.host.Open(ctx, p, heartbeatProtocol); err == nil {
			m.sendHeartbeats(ctx, s, p, conn)
		}
		select {
		case <-ctx.Done():
		case <-time.After(minHeartbeatInterval):
		}
	}
}

func (m *Mesh) sendHeartbeats(ctx context.Context, s host.Stream, p peer.ID, conn string) {
	defer s.Reset() // no important data is ever in flight
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	var theirs [heartbeatSize]byte
	for m.host.HandshakeOn(p) == conn {
		mine := m.heartbeatInterval(p)
		if err := s.SetDeadline(time.Now().Add(m.heartbeatTTL(mine) + busyGrace)); err != nil {
			return
		}
		sent := time.Now()
		if _, err := s.Write(m.encodeHeartbeat(mine)); err != nil {
			return
		}
		if _, err := io.ReadFull(s, theirs[:]); err != nil {
			return
		}
		m.directory.NoteRoundTrip(identity.PeerOf(p), time.Since(sent))
		every := max(mine, intervalOf(theirs)) // the node with more peers determines the interval
		m.handleHeartbeat(p, every, theirs)
		select {
		case <-ctx.Done():
			return
		case <-time.After(every):
		}
	}
}

func (m *Mesh) answerHeartbeats(_ context.Context, s host.Stream) {
	defer s.Reset()
	p, err := s.RemotePeer().Decode()
	if err != nil {
		return
	}
	var theirs [heartbeatSize]byte
	var due time.Time // when the next heartbeat would arrive with zero latency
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
		mine := m.heartbeatInterval(p)
		every := max(mine, intervalOf(theirs))
		m.handleHeartbeat(p, every, theirs)
		due = time.Now().Add(every)
		if _, err := s.Write(m.encodeHeartbeat(mine)); err != nil {
			return
		}
	}
}

// heartbeatInterval returns the heartbeat interval for a peer. Except between voters, the interval grows with the
// number of peers to limit the total rate.
func (m *Mesh) heartbeatInterval(p peer.ID) time.Duration {
	n := time.Duration(len(m.host.Libp2p().Network().Peers())) * time.Second
	switch many, voters := m.directory.Among(m.id.Peer, identity.PeerOf(p)); {
	case voters:
		return minHeartbeatInterval
	case !many:
		return min(max(minHeartbeatInterval, n/maxHeartbeatRate), overlayHeartbeatInterval)
	default:
		return min(max(overlayHeartbeatInterval, n/overlayHeartbeatRate), maxHeartbeatInterval)
	}
}

// heartbeatTTL returns how long a peer counts as alive after one heartbeat.
func (m *Mesh) heartbeatTTL(every time.Duration) time.Duration {
	return max(m.cfg.AliveTimeout, every+m.cfg.AliveTimeout-heartbeatMargin)
}

// encodeHeartbeat returns a heartbeat message. It contains the interval in milliseconds, the term and sequence number
// of the leadership that this node knows, and the sequence number of this node's own record.
func (m *Mesh) encodeHeartbeat(every time.Duration) []byte {
	v := m.directory.Version()
	b := make([]byte, 0, heartbeatSize)
	for _, n := range []uint64{uint64(every.Milliseconds()), v.Term, v.Led, v.Record} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// intervalOf returns the interval that a heartbeat announces, capped at maxHeartbeatInterval.
func intervalOf(heartbeat [heartbeatSize]byte) time.Duration {
	return min(time.Duration(binary.BigEndian.Uint64(heartbeat[:])%(1<<20))*time.Millisecond, maxHeartbeatInterval)
}

// handleHeartbeat records a heartbeat, and starts a directory exchange if the sender has a newer leadership or record
// than this node. Gossip can lose messages, especially between nodes that have just connected. It also starts an
// exchange as long as none has succeeded since startup, because two nodes that dial each other simultaneously may each
// expect the other to start it.
func (m *Mesh) handleHeartbeat(p peer.ID, every time.Duration, heartbeat [heartbeatSize]byte) {
	m.directory.Contact(identity.PeerOf(p), m.heartbeatTTL(every), time.Now())
	theirs := directory.Version{
		Term:   binary.BigEndian.Uint64(heartbeat[8:]),
		Led:    binary.BigEndian.Uint64(heartbeat[16:]),
		Record: binary.BigEndian.Uint64(heartbeat[24:]),
	}
	misses := m.first.pending() || m.directory.Misses(identity.PeerOf(p), theirs, time.Now())
	// Run at most one exchange per peer, regardless of what its heartbeats claim.
	if misses && m.outgoingExchanges.Enter(string(p)) {
		if !m.host.Go(func(ctx context.Context) {
			defer m.outgoingExchanges.Leave(string(p))
			if m.exchange(ctx, p) {
				m.directory.Answered(identity.PeerOf(p), theirs, time.Now())
			}
		}) {
			m.outgoingExchanges.Leave(string(p))
		}
	}
}
