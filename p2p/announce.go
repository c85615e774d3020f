package p2p

import (
	"context"
	"errors"
	"fmt"
	"time"

	"muster/p2p/directory"
)

// Publish sets the record that this node announces about itself. An empty name defaults to the configured name.
func (m *Mesh) Publish(r directory.Record) error {
	if r.Name == "" {
		r.Name = m.cfg.Name
	}
	if err := directory.CheckRecord(&r, nil); err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	m.mu.Lock()
	m.record = r
	m.mu.Unlock()
	if m.host.IsStarted() {
		if err := m.announceRecord(); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
	}
	return nil
}

// AnnounceLeadership announces this node as the leader. Call it again when the voters change; a call that changes
// nothing sends nothing. The mesh must be running.
func (m *Mesh) AnnounceLeadership(l directory.Leadership) error {
	if !m.host.IsStarted() {
		return errors.New("announce: the mesh is not running yet")
	}
	l = l.Clone()
	// Apply any CA rotation first, because the leader's proof of leadership may be signed by the new CA.
	if m.applyRotation(l.Handover, nil) {
		m.republishRecord()
	}
	if err := m.setRemoved(&l); err != nil {
		return fmt.Errorf("announce: %w", err)
	}
	if known, _ := m.directory.Leadership(); known.Equal(l) && m.leads() {
		return nil
	}
	m.mu.Lock()
	m.leading = &l
	m.mu.Unlock()
	if err := m.announceLeadership(); err != nil {
		return fmt.Errorf("announce: %w", err)
	}
	return nil
}

// Resign stops announcing this node as the leader. Other nodes keep the last announcement until they learn of a newer
// leader.
func (m *Mesh) Resign() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.leading = nil
}

// leads reports whether this node is the current leader: it has announced itself, has not resigned, and has not learned
// of a newer leader.
func (m *Mesh) leads() bool {
	leader := m.directory.Leader()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.leading != nil && leader == m.id.Peer
}

func (m *Mesh) nextSequence() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sequence = max(m.sequence+1, uint64(m.cfg.Clock().UnixNano()))
	return m.sequence
}

// announceRecord signs a new announcement of this node's record and adds it to the local directory.
func (m *Mesh) announceRecord() error {
	if m.unannounced {
		return nil
	}
	// Without this lock, concurrent calls could give an older record the higher sequence number.
	m.announcing.Lock()
	defer m.announcing.Unlock()
	m.mu.Lock()
	r := m.record
	m.mu.Unlock()
	_, newest := m.id.TrustedCARange()
	a := &directory.Announcement{Sequence: m.nextSequence(), Record: &r, Addresses: m.announcedAddresses(), Reach: m.reach.Reachability(), Trusts: newest}
	a.ReachDisputed = m.reach.Disputed()
	if err := a.Sign(m.id); err != nil {
		return err
	}
	_, err := m.directory.Apply(a, time.Now())
	return err
}

// announceLeadership creates a new leadership announcement if this node is the leader.
func (m *Mesh) announceLeadership() error {
	l, news, err := m.renewLeadership()
	if l == nil || err != nil {
		return err
	}
	m.followRotation(l.Leadership)
	if news {
		m.onAnnouncementChanged(l)
	}
	return nil
}

// renewLeadership signs a new leadership announcement and adds it to the local directory. If the directory already
// knows a newer leader, this node stops announcing itself.
func (m *Mesh) renewLeadership() (a *directory.Announcement, news bool, err error) {
	// Without this lock, concurrent calls could apply their sequence numbers out of order. The lower number would then
	// be rejected as stale, which would look like a lost leadership.
	m.announcing.Lock()
	defer m.announcing.Unlock()
	m.mu.Lock()
	leading := m.leading
	m.mu.Unlock()
	if leading == nil {
		return nil, false, nil
	}
	l := *leading
	a = &directory.Announcement{Sequence: m.nextSequence(), Leadership: &l}
	if err := a.Sign(m.id); err != nil {
		return nil, false, err
	}
	news, err = m.directory.Apply(a, time.Now())
	if errors.Is(err, directory.ErrStale) {
		m.mu.Lock()
		// Stop announcing, unless AnnounceLeadership has set a new leadership in the meantime.
		if m.leading == leading {
			m.leading = nil
		}
		m.mu.Unlock()
	}
	return a, news, err
}

// watchReachability announces this node's record again whenever its reachability changes.
func (m *Mesh) watchReachability(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.reach.Changed():
			m.republishRecord()
		}
	}
}
