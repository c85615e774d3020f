package p2p

import (
	"errors"
	"fmt"
	"time"

	"muster/isolate/lib/backoff"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// source is the way in which an announcement has arrived.
type source int

const (
	viaSession source = iota
	viaFeed
	viaExchange
)

// logRejected logs why an announcement from a peer was rejected, unless err is nil or the announcement was only stale.
func (m *Mesh) logRejected(from identity.PeerID, err error, now time.Time) {
	if err != nil && !errors.Is(err, directory.ErrStale) && !errors.Is(err, host.ErrRemoved) && m.invalidLog.Allow(from, now) {
		m.log.Warn("announcement refused", "from", from, "err", err)
	}
}

// handleAnnouncement verifies an announcement and adds it to the directory.
func (m *Mesh) handleAnnouncement(from identity.PeerID, raw []byte, via source, now time.Time) error {
	if m.directory.HasAnnouncement(raw) {
		return directory.ErrStale // skip two signature checks for exact duplicates, which are common in an exchange
	}
	a, err := directory.VerifyAnnouncement(m.id, raw, now)
	if errors.Is(err, identity.ErrNotMember) || errors.Is(err, identity.ErrUnknownSigner) {
		if m.learnCAFrom(raw) {
			m.republishRecord()
			a, err = directory.VerifyAnnouncement(m.id, raw, now)
		}
	}
	if err != nil {
		return err
	}
	if m.host.IsRemoved(a.Peer) {
		return fmt.Errorf("announcement of %s: it %w", a.Peer, host.ErrRemoved)
	}
	if a.Leadership != nil && m.cfg.MayLead != nil && !m.cfg.MayLead(a.Signer.Role) {
		return fmt.Errorf("leadership of %s: %w: its role is %s", a.Peer, identity.ErrNoLeaderProof, a.Signer.Role)
	}
	// An old announcement would make a node that has just restarted accept removed members again.
	if m.directory.PredatesSaved(a) && m.isConfined(from) {
		return fmt.Errorf("leadership of %s: %w", a.Peer.Short(), directory.ErrStale)
	}
	if a.Peer == m.id.Peer {
		return m.handleOwnAnnouncement(a)
	}
	apply := m.directory.Apply
	switch {
	case via == viaFeed:
		apply = m.directory.ApplyFromLeader
	case via == viaExchange && m.directory.Outdated(a, now):
		return fmt.Errorf("record of %s: %w", a.Peer.Short(), directory.ErrStale)
	case !m.allowRecord(a, now):
		return fmt.Errorf("record of %s: %w: %w", a.Peer.Short(), directory.ErrStale, errTooManyRecords)
	}
	news, err := apply(a, now)
	if m.host.IsRemoved(a.Peer) { // the member was evicted since the check above
		m.directory.DeleteRecords([]identity.PeerID{a.Peer})
		return fmt.Errorf("announcement of %s: it %w", a.Peer, host.ErrRemoved)
	}
	if err == nil {
		m.host.UpdateCertificate(a.Signer)
		if a.Leadership != nil {
			m.followRotation(a.Leadership)
		}
	}
	if news {
		m.onAnnouncementChanged(a)
	}
	return err
}

// onAnnouncementChanged reacts to an announcement that changed the directory.
func (m *Mesh) onAnnouncementChanged(a *directory.Announcement) {
	if a.Leadership != nil {
		backoff.Wake(m.outdatedList)
	} else if p, err := a.Peer.Decode(); err == nil {
		m.host.AddAddresses(p, a.Addresses)
	}
	if m.directory.IsVoter(a.Peer) {
		m.host.Prioritize(m.directory.LastVoters())
	}
}

// handleOwnAnnouncement handles an announcement from this node that a peer has sent back. If its sequence number is
// higher than the current one, this node's clock was set back. The node then resumes numbering from the higher value,
// so that peers do not reject its announcements as stale.
func (m *Mesh) handleOwnAnnouncement(a *directory.Announcement) error {
	m.mu.Lock()
	ahead := a.Sequence > m.sequence
	if ahead {
		m.sequence = a.Sequence
	}
	m.mu.Unlock()
	if ahead {
		m.republishRecord()
	}
	return fmt.Errorf("this node's own: %w", directory.ErrStale)
}

func (m *Mesh) isConfined(p identity.PeerID) bool {
	return m.directory.Confines(m.host.CertificateOf(p))
}
