package host

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
)

func TestPeerHasMemoryForTheWindowsOfAllItsStreams(t *testing.T) {
	manager, err := resourceManager()
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()

	err = manager.ViewPeer("peer", func(scope network.PeerScope) error {
		return scope.ReserveMemory(maxPeerStreams*streamWindow, network.ReservationPriorityAlways)
	})
	if err != nil {
		t.Errorf("yamux would close the connection: %v", err)
	}
}
