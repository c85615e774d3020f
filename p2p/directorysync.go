package p2p

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

const (
	maxSwapsEach     = 4   // exchanges that one member may have answered at a time
	maxSwaps         = 256 // and all members
	exchangeProtocol = "directory/2"
	exchangeTimeout  = 10 * time.Second
	exchangeBuffer   = 8 << 10
	patience         = 300 * time.Millisecond // with another exchange
)

// An exchange gives each side the announcements of the other that it lacks. It is made on
// connecting, so that a node that has just come knows the leader at once, and
// when a pulse shows that the other side knows of a newer leadership.

// firstExchange is what a node that has just started waits for: until then it knows few members, or none.
type firstExchange struct {
	made <-chan struct{}
	done func()
	due  time.Time // where nobody has answered by then, nobody waits any longer
}

// firstExchangeWithin is what connecting, greeting and exchanging take between far sites.
const firstExchangeWithin = 3 * time.Second

func newFirstExchange() firstExchange {
	made := make(chan struct{})
	return firstExchange{made: made, done: sync.OnceFunc(func() { close(made) }), due: time.Now().Add(firstExchangeWithin)}
}

func (f firstExchange) pending() bool {
	select {
	case <-f.made:
		return false
	default:
		return true
	}
}

// AwaitDirectory returns when another member has told this node all that it knows, so that who is not in the directory
// is really unknown. It waits only in the first seconds after a start, and not where this node has never met another.
func (m *Mesh) AwaitDirectory(ctx context.Context) {
	if !m.first.pending() || !m.Met() {
		return
	}
	select {
	case <-m.first.made:
	case <-time.After(time.Until(m.first.due)):
	case <-ctx.Done():
	}
}

// exchange says whether it has heard all that the other side knows.
func (m *Mesh) exchange(ctx context.Context, with peer.ID) bool {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	s, err := m.host.Open(ctx, with, exchangeProtocol)
	if err != nil {
		m.log.Debug("directory not exchanged", "peer", identity.PeerOf(with), "err", err)
		return false
	}
	select { // one after the other, or who has just come is told everything by all at once
	case m.learning <- struct{}{}:
		defer func() { <-m.learning }()
	case <-time.After(patience):
	}
	return m.ask(s)
}

// ask tells which announcements are held here and hears which are there. That spares both sides
// what they have in common: in a large cluster nearly all.
func (m *Mesh) ask(s host.Stream) (whole bool) {
	return m.swap(s, func() (theirs []byte, err error) {
		if err = host.WriteRaw(s, directory.MaxIndex, m.directory.Index()); err == nil {
			theirs, err = host.ReadRaw(s, directory.MaxIndex)
		}
		return theirs, err
	})
}

// answerExchange tells what it holds when it is asked, not when the stream was opened: meanwhile
// others have told it most of what it lacked.
func (m *Mesh) answerExchange(_ context.Context, s host.Stream) {
	m.swap(s, func() (theirs []byte, err error) {
		if theirs, err = host.ReadRaw(s, directory.MaxIndex); err == nil {
			err = host.WriteRaw(s, directory.MaxIndex, m.directory.Index())
		}
		return theirs, err
	})
}

// swap gives all that is not in the other side's index, and takes what comes.
func (m *Mesh) swap(s host.Stream, indexes func() ([]byte, error)) (whole bool) {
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
		m.log.Debug("directory not exchanged", "peer", s.RemotePeer(), "err", err)
		_ = s.Reset()
		return false
	}
	mine, news := m.directory.Own()[0], m.directory.Except(index)
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := writeAll(s, news); err != nil {
			m.log.Debug("directory not sent", "peer", s.RemotePeer(), "err", err)
			_ = s.Reset()
			return
		}
		_ = s.CloseWrite() // its failure shows as the reader's
	})
	if whole = m.receive(s); whole {
		m.first.done()
	}
	wg.Wait()
	// A peer that knows others and has not heard of this node is not the only one.
	if mine != nil && len(index) != directory.IndexEach && slices.ContainsFunc(news, func(raw []byte) bool { return bytes.Equal(raw, mine.Raw) }) {
		poke(m.reannounce)
	}
	return whole
}

// writeAll sends many announcements in few packets.
func writeAll(w io.Writer, all [][]byte) error {
	b := bufio.NewWriterSize(w, exchangeBuffer)
	for _, raw := range all {
		if err := host.WriteRaw(b, directory.MaxAnnouncement, raw); err != nil {
			return err
		}
	}
	return b.Flush()
}

func (m *Mesh) receive(s host.Stream) (whole bool) {
	r := bufio.NewReaderSize(s, exchangeBuffer)
	for range directory.MaxNodes + 1 {
		raw, err := host.ReadRaw(r, directory.MaxAnnouncement)
		if errors.Is(err, io.EOF) {
			return true
		}
		if err == nil {
			err = m.take(raw, false, time.Now())
		}
		switch {
		case err == nil, errors.Is(err, directory.ErrStale), errors.Is(err, directory.ErrTakeover), errors.Is(err, identity.ErrNoWarrant), errors.Is(err, identity.ErrUnknownSigner), errors.Is(err, directory.ErrLeap):
		case errors.Is(err, identity.ErrNotMember), errors.Is(err, host.ErrRemoved):
			m.log.Debug("announcement passed over", "peer", s.RemotePeer(), "err", err)
		default:
			m.log.Debug("directory exchange broken off", "peer", s.RemotePeer(), "err", err)
			_ = s.Reset()
			return false
		}
	}
	_ = s.Reset() // more than a directory holds
	return false
}
