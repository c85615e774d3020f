package p2p

import (
	"errors"
	"slices"

	"muster/p2p/host"
	"muster/p2p/identity"
)

// IsClone reports whether the cluster rejects this machine because another one has, or had, the same identity.
func (m *Mesh) IsClone() bool {
	known, _ := m.KnownClone()
	return known || m.rejectedByVoter()
}

// rejectedByVoter reports whether a voter has rejected this process as a clone. It must then not dial workers, which are
// not connected to the original node and may therefore not detect the clone.
func (m *Mesh) rejectedByVoter() bool {
	return slices.ContainsFunc(m.directory.LastVoters(), func(p identity.PeerID) bool {
		return errors.Is(m.RejectionBy(p), host.ErrDuplicateIdentity)
	})
}

// KnownClone reports whether this machine stays rejected until an admin accepts it. The channel is closed when that may
// have changed.
func (m *Mesh) KnownClone() (bool, <-chan struct{}) { return m.host.KnownClone() }

// Clones returns the machines that this node currently rejects as clones.
func (m *Mesh) Clones() []host.Clone { return m.host.Clones() }

// AcceptClone makes one of Clones the only machine of its member.
func (m *Mesh) AcceptClone(p identity.PeerID, id string) error { return m.host.AcceptClone(p, id) }
