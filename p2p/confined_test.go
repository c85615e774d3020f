package p2p

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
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

func TestFailedDialBackOfOneConfinedMemberIsDisputed(t *testing.T) {
	m, f := foundedWith(t, io.Discard, confineWorkers)
	if err := m.Publish(directory.Record{Name: "one"}); err != nil {
		t.Fatal(err)
	}
	for _, disputed := range []bool{true, false} {
		dialWorkerThatCannotDialBack(t, m, f)
		hosttest.Eventually(t, "the node to announce the result", func() bool {
			n, _ := m.directory.Node(m.id.Peer)
			return n.Reach == directory.ReachRelayed && n.ReachDisputed == disputed
		})
	}
}

// dialWorkerThatCannotDialBack lets m open the connection, because m requests no dial-back on an incoming one.
func dialWorkerThatCannotDialBack(t *testing.T, m *Mesh, f *identity.InitResult) {
	v, node := connectWorker(t, m, f), m.host.Libp2p()
	v.SetStreamHandler(host.HelloProtocol, func(s network.Stream) {
		defer s.Close()
		hello := host.Hello{Cluster: f.ClusterID, Certificate: v.Certificate}
		_ = host.WriteFrame(s, host.MaxHello, hello) // Connect reports a failure
		_, _ = io.Copy(io.Discard, s)
	})
	v.SetStreamHandler(m.host.Protocol("reach/1"), func(s network.Stream) {
		defer s.Close()
		_, _ = s.Write([]byte{host.Accepted, 'n'}) // the node repeats a request that fails
	})
	v.Disconnect()
	hosttest.Eventually(t, "the connection to close", func() bool { return m.host.HandshakeOn(v.ID()) == "" })
	if err := v.Network().Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0")); err != nil {
		t.Fatal(err)
	}
	node.Peerstore().AddAddrs(v.ID(), v.Network().ListenAddresses(), time.Hour)
	hosttest.Eventually(t, "the node to connect", func() bool { return m.host.Connect(t.Context(), v.ID()) == nil })
	m.directory.RecordHeartbeat(v.Peer, time.Hour, time.Now())
}

func TestConfinedMemberCannotFloodTheDirectory(t *testing.T) {
	m, f := foundedWith(t, io.Discard, confineWorkers)
	worker, now := connectWorker(t, m, f), time.Now()
	announce := func(i int) error {
		a := directory.Announcement{Sequence: uint64(now.UnixNano()) + uint64(i), Record: &directory.Record{Name: "intruder"}}
		return m.handleAnnouncement(worker.Peer, worker.seal(m, a), viaSession, now)
	}
	for i := range recordBurst + 1 {
		if err := announce(i + 1); err != nil {
			t.Fatalf("record %d: %v", i, err)
		}
		_ = announce(0) // replays are not counted
	}
	if err := announce(1000); !errors.Is(err, errTooManyRecords) {
		t.Errorf("got %v beyond the limit", err)
	}
	if now = now.Add(recordInterval); announce(1000) != nil {
		t.Error("the limit does not recover")
	}
}
