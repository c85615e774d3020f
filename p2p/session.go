package p2p

import (
	"bufio"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/isolate/lib/backoff"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/lag"
)

// A session is a stream between two connected members. It carries their heartbeats and their own records. If the two
// members disagree about the leader or the voters, it carries those announcements too.
//
// Heartbeats are needed because an open connection does not prove that the peer is alive. A frozen process keeps its
// connections, and connections to a machine that lost power stay open for minutes.
//
// The heartbeat interval is not negotiated. Each side pings when the session has been idle for its own interval, and
// the other side responds immediately. One side waits slightly longer, so that only one of them pings.

const (
	sessionProtocol  = "session/1"
	deferPing        = 250 * time.Millisecond // extra ping delay on one side, so that both sides do not ping at once
	ordinaryLateness = 400 * time.Millisecond // heartbeat delay that the base timeout already tolerates
	idleTimeout      = 30 * time.Second       // a connection that neither side needs is closed after this time
	// sessionWriteTimeout exists only to break the deadlock in which both sides block in a write. Missed heartbeats
	// detect a dead peer sooner.
	sessionWriteTimeout = 2 * time.Minute
)

var errIdle = errors.New("the connection is no longer needed")

// sessions holds the wake-up channel of each peer's session.
type sessions struct {
	mu sync.Mutex
	of map[peer.ID]chan struct{}
}

func (s *sessions) add(p peer.ID, wake chan struct{}) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of = map[peer.ID]chan struct{}{}
	}
	s.of[p] = wake
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.of[p] == wake {
			delete(s.of, p)
		}
	}
}

// wake makes a peer's session re-evaluate its heartbeat interval.
func (s *sessions) wake(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	backoff.Wake(s.of[p])
}

func (s *sessions) wakeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, wake := range s.of {
		backoff.Wake(wake)
	}
}

// openSessions runs a session with a peer for as long as the handshake on connection conn is valid. In each pair, the
// node with the smaller ID opens the session.
func (m *Mesh) openSessions(ctx context.Context, p peer.ID, conn string) {
	retry := backoff.Backoff{Min: 200 * time.Millisecond, Max: 5 * time.Second}
	for m.host.HandshakeOn(p) == conn {
		if s, err := m.host.DialEarly(ctx, identity.PeerOf(p), sessionProtocol); err == nil {
			m.runSession(ctx, s)
		}
		if !backoff.Sleep(ctx, retry.Next()) {
			return
		}
	}
}

// session is the state of one session. The goroutine in runSession owns it.
type session struct {
	m      *Mesh
	stream host.Stream
	id     peer.ID
	peer   identity.PeerID

	interval   time.Duration
	quietSince time.Time // when either side last pinged
	earlyPing  time.Time // when to ping regardless of the interval; zero if no early ping is needed
	pingedAt   time.Time // when the unanswered ping was sent; zero if there is none
	pingedLast bool      // this side sent the latest ping
	due        time.Time // when the next heartbeat should arrive; zero if the interval has just changed
	late       lag.Meter // how late the peer's heartbeats have recently been
	neededAt   time.Time // when either side last needed the connection

	record   *directory.Announcement // this node's record as last sent
	claim    *directory.Announcement // this node's leadership announcement at the last check; nil if not leading
	leader   identity.PeerID         // the known leader at the last check
	digests  [2]uint32               // local and remote CoreDigest when the leadership and voters were last sent
	coreAt   time.Time               // earliest time to resend the leadership and voters if the digests are unchanged
	coreWait backoff.Backoff
}

// runSession runs one session until its stream fails.
func (m *Mesh) runSession(ctx context.Context, stream host.Stream) {
	id, err := stream.RemotePeer().Decode()
	if err != nil {
		_ = stream.Reset()
		return
	}
	ctx, cancel := context.WithCancelCause(ctx)
	context.AfterFunc(ctx, func() { _ = stream.Reset() }) // no important data is ever in flight
	s := &session{
		m: m, stream: stream, id: id, peer: stream.RemotePeer(), neededAt: time.Now(), leader: m.directory.Leader(),
		coreWait: backoff.Backoff{Min: 2 * time.Second, Max: 10 * time.Minute},
	}
	// no need to send the current claim, which the peer gets through reconcileCore
	_, s.claim = m.directory.OwnAnnouncements()
	frames, wake := make(chan frame), make(chan struct{}, 1)
	defer m.sessions.add(id, wake)()
	var reader sync.WaitGroup
	reader.Go(func() { cancel(readFrames(ctx, bufio.NewReaderSize(stream, 64), frames)) })
	cancel(s.run(ctx, frames, wake))
	reader.Wait()
	if m.log.Debug("session ended", "peer", s.peer, "err", context.Cause(ctx)); errors.Is(context.Cause(ctx), errIdle) {
		m.host.Disconnect(s.peer)
	}
}

