package directory

import "muster/p2p/identity"

// roleIndex holds the members that have a record, by the RoleLabel that they have announced.
type roleIndex map[string]map[identity.PeerID]struct{}

// replace updates the index for a member's new record. Either record may be nil.
func (x roleIndex) replace(p identity.PeerID, old, next *Announcement) {
	if old != nil {
		role := old.Record.Labels[RoleLabel]
		delete(x[role], p)
		if len(x[role]) == 0 {
			delete(x, role)
		}
	}
	if next != nil {
		role := next.Record.Labels[RoleLabel]
		if x[role] == nil {
			x[role] = map[identity.PeerID]struct{}{}
		}
		x[role][p] = struct{}{}
	}
}
