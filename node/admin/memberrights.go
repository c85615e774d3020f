package admin

import (
	"fmt"

	"muster/node/peers"
	"muster/offers/registry"
)

// Registered returns a member's entry in the replicated state, or nil if peer is not a member.
func (l *Leader) Registered(peer string) (m *registry.AdmitMember) {
	l.terms.Read(func(s *registry.State) { m = s.Member(peer) })
	return m
}

// IsMember returns an error unless peer is currently a member. A certificate is not sufficient proof, because the peer
// may have been removed since it was issued.
func (l *Leader) IsMember(peer string) error {
	if l.Registered(peer) == nil {
		return peers.ErrNotMember
	}
	return nil
}

// RunsTasks returns an error unless the peer's agent is allowed to register.
func (l *Leader) RunsTasks(peer string) error {
	m := l.Registered(peer)
	if m == nil {
		return peers.ErrNotMember
	}
	if !registry.RunsTasks(m.GetRole()) {
		return fmt.Errorf("it is not allowed to run tasks: its node role is %s", m.GetRole())
	}
	return nil
}
