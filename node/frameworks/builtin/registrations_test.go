package builtin

import (
	"testing"

	"muster/offers/protocol"
	"muster/offers/registry"
)

func TestHistoriesOfRemovedMemberAreDeleted(t *testing.T) {
	var r registrations
	r.reset(false)
	r.add("kept", &protocol.Register{})
	r.add("removed", &protocol.Register{})
	r.observeCommit(&registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new("removed")}}})
	if _, kept := r.histories["kept"]; !kept || len(r.histories) != 1 {
		t.Errorf("got %v, want only the remaining member", r.histories)
	}
}
