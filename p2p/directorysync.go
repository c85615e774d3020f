package p2p

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

const (
	maxExchangesEach     = 4   // concurrent exchanges served for one member
	maxExchanges         = 256 // concurrent exchanges served for all members together
	exchangeProtocol     = "directory/2"
	exchangeTimeout      = 10 * time.Second
	exchangeBuffer       = 8 << 10
	exchangeQueueTimeout = 300 * time.Millisecond // how long to wait for another outgoing exchange to finish
)

// In a directory exchange, two nodes send each other the announcements that the other lacks. Small clusters use
// exchanges while there is no leader to distribute updates.

// exchange runs a directory exchange with a peer.
func (m *Mesh) exchange(ctx context.Context, with peer.ID) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	s, err := m.host.Open(ctx, with, exchangeProtocol)
	if err != nil {
		m.log.Debug("failed to sync peer directory", "peer", identity.PeerOf(with), "err", err)
		return
	}
	// Run one exchange at a time. Otherwise every peer would send the whole directory to a new node.
	select {
	case m.exchangeSem <- struct{}{}:
		defer func() { <-m.exchangeSem }()
	case <-time.After(exchangeQueueTimeout):
	}
	m.requestExchange(s)
}

// requestExchange runs the initiating side of a directory exchange. Each side first sends an index of the records that
// it has. In a large cluster both sides already have most records, so few need to be sent.
func (m *Mesh) requestExchange(s host.Stream) {
	m.syncAnnouncements(s, func() (theirs []byte, err error) {
		if err = host.WriteRaw(s, directory.MaxIndex, m.directory.Index()); err == nil {
			theirs, err = host.ReadRaw(s, directory.MaxIndex)
		}
		return theirs, err
	})
}

// answerExchange runs the responding side of a directory exchange. It builds its index of known records as late as
// possible, when the request arrives, because other peers may still be supplying records.
func (m *Mesh) answerExchange(_ context.Context, s host.Stream) {
	m.syncAnnouncements(s, func() (theirs []byte, err error) {
		if theirs, err = host.ReadRaw(s, directory.MaxIndex); err == nil {
			err = host.WriteRaw(s, directory.MaxIndex, m.directory.Index())
		}
		return theirs, err
	})
}

// syncAnnouncements swaps indexes, sends the announcements that are missing from the peer's index, and applies those
// that the peer sends.
func (m *Mesh) syncAnnouncements(s host.Stream, indexes func() ([]byte, error)) {
	defer s.Close()
	err := s.SetDeadline(time.Now().Add(exchangeTimeout))
	var index []byte
	if err == nil {
		index, err = indexes()
	}
	if err == nil {
		err = s.SetDeadline(time.Now().Add(exchangeTimeout))
	}
	if err != nil {
		m.log.Debug("failed to sync peer directory", "peer", s.RemotePeer(), "err", err)
		_ = s.Reset()
		return
	}
	news := m.directory.CoreAnnouncements()
	// A peer that has just joined may request an exchange because it does not know yet that the cluster is large.
	if m.directory.Size() <= directory.SmallCluster {
		news = m.directory.MissingFromIndex(index)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := writeAll(s, news); err != nil {
			m.log.Debug("failed to send peer directory", "peer", s.RemotePeer(), "err", err)
			_ = s.Reset()
			return
		}
		_ = s.CloseWrite() // if CloseWrite fails, the read below fails too
	})
	m.receive(s)
	wg.Wait()
}

// writeAll writes announcements through a buffer, so that they need few packets.
func writeAll(w io.Writer, all [][]byte) error {
	b := bufio.NewWriterSize(w, exchangeBuffer)
	for _, raw := range all {
		if err := host.WriteRaw(b, directory.MaxAnnouncement, raw); err != nil {
			return err
		}
	}
	return b.Flush()
}

func (m *Mesh) receive(s host.Stream) {
	r := bufio.NewReaderSize(s, exchangeBuffer)
	for range directory.MaxNodes + 1 {
		raw, err := host.ReadRaw(r, directory.MaxAnnouncement)
		if errors.Is(err, io.EOF) {
			return
		}
		if err == nil {
			err = m.handleAnnouncement(s.RemotePeer(), raw, viaExchange, time.Now())
		}
		switch {
		case err == nil, errors.Is(err, directory.ErrStale), errors.Is(err, directory.ErrTakeover), errors.Is(err, identity.ErrNoLeaderProof), errors.Is(err, identity.ErrUnknownSigner), errors.Is(err, directory.ErrTermJump):
		case errors.Is(err, identity.ErrNotMember), errors.Is(err, host.ErrRemoved):
			m.log.Debug("ignoring announcement", "peer", s.RemotePeer(), "err", err)
		default:
			m.log.Debug("peer directory sync interrupted", "peer", s.RemotePeer(), "err", err)
			_ = s.Reset()
			return
		}
	}
	_ = s.Reset() // the peer sent more announcements than a directory can hold
}
