package p2p

import (
	"encoding/json"
	"errors"
	"time"

	"muster/p2p/directory"
	"muster/p2p/identity"
)

// The authority is changed in steps that the leader announces (identity/rotation.go): each
// node takes them in, and tells in its record how far it has come.

// believe takes in what the authorities have signed of their change.
func (m *Mesh) believe(introduced, retired []byte) (news bool) {
	news, err := m.id.Believe(introduced, retired)
	switch {
	case errors.Is(err, identity.ErrRetired):
		poke(m.renewing)
	case errors.Is(err, identity.ErrRival) && m.rumours.Allow(m.id.Peer, time.Now()):
		m.log.Error("two authorities claim to be the cluster's next: one was not made by its leader", "err", err)
	case errors.Is(err, identity.ErrNotStored): // it is heard again: what is announced is repeated
		m.log.Error("the authority's change is not followed yet", "err", err)
	}
	if err != nil {
		m.log.Debug("not believed of the authority", "err", err)
	}
	if news {
		oldest, newest := m.id.Authorities()
		m.log.Info("the cluster's authority changes", "newest", newest, "oldest", oldest)
	}
	return news
}

// followAuthority tells the others at once what this node believes, and asks for a new
// certificate if the leader makes them with a newer authority.
func (m *Mesh) followAuthority(l *directory.Leadership) {
	if m.believe(l.Handover, l.Retirement) {
		m.tellRecord()
	}
	m.issuing.Store(l.Issuing)
	if m.outdated() {
		poke(m.renewing)
	}
}

// outdated says whether this node's certificate is of an earlier authority than those that
// are made now.
func (m *Mesh) outdated() bool {
	_, signer := m.id.Certificate().Issued()
	_, newest := m.id.Authorities()
	issuing := m.issuing.Load()
	return signer < issuing && issuing <= newest
}

func (m *Mesh) tellRecord() {
	if err := m.announceRecord(); err != nil {
		m.log.Warn("record not announced", "err", err)
	}
	poke(m.announceNow)
}

// introducedBy learns of an authority from a leadership that it has signed itself.
func (m *Mesh) introducedBy(raw []byte) bool {
	var a struct {
		Leadership *struct {
			Handover []byte `json:"handover"`
		} `json:"leadership"`
	}
	if body, err := identity.Unsealed(raw); err != nil || json.Unmarshal(body, &a) != nil || a.Leadership == nil {
		return false
	}
	return m.believe(a.Leadership.Handover, nil)
}
