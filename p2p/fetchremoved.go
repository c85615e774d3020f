package p2p

import (
	"bytes"
	"context"
	"math/rand/v2"
	"time"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// The members that were removed are many in time, and each node is to know all of them:
// their certificates outlive their membership. So the leader's announcement carries but
// the digest of their list, and who does not have that list asks others for it.

const (
	removedProtocol = "removed/1"
	removedPause    = 100 * time.Millisecond
	removedPauseMax = 2 * time.Second
)

// setRemoved has this node, which leads, keep the list that a leadership comes with, and the
// leadership carry its digest.
func (m *Mesh) setRemoved(l *directory.Leadership) error {
	if err := l.Check(m.id.Peer); err != nil {
		return err
	}
	sum, news, err := m.directory.ReplaceRemoved(l.Removed)
	if err != nil {
		return err
	}
	if l.RemovedSum = sum; news {
		m.shutOut(l.Removed)
	}
	l.Removed = nil // its digest tells it
	return nil
}

// keepRemoved is the goroutine that asks for the list of removed members when the leader
// has another than this node.
func (m *Mesh) keepRemoved(ctx context.Context) error {
	pause := removedPause
	for {
		if m.fetchRemoved(ctx) {
			pause = removedPause
			select {
			case <-ctx.Done():
				return nil
			case <-m.outdatedList:
			}
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.outdatedList:
		case <-time.After(pause):
		}
		pause = min(2*pause, removedPauseMax)
	}
}

// fetchRemoved says whether this node has the leader's list, which it asks everyone for
// that it is connected with, for who leads may have many to answer.
func (m *Mesh) fetchRemoved(ctx context.Context) bool {
	l, known := m.directory.Leadership()
	if _, have := m.directory.RemovedList(); !known || len(l.RemovedSum) == 0 || bytes.Equal(have, l.RemovedSum) {
		return true
	}
	peers := m.host.Libp2p().Network().Peers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	for _, p := range peers {
		if !m.host.HandshakeDone(p) {
			continue
		}
		raw, err := m.askRemoved(ctx, identity.PeerOf(p))
		if err != nil {
			m.log.Debug("removed members not told", "peer", identity.PeerOf(p), "err", err)
			continue
		}
		if list, err := m.directory.SetRemoved(raw, l.RemovedSum); err == nil {
			m.shutOut(list)
			return true
		}
	}
	return false
}

func (m *Mesh) askRemoved(ctx context.Context, p identity.PeerID) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	s, err := m.Dial(ctx, p, removedProtocol)
	if err != nil {
		return nil, err
	}
	defer s.Reset() // all that matters is read
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	return host.ReadRaw(s, directory.MaxRemovedList)
}

func (m *Mesh) answerRemoved(_ context.Context, s host.Stream) {
	defer s.Close()
	raw, _ := m.directory.RemovedList()
	err := s.SetDeadline(time.Now().Add(exchangeTimeout))
	if err == nil {
		err = host.WriteRaw(s, directory.MaxRemovedList, raw)
	}
	if err != nil {
		m.log.Debug("removed members not told", "peer", s.RemotePeer(), "err", err)
		_ = s.Reset()
	}
}