func (s *session) run(ctx context.Context, frames <-chan frame, wake <-chan struct{}) error {
	timer := time.NewTimer(idleHeartbeatInterval)
	defer timer.Stop()
	for {
		changed := s.m.directory.CoreChanged()
		next, err := s.step(time.Now())
		if err != nil {
			return err
		}
		timer.Reset(next)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case f := <-frames:
			if err := s.handleFrame(f, time.Now()); err != nil {
				return err
			}
		case <-changed:
		case <-wake:
		case <-timer.C:
		}
	}
}

// step sends any pings and announcements that are due, and returns the time until it should be called again.
func (s *session) step(now time.Time) (time.Duration, error) {
	news := s.ownAnnouncements()
	s.adjustInterval(now)
	if !s.pingedAt.IsZero() {
		return idleHeartbeatInterval, s.write(news...) // the response triggers the next step
	}
	wait := s.quietSince.Add(s.interval + s.pingDelay()).Sub(now)
	if !s.earlyPing.IsZero() {
		wait = min(wait, s.earlyPing.Sub(now))
	}
	if wait > 0 {
		return wait, s.write(news...)
	}
	s.quietSince, s.earlyPing, s.pingedAt, s.pingedLast = now, time.Time{}, now, true
	return idleHeartbeatInterval, s.write(append(news, s.heartbeat(pingFrame, now))...)
}

// ownAnnouncements returns frames with this node's record and leadership, if they have changed since the last call.
func (s *session) ownAnnouncements() (news []frame) {
	record, claim := s.m.directory.OwnAnnouncements()
	if record != nil && record != s.record {
		news = append(news, frame{kind: ownRecordFrame, announcement: record.Raw})
	}
	if claim != nil && claim != s.claim {
		news = append(news, frame{kind: announcementFrame, announcement: claim.Raw})
	}
	s.record, s.claim = record, claim
	return news
}

// adjustInterval updates the heartbeat interval when the roles of the two nodes or their use of the connection change.
func (s *session) adjustInterval(now time.Time) {
	d := s.m.directory
	interval, leader := s.m.heartbeatInterval(s.id, s.peer), d.Leader()
	// Ping early after a leader change. The ping's digest tells a peer that is not connected to the new leader about
	// the change.
	newLeader := leader != s.leader && (d.IsVoter(s.m.id.Peer) || d.Size() <= directory.SmallCluster)
	if s.interval != 0 && (2*interval < s.interval || newLeader) {
		// Ping soon, after a random delay so that not all peers are pinged at the same moment.
		delay := rand.N(min(interval, time.Duration(d.Size())*time.Millisecond) + 1)
		s.quietSince, s.earlyPing, s.due = now, now.Add(delay+s.pingDelay()), time.Time{}
	}
	if s.leader = leader; interval != s.interval {
		s.interval, s.due = interval, time.Time{}
		d.ExpectHeartbeat(s.peer, s.timeout(now), now)
	}
}

// pingDelay returns the extra time that this side waits before it pings, which decides which side pings first. Between
// the leader and a worker, the leader always pings, which saves the worker a timer wake-up. Other pairs of nodes take
// turns, so that both measure the round-trip time.
func (s *session) pingDelay() time.Duration {
	d, self := s.m.directory, s.m.id.Peer
	switch {
	case s.leader == self && !d.IsVoter(s.peer):
		return 0
	case s.leader == s.peer && !d.IsVoter(self), s.pingedLast:
		return deferPing
	}
	return 0
}

// timeout returns how long the peer counts as alive after a heartbeat.
func (s *session) timeout(now time.Time) time.Duration {
	return s.late.ExtendTimeout(s.m.heartbeatTTL(s.interval), now)
}

