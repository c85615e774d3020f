package registry

import (
	"cmp"
	"fmt"
	"maps"

	"google.golang.org/protobuf/proto"
)

func (s *State) assignMember(o *AssignMember) error {
	m := s.members.get(o.GetPeerId())
	if m == nil {
		return fmt.Errorf("assign member %q: %w", o.GetPeerId(), ErrUnknown)
	}
	a := o.Assignment
	if m.IsTemporary() { // only the join token decides that
		a = proto.CloneOf(cmp.Or(a, &Assignment{}))
		a.RemoveAfter = m.Assignment.RemoveAfter
	}
	s.PutMember(withAssignment(m, a))
	return nil
}

func withAssignment(m *AdmitMember, a *Assignment) *AdmitMember {
	if m.Assignment != a {
		m = proto.CloneOf(m)
		m.Assignment = a
	}
	return m
}

// PutMember stores a member's record without any checks. It updates a copy of the state that does not see all
// operations.
func (s *State) PutMember(m *AdmitMember) {
	s.members.put(m.GetPeerId(), m)
	s.TrustLabels(m.GetAssignment())
}

// TrustLabels records the keys of an assignment's labels as trusted, and reports whether any of them is new.
func (s *State) TrustLabels(a *Assignment) bool {
	before := len(s.trustedLabels)
	for key := range a.GetLabels() {
		s.trustedLabels[key] = true
	}
	return len(s.trustedLabels) > before
}

// IsTrustedLabel reports whether a member or a join token has ever had a label with the key. A key stays trusted,
// because definitions may still select it after its last node has gone.
func (s *State) IsTrustedLabel(key string) bool { return s.trustedLabels[key] }

// UsesPools reports whether a member or a join token has a pool other than the default.
func (s *State) UsesPools() bool {
	for m := range s.members.all {
		if m.GetAssignment().GetPool() != "" {
			return true
		}
	}
	for _, t := range s.tokens {
		if t.GetAssignment().GetPool() != "" {
			return true
		}
	}
	return false
}

// ReconcileAssignments keeps a restore from returning nodes to their earlier pools. It copies the assignments from a
// later state of the same registry.
func (s *State) ReconcileAssignments(later *State) {
	maps.Copy(s.trustedLabels, later.trustedLabels)
	for peer, m := range later.members.byKey {
		if m.Assignment != nil && !s.MemberRemoved(peer) {
			s.members.put(peer, m)
			s.newest = max(s.newest, (&Op{Op: &Op_AssignMember{}}).Kind())
		}
	}
}

// IsTemporary reports whether a member is removed automatically after it disappears. x may be nil.
func (x *AdmitMember) IsTemporary() bool { return x.GetAssignment().GetRemoveAfter() > 0 }

// TemporaryMembers returns the temporary members, in no particular order.
func (s *State) TemporaryMembers() (members []*AdmitMember) {
	for _, m := range s.members.byKey {
		if m.IsTemporary() {
			members = append(members, m)
		}
	}
	return members
}
