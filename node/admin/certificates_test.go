package admin

import (
	"slices"
	"testing"

	"muster/node/peers"
	"muster/p2p/directory"
)

func TestWorkerCannotGetCertificateForOtherMember(t *testing.T) {
	members := []directory.Node{
		{Peer: "a", Addresses: []string{"/ip4/10.0.0.1/tcp/5055"}, Record: directory.Record{Name: "leader", Labels: map[string]string{peers.HostLabel: "leader.example"}}},
		{Peer: "b", Addresses: []string{"/ip4/10.0.0.2/tcp/5055"}, Record: directory.Record{Name: "worker"}},
	}
	got := withoutOthersNames(members, "b", []string{"worker", "Leader", "leader.example", "leader.mesos", "localhost", "127.0.0.1", "10.0.0.1", "10.0.0.2"})
	if want := []string{"worker", "localhost", "127.0.0.1", "10.0.0.2"}; !slices.Equal(got, want) {
		t.Errorf("certified as %q, want %q", got, want)
	}
}
