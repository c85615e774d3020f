package p2p

import (
	"encoding/json"
	"errors"
	"time"

	"muster/p2p/directory"
	"muster/p2p/identity"
)

// The leader announces a CA rotation in steps (see identity/rotation.go). Each node applies the steps and reports its
// progress in its record.

// applyRotation applies a signed CA handover and retirement, and reports whether the set of trusted CAs changed.
func (m *Mesh) applyRotation(introduced, retired []byte) (news bool) {
	news, err := m.id.Believe(introduced, retired)
	switch {
	case errors.Is(err, identity.ErrRetired):
		poke(m.renewing)
	case errors.Is(err, identity.ErrRival) && m.invalidLog.Allow(m.id.Peer, time.Now()):
		m.log.Error("conflicting CA rotations: one of the two new CAs was not created by the cluster's leader", "err", err)
	case errors.Is(err, identity.ErrNotStored): // retried when the announcement is repeated
		m.log.Error("failed to apply the CA rotation, will retry", "err", err)
	}
	if err != nil {
		m.log.Debug("ignoring an invalid CA update", "err", err)
	}
	if news {
		oldest, newest := m.id.Authorities()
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
		poke(m.renewing)
	}
}

// certificateOutdated reports whether this node's certificate was signed by an older CA than the one that now issues
// certificates.
func (m *Mesh) certificateOutdated() bool {
	_, signer := m.id.Certificate().Issued()
	_, newest := m.id.Authorities()
	issuing := m.issuing.Load()
	return signer < issuing && issuing <= newest
}

func (m *Mesh) republishRecord() {
	if err := m.announceRecord(); err != nil {
		m.log.Warn("failed to announce node record", "err", err)
	}
	poke(m.announceNow)
}

// learnCAFrom applies the CA handover in a leadership announcement that could not be verified, because the announcement
// may depend on the CA that it introduces. It reports whether a new CA is now trusted.
func (m *Mesh) learnCAFrom(raw []byte) bool {
	var a struct {
		Leadership *struct {
			Handover []byte `json:"handover"`
		} `json:"leadership"`
	}
	if body, err := identity.Unsealed(raw); err != nil || json.Unmarshal(body, &a) != nil || a.Leadership == nil {
		return false
	}
	return m.applyRotation(a.Leadership.Handover, nil)
}
