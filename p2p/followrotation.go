package p2p

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"muster/isolate/lib/backoff"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// The leader announces a CA rotation in steps (see identity/rotation.go). Each node applies the steps and reports its
// progress in its record.

const rotationRetry = 4 * time.Second

// applyRotation applies the signed documents that introduce a new CA and retire the old CA. It reports whether the set
// of trusted CAs changed.
func (m *Mesh) applyRotation(introduced, retired []byte) (news bool) {
	news, err := m.id.ApplyRotation(introduced, retired)
	switch {
	case errors.Is(err, identity.ErrRetired):
		backoff.Wake(m.renewing)
	case errors.Is(err, identity.ErrConflictingCA) && m.invalidLog.Allow(m.id.Peer, time.Now()):
		m.log.Error("conflicting CA rotations: one of the two new CAs was not created by the cluster's leader", "err", err)
	case errors.Is(err, identity.ErrNotStored):
		m.log.Error("failed to store the CA rotation, will retry", "err", err)
		backoff.Wake(m.unstoredRotation)
	}
	if err != nil {
		m.log.Debug("CA rotation rejected", "err", err)
	}
	if news {
		oldest, newest := m.id.TrustedCARange()
		m.log.Info("cluster CA rotation updated", "newest", newest, "oldest", oldest)
	}
	return news
}

// followRotation applies the CA rotation state in a leadership announcement. It announces any change of trust
// immediately, and requests a new certificate if the leader now issues them from a newer CA.
func (m *Mesh) followRotation(l *directory.Leadership) {
	if m.applyRotation(l.Handover, l.Retirement) {
		m.republishRecord()
	}
	m.issuing.Store(l.Issuing)
	if m.certificateOutdated() {
		backoff.Wake(m.renewing)
	}
}

// retryRotationLoop retries applying the leader's CA rotation state if saving it to disk has failed.
func (m *Mesh) retryRotationLoop(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.unstoredRotation:
		}
		if !backoff.Sleep(ctx, rotationRetry) {
			return nil
		}
		if l, known := m.directory.Leadership(); known {
			m.followRotation(&l)
		}
	}
}

// certificateOutdated reports whether this node's certificate was signed by an older CA than the one that now issues
// certificates.
func (m *Mesh) certificateOutdated() bool {
	_, signer := m.id.Certificate().Issued()
	_, newest := m.id.TrustedCARange()
	issuing := m.issuing.Load()
	return signer < issuing && issuing <= newest
}

// MissedRotation reports whether a peer last presented a certificate from the retired CA to this node.
func (m *Mesh) MissedRotation(p identity.PeerID) bool {
	id, err := p.Decode()
	return err == nil && errors.Is(m.host.RejectionOf(id), identity.ErrRetired)
}

func (m *Mesh) republishRecord() {
	if err := m.announceRecord(); err != nil {
		m.log.Warn("failed to announce node record", "err", err)
	}
	// Wake the peer sessions explicitly, so that they send the record with the new certificate. The directory wakes
	// them only when a record's content changes.
	m.sessions.wakeAll()
}

// learnCAFrom handles a leadership announcement that failed verification. The announcement may be signed by a new CA,
// so learnCAFrom applies the CA handover that it contains. It reports whether a new CA is now trusted.
func (m *Mesh) learnCAFrom(raw []byte) bool {
	var a struct {
		Leadership *struct {
			Handover []byte `json:"handover"`
		} `json:"leadership"`
	}
	if body, err := identity.UnverifiedPayload(raw); err != nil || json.Unmarshal(body, &a) != nil || a.Leadership == nil {
		return false
	}
	return m.applyRotation(a.Leadership.Handover, nil)
}
