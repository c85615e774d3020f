package registry

import "testing"

func TestAssignmentSurvivesRejoinAndRestore(t *testing.T) {
	s := NewState()
	apply := func(op isOp_Op) {
		t.Helper()
		if err := s.Apply(&Op{Op: op}); err != nil {
			t.Fatal(err)
		}
	}
	join := func(secret string, a *Assignment) {
		id := TokenID([]byte(secret))
		apply(&Op_AddAssignedToken{&AddToken{Token: &Token{
			Id: &id, SecretHash: []byte(secret), Role: new(RoleWorker), Uses: new(uint32(1)), Assignment: a,
		}}})
		apply(&Op_AdmitMember{&AdmitMember{PeerId: new("p"), TokenId: &id}})
	}
	join("first", &Assignment{Pool: new("shops"), Labels: map[string]string{"pci": "yes"}})
	join("second", nil)
	if got := s.Member("p").GetAssignment().GetPool(); got != "shops" {
		t.Errorf("pool after joining again with another token: got %q, want shops", got)
	}
	saved := s.Clone()
	apply(&Op_AssignMember{&AssignMember{PeerId: new("p"), Assignment: &Assignment{Pool: new("lab")}}})
	saved.ReconcileAssignments(s)
	encoded, err := saved.Encode()
	if err == nil {
		saved, err = Decode(encoded)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := saved.Member("p").GetAssignment().GetPool(); got != "lab" || !saved.IsTrustedLabel("pci") {
		t.Errorf("after a restore: got pool %q and trusted keys %v, want lab and pci", got, saved.trustedLabels)
	}
}
