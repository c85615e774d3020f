package host_test

import (
	"testing"

	"muster/p2p/identity"
)

func TestAddressesOfRemovedMemberAreDeleted(t *testing.T) {
	h, other := listening(t), listening(t).Libp2p()
	member := []identity.PeerID{identity.PeerOf(other.ID())}
	h.AddAddresses(other.ID(), []string{other.Addrs()[0].String()})
	h.Prioritize(member)
	h.SetRemoved(member)
	if addrs := h.Libp2p().Peerstore().Addrs(other.ID()); len(addrs) > 0 {
		t.Errorf("the removed member still has the addresses %v", addrs)
	}
	if h.Libp2p().ConnManager().IsProtected(other.ID(), "") {
		t.Error("the removed member still has priority")
	}
}
