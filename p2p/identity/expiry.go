package identity

import "time"

// Expiry protects a node that has missed the removal of a member: sooner or later that member's certificate expires,
// because the leader does not renew it. Expiry must not lock out members that were merely offline.

// RenewalDue returns when a certificate should be renewed, which is after a third of its lifetime.
func (c *Certificate) RenewalDue() time.Time {
	issued, _ := c.Issued()
	return issued.Add(c.NotAfter.Sub(issued) / 3)
}

// AcceptExpiredIf sets the function that reports whether this node knows all removed members, and therefore does not
// depend on expiry. It must be called before the identity is shared.
func (id *Identity) AcceptExpiredIf(knowsRemovals func() bool) { id.knowsRemovals = knowsRemovals }

// CheckPeer is like Certificate.Check, but accepts an expired certificate in two cases. The caller must still reject
// removed members.
//
// The first case is that this node knows all removed members. The second is that this node's own renewal is overdue, so
// it has been cut off or its clock is ahead. It then accepts the certificates that were valid when its renewal was due,
// because the nodes that were cut off with it could not renew theirs either.
func (id *Identity) CheckPeer(c *Certificate, peer PeerID, now time.Time) error {
	if due := id.Certificate().RenewalDue(); due.Before(now) {
		now = due
	}
	if now.After(c.NotAfter) && id.knowsRemovals != nil && id.knowsRemovals() {
		now = c.NotAfter
	}
	return c.Check(peer, now)
}
