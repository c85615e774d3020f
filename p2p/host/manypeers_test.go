package host_test

import (
	"fmt"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/directory"
	"muster/p2p/host"
)

type closedConn struct {
	network.Conn
	peer    peer.ID
	address ma.Multiaddr
}

func (c closedConn) RemotePeer() peer.ID           { return c.peer }
func (c closedConn) RemoteMultiaddr() ma.Multiaddr { return c.address }

// A voter connects to the leader before it connects to the workers.
func TestExitOfTheFirstPeerIsDetectedInTheLargestCluster(t *testing.T) {
	voter, leader := listening(t), listening(t)
	id, addresses := leader.Libp2p().ID(), leader.Libp2p().Addrs()
	voter.AddAddresses(id, host.Dialable(addresses))
	voter.RecordClosedConnection(closedConn{peer: id, address: addresses[0]})
	for i := range directory.MaxNodes {
		voter.RecordClosedConnection(closedConn{peer: peer.ID(fmt.Sprint(i)), address: addresses[0]})
	}
	if voter.PeerExited(t.Context(), leader.identity.Peer) {
		t.Error("the running leader counts as exited")
	}
	if err := leader.Libp2p().Network().Close(); err != nil {
		t.Fatal(err)
	}
	if !voter.PeerExited(t.Context(), leader.identity.Peer) {
		t.Error("the leader's exit is not detected")
	}
	if !voter.ByTCP(id) {
		t.Error("the leader would be dialed over QUIC")
	}
}
