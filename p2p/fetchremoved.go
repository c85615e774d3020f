package p2p

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/isolate/lib/backoff"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/removedlist"
)

// Every node must know all removed members, because their certificates remain valid after their removal. The list grows
// over time, so the leader announces only its digest, and nodes fetch the IDs that they lack from their peers.

const (
	removedProtocol       = "removed/1" // the whole list
	removedChangeProtocol = "removed/2" // a removedRequest, and a removedlist.Change
	maxRemovedRequest     = 1 << 10
	maxRemovedChange      = 2 * directory.MaxRemovedList // allows for escaped quotes

	removedPause    = 100 * time.Millisecond
	removedPauseMax = 2 * time.Second
)

// removedRequest requests the change from the sender's list to another one.
type removedRequest struct {
	Sum  []byte `json:"sum"`  // the digest of the wanted list, or empty for any
	Last string `json:"last"` // see removedlist.Last
}

// setRemoved stores the list of removed members from l on the leader. It then replaces the list in l with its digest,
// because only the digest is announced.
func (m *Mesh) setRemoved(l *directory.Leadership) error {
	if err := l.Check(m.id.Peer); err != nil {
		return err
	}
	sum, news, err := m.directory.ReplaceRemoved(l.Removed)
	if err != nil {
		return err
	}
	if l.RemovedSum = sum; news {
		m.evictRemoved(l.Removed)
	}
	l.Removed = nil // only the digest is announced
	return nil
}

// IsRemoved reports whether p is on this node's list of removed members.
func (m *Mesh) IsRemoved(p identity.PeerID) bool { return m.host.IsRemoved(p) }

// knowsRemovals reports whether this node's list of removed members is up to date. This is true if the node has the
// current list of a live leader. It is also assumed for a voter, because a removal needs a majority of the voters.
func (m *Mesh) knowsRemovals() bool {
	if slices.Contains(m.directory.LastVoters(), m.id.Peer) {
		return true
	}
	l, known := m.directory.Leadership()
	_, have := m.directory.RemovedList()
	return known && m.directory.HasLiveLeader(time.Now()) && bytes.Equal(have, l.RemovedSum)
}

// fetchRemovedLoop fetches the list of removed members whenever the leader announces a different digest.
func (m *Mesh) fetchRemovedLoop(ctx context.Context) error {
	retry := backoff.Backoff{Min: removedPause, Max: removedPauseMax}
	for {
		if m.fetchRemoved(ctx) {
			retry.Reset()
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
		case <-time.After(retry.Next()):
		}
	}
}

// fetchRemoved fetches the leader's list of removed members if necessary, and reports whether this node now has it. It
// tries the connected voters and then the other peers, each in random order, to avoid overloading the leader.
func (m *Mesh) fetchRemoved(ctx context.Context) bool {
	l, known := m.directory.Leadership()
	if _, have := m.directory.RemovedList(); !known || len(l.RemovedSum) == 0 || bytes.Equal(have, l.RemovedSum) {
		return true
	}
	// If the digest is that of the empty list, there is nothing to fetch.
	if _, err := m.directory.SetRemoved([]byte("null"), l.RemovedSum); err == nil {
		m.evictRemoved(nil)
		return true
	}
	peers := m.host.Libp2p().Network().Peers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	// Ask the voters first, because each member that does not respond delays the removal.
	voters := slices.DeleteFunc(slices.Clone(peers), func(p peer.ID) bool {
		return !m.directory.IsVoter(identity.PeerOf(p))
	})
	others := slices.DeleteFunc(peers, func(p peer.ID) bool { return slices.Contains(voters, p) })
	for _, p := range append(voters, others...) {
		if !m.host.HandshakeDone(p) {
			continue
		}
		list, err := m.fetchRemovedFrom(ctx, identity.PeerOf(p), l.RemovedSum)
		if err == nil {
			m.evictRemoved(list)
			return true
		}
		m.log.Debug("failed to fetch the list of removed members", "peer", identity.PeerOf(p), "err", err)
	}
	return false
}

// fetchRemovedFrom fetches and stores the list with the digest sum. It requests the whole list only if this node's
// list has diverged, as it can in a recovery.
func (m *Mesh) fetchRemovedFrom(ctx context.Context, p identity.PeerID, sum []byte) ([]identity.PeerID, error) {
	own, _ := m.directory.RemovedList()
	var change removedlist.Change
	err := m.requestRemoved(ctx, p, removedChangeProtocol, func(s host.Stream) error {
		if err := host.WriteFrame(s, maxRemovedRequest, removedRequest{sum, removedlist.Last(own)}); err != nil {
			return err
		}
		return host.ReadFrame(s, maxRemovedChange, &change)
	})
	if err != nil {
		return nil, err
	}
	if list, err := m.directory.SetRemoved(change.Apply(own), sum); err == nil {
		return list, nil
	}
	var whole []byte
	if err := m.requestRemoved(ctx, p, removedProtocol, func(s host.Stream) (err error) {
		whole, err = host.ReadRaw(s, directory.MaxRemovedList)
		return err
	}); err != nil {
		return nil, err
	}
	return m.directory.SetRemoved(whole, sum)
}

func (m *Mesh) requestRemoved(ctx context.Context, p identity.PeerID, protocol string, use func(host.Stream) error) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	s, err := m.Dial(ctx, p, protocol)
	if err != nil {
		return err
	}
	defer s.Reset() // nothing else needs to be read
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	return use(s)
}

func (m *Mesh) answerRemoved(_ context.Context, s host.Stream) {
	m.respondWithRemoved(s, func() error {
		raw, _ := m.directory.RemovedList()
		return host.WriteRaw(s, directory.MaxRemovedList, raw)
	})
}

func (m *Mesh) answerRemovedChange(_ context.Context, s host.Stream) {
	m.respondWithRemoved(s, func() error {
		var r removedRequest
		if err := host.ReadFrame(s, maxRemovedRequest, &r); err != nil {
			return err
		}
		raw, sum := m.directory.RemovedList()
		if len(r.Sum) > 0 && !bytes.Equal(r.Sum, sum) {
			return errors.New("this node does not have the requested list")
		}
		return host.WriteFrame(s, maxRemovedChange, removedlist.Since(raw, r.Last))
	})
}

func (m *Mesh) respondWithRemoved(s host.Stream, respond func() error) {
	defer s.Close()
	err := s.SetDeadline(time.Now().Add(exchangeTimeout))
	if err == nil {
		err = respond()
	}
	if err != nil {
		m.log.Debug("failed to send the list of removed members", "peer", s.RemotePeer(), "err", err)
		_ = s.Reset()
	}
}
