package p2p

import (
	"bufio"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// The feed is a stream on which the leader sends its directory, and then each change, to another node. It carries no
// traffic while nothing changes. See directory/feed.go for its contents.

const (
	feedProtocol   = "feed/1"
	maxFeedsEach   = 4  // concurrent feeds served to one member
	feedChunk      = 64 // maximum number of announcements per frame
	maxFeedRequest = 2 * directory.MaxIndex
	maxFeedFrame   = 8 << 20
	// feedPauseEach limits the leader's CPU use for a follower that receives updates about all members. After each
	// update, the leader pauses for this duration times the number of members, so that the changes of a large cluster
	// share a message.
	feedPauseEach = 50 * time.Microsecond
	// surgeFeedPause is the minimum pause while many members are connecting. A starting node announces several records
	// in quick succession, and the follower then has to verify only the last one.
	surgeFeedPause = time.Second

	// A follower reopens a faulty feed after feedRepairDelay, or after feedRepairEach times the cluster size if that is
	// longer.
	feedRepairDelay = 10 * time.Second
	feedRepairEach  = 30 * time.Millisecond
)

var errFeedChanged = errors.New("the leader or the scope of the feed has changed")

// feedRequest is the message with which a node subscribes to the leader's directory updates.
type feedRequest struct {
	All   bool   `json:"all,omitempty"`   // the follower wants all members even in a large cluster
	Index []byte `json:"index,omitempty"` // the records that the follower already has
	// Deflate is always set. Without it, a leader of 0.7.0 does not compress its frames.
	Deflate bool `json:"deflate,omitempty"`
}

// serveFeed streams directory updates to a member for as long as this node is the last announced leader.
func (m *Mesh) serveFeed(ctx context.Context, s host.Stream) {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { _ = s.Reset() })
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()
	var request feedRequest
	if err := host.ReadFrame(s, maxFeedRequest, &request); err != nil {
		return
	}
	// The follower sends nothing after its request, so this read returns when the follower closes the stream.
	reader.Go(func() {
		_, _ = io.ReadFull(s, make([]byte, 1))
		cancel()
	})
	var codec feedCodec
	for cursor := directory.NewCursor(request.All, request.Index); ; {
		u, news, changed := m.directory.NextUpdate(cursor, time.Now())
		if m.directory.Leader() != m.id.Peer || news && codec.writeUpdate(s, u) != nil {
			return
		}
		pause := time.Duration(u.Size) * feedPauseEach
		if m.surge.active(time.Now()) {
			pause = max(pause, surgeFeedPause)
		}
		if u.Complete && !backoff.Sleep(ctx, pause) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// followLoop receives directory updates from the current leader whenever this node is connected to the leader.
func (m *Mesh) followLoop(ctx context.Context) error {
	retry := backoff.Backoff{Min: 50 * time.Millisecond}
	for ctx.Err() == nil {
		changed := m.directory.CoreChanged()
		leader := m.directory.Leader()
		if !m.followsLeader() {
			select {
			case <-ctx.Done():
			case <-changed:
			case <-m.refollow:
			}
			continue
		}
		began := time.Now()
		err := m.follow(ctx, leader)
		m.directory.RecordFeedClosed(time.Now())
		m.log.Debug("directory feed ended", "peer", leader, "err", err)
		if retry.Max = m.scaled(time.Second, 5*time.Millisecond); time.Since(began) > retry.Max {
			retry.Reset()
		}
		if !errors.Is(err, errFeedChanged) {
			backoff.Sleep(ctx, retry.Next())
		}
	}
	return nil
}

// follow receives directory updates from the leader. It returns when the stream fails, the leader changes, or this node
// starts or stops needing the whole directory.
func (m *Mesh) follow(ctx context.Context, leader identity.PeerID) error {
	all := m.wantsAll(time.Now())
	ctx, cancel := context.WithCancelCause(ctx)
	var receiver sync.WaitGroup
	defer receiver.Wait()
	defer cancel(nil)
	receiver.Go(func() { cancel(m.receiveFeed(ctx, leader, all)) })
	for {
		changed := m.directory.CoreChanged()
		if m.directory.Leader() != leader || m.wantsAll(time.Now()) != all {
			return errFeedChanged
		}
		var watchEnds <-chan time.Time
		if left := time.Until(m.watch.ends()); all && left > 0 {
			watchEnds = time.After(left)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		case <-m.refollow:
		case <-watchEnds:
		}
	}
}

// wantsAll reports whether this node needs more of the directory than the leader sends by default.
func (m *Mesh) wantsAll(now time.Time) bool {
	return m.directory.IsVoter(m.id.Peer) || now.Before(m.watch.ends()) && m.directory.Size() > directory.SmallCluster
}

// receiveFeed opens a feed and applies its updates until it fails. The leader sends each change only once, so a feed
// also fails if it does not start, or if it has left this node without the record of a live member. The next feed then
// begins with everything that this node lacks.
func (m *Mesh) receiveFeed(ctx context.Context, leader identity.PeerID, all bool) error {
	s, err := m.host.DialEarly(ctx, leader, feedProtocol)
	if err != nil {
		return err
	}
	defer s.Reset()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	request := feedRequest{All: all, Index: m.directory.Index(), Deflate: true}
	if err := host.WriteFrame(s, maxFeedRequest, request); err != nil {
		return err
	}
	// Only the first byte has a deadline, because the first update can take long on a slow link.
	r := bufio.NewReaderSize(s, 64)
	if err = s.SetReadDeadline(m.feedRepairDeadline()); err == nil {
		_, err = r.Peek(1)
	}
	if err = errors.Join(err, s.SetReadDeadline(time.Time{})); err != nil {
		return err
	}
	var codec feedCodec
	for faulty := false; ; {
		u, err := codec.readUpdate(r)
		if err != nil {
			return err
		}
		for _, raw := range u.Announcements {
			m.logRejected(leader, m.handleAnnouncement(leader, raw, viaFeed, time.Now()), time.Now())
		}
		for p, addrs := range u.Contacts {
			m.remember(p, addrs[:min(len(addrs), directory.MaxAddresses)])
		}
		m.directory.ApplyReports(leader, u, time.Now())
		if !faulty && slices.ContainsFunc(u.Members, m.lacksLiveMember) {
			faulty = true
			if err := s.SetReadDeadline(m.feedRepairDeadline()); err != nil {
				return err
			}
		}
	}
}

// lacksLiveMember reports whether a status is about a live member whose record this node has rejected or deleted.
func (m *Mesh) lacksLiveMember(s directory.Status) bool {
	return s.Alive && m.directory.RecordOf(s.Peer) == nil
}

func (m *Mesh) feedRepairDeadline() time.Time {
	return time.Now().Add(m.directory.ExtendTimeout(m.scaled(feedRepairDelay, feedRepairEach)))
}