func (s *session) heartbeat(kind frameKind, now time.Time) frame {
	f := frame{kind: kind, leads: s.m.leads(), needed: s.m.needs(s.id, s.peer), digest: s.m.directory.CoreDigest()}
	f.busy = f.leads && (s.m.surge.active(now) || s.m.overloaded())
	f.vouches = !f.leads && s.peer == s.m.directory.Leader() && s.m.vouching.Swap(false)
	if f.needed {
		s.neededAt = now
	}
	return f
}

func (s *session) handleFrame(f frame, now time.Time) error {
	if !s.m.host.IsMember(s.id) {
		return identity.ErrNotMember
	}
	if f.kind == pingFrame || f.kind == pongFrame {
		return s.handleHeartbeat(f, now)
	}
	err := s.m.handleAnnouncement(s.peer, f.announcement, viaSession, now)
	if f.kind == ownRecordFrame && errors.Is(err, errTooManyRecords) {
		return err // the next session begins with the current record
	}
	if f.kind == ownRecordFrame && errors.Is(err, directory.ErrStale) && !s.m.directory.HasAnnouncement(f.announcement) {
		// The peer's record is older than the stored copy, so its clock may have been set back. Send the stored record
		// to the peer, so that it can resume from the higher sequence number.
		if newer := s.m.directory.RecordOf(s.peer); newer != nil {
			return s.write(frame{kind: announcementFrame, announcement: newer.Raw})
		}
	}
	s.m.logRejected(s.peer, err, now)
	return nil
}

func (s *session) handleHeartbeat(f frame, now time.Time) error {
	d := s.m.directory
	if !s.due.IsZero() && now.Sub(s.due) > ordinaryLateness {
		s.late.Observe(s.due, now)
	}
	s.due = now.Add(s.interval)
	d.RecordHeartbeat(s.peer, s.timeout(now), now)
	if f.leads {
		d.ConfirmLeader(s.peer, now)
		if s.peer == d.Leader() && s.m.inCrowd() && (f.busy || s.m.overloaded()) {
			s.m.surge.noteBusy(now.Add(s.m.heartbeatTTL(s.interval)))
		}
	}
	if f.vouches {
		s.m.handleVouch(s.peer)
	}
	if f.needed {
		s.neededAt = now
	}
	if f.kind == pingFrame {
		// If both sides pinged at the same time, the side with the smaller ID sends the next ping.
		s.quietSince, s.pingedLast = now, !s.pingedAt.IsZero() && s.m.self > s.id
		s.earlyPing = time.Time{} // no early ping is needed, because the response carries the current digest
		if err := s.write(s.heartbeat(pongFrame, now)); err != nil {
			return err
		}
	} else if !s.pingedAt.IsZero() {
		d.RecordRoundTrip(s.peer, now.Sub(s.pingedAt))
		if s.pingedAt.Sub(s.neededAt) > idleTimeout && !s.m.needs(s.id, s.peer) {
			return errIdle
		}
		s.pingedAt = time.Time{}
	}
	return s.reconcileCore(f.digest, now)
}

// reconcileCore sends the leadership announcement and the voters' records to the peer if the peer's digest of them
// differs. If the digests still differ afterwards, the peer has rejected an announcement, and they are resent with
// backoff.
func (s *session) reconcileCore(theirs uint32, now time.Time) error {
	digests := [2]uint32{s.m.directory.CoreDigest(), theirs}
	if digests != s.digests {
		s.digests, s.coreAt = digests, now
		s.coreWait.Reset()
	}
	if digests[0] == theirs || now.Before(s.coreAt) {
		return nil
	}
	s.coreAt = now.Add(s.coreWait.Next())
	var core []frame
	for _, raw := range s.m.directory.CoreAnnouncements() {
		core = append(core, frame{kind: announcementFrame, announcement: raw})
	}
	return s.write(core...)
}

func (s *session) write(frames ...frame) error {
	if len(frames) == 0 {
		return nil
	}
	var b []byte
	for _, f := range frames {
		b = f.appendTo(b)
	}
	if err := s.stream.SetWriteDeadline(time.Now().Add(sessionWriteTimeout)); err != nil {
		return err
	}
	_, err := s.stream.Write(b)
	return err
}
