package p2p

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/host/hosttest"
	"muster/p2p/identity"
)

func confineWorkers(m *Mesh) { m.directory.Confine(func(role string) bool { return role == "worker" }) }

func connectWorker(t *testing.T, m *Mesh, f *identity.InitResult) visitor {
	v := visitor{hosttest.Connect(t, m.host), t}
	v.Role = "worker"
	v.Authenticate(f)
	m.directory.RecordHeartbeat(v.Peer, time.Hour, time.Now())
	return v
}

// An old leadership has an old list of removed members.
func TestConfinedMemberCannotReplayLeadershipAfterRestart(t *testing.T) {
	sequence := uint64(time.Now().UnixNano())
	m, f := foundedWith(t, io.Discard, confineWorkers, func(m *Mesh) {
		before, dir := directory.New(m.id.Peer, time.Second), t.TempDir()
		l := &directory.Leadership{Term: 7, Leader: m.id.Peer, Voters: []identity.PeerID{m.id.Peer}}
		_, err := before.Apply(&directory.Announcement{Peer: l.Leader, Sequence: sequence, Leadership: l}, time.Now())
		if err = errors.Join(err, before.Save(dir)); err == nil {
			_, err = m.directory.Restore(dir)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	leader, worker := intruder(t, m, f), connectWorker(t, m, f)
	for _, c := range []struct {
		term, sequence uint64
		want           error
	}{{6, sequence + 1, directory.ErrStale}, {7, sequence - 1, directory.ErrStale}, {7, sequence, nil}} {
		a := directory.Announcement{Sequence: c.sequence, Leadership: warranted(t, f, c.term, leader.Peer)}
		if err := m.handleAnnouncement(worker.Peer, leader.seal(m, a), viaSession, time.Now()); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestConfinedMemberCannotTurnOnLegacyGossip(t *testing.T) {
	m, f := foundedWith(t, io.Discard, confineWorkers)
	if m.handlePulse(connectWorker(t, m, f).ID(), time.Second, [pulseSize]byte{}); m.legacyPeers() {
		t.Error("a confined member counts as a legacy node")
	}
	if m.handlePulse(intruder(t, m, f).ID(), time.Second, [pulseSize]byte{}); !m.legacyPeers() {
		t.Error("a member that may vote does not count as a legacy node")
	}
}

func TestFailedDialBackOfOneConfinedMemberIsDisputed(t *testing.T) {
	m, f := foundedWith(t, io.Discard, confineWorkers)
	if err := m.Publish(directory.Record{Name: "one"}); err != nil {
		t.Fatal(err)
	}
	for _, disputed := range []bool{true, false} {
		v := hosttest.Connect(t, m.host)
		// The node requests a dial-back only on a connection that it has opened.
		v.Disconnect()
		node := m.host.Libp2p()
		hosttest.Eventually(t, "the connection to close", func() bool { return len(node.Network().ConnsToPeer(v.ID())) == 0 })
		err := v.Network().Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0"))
		if err == nil {
			err = node.Connect(t.Context(), peer.AddrInfo{ID: v.ID(), Addrs: v.Network().ListenAddresses()})
		}
		if err != nil {
			t.Fatal(err)
		}
		v.SetStreamHandler(m.host.Protocol("reach/1"), func(s network.Stream) {
			defer s.Close()
			_, _ = s.Write([]byte{host.Accepted, 'n'}) // the node repeats a request that fails
		})
		v.Role = "worker"
		v.Authenticate(f)
		m.directory.RecordHeartbeat(v.Peer, time.Hour, time.Now())
		hosttest.Eventually(t, "the node to announce the result", func() bool {
			n, _ := m.directory.Node(m.id.Peer)
			return n.Reach == directory.ReachRelayed && n.ReachDisputed == disputed
		})
	}
}
