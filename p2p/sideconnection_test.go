package p2p_test

import (
	"io"
	"net"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/host"
	"muster/p2p/host/hosttest"
	"muster/p2p/p2ptest"
)

// sideStream opens a stream on the side connection, sends a word and returns both ends.
func sideStream(t *testing.T, from, to *p2p.Mesh, l net.Listener) (near, far net.Conn) {
	t.Helper()
	hosttest.Eventually(t, "a side connection", func() bool {
		var err error
		near, err = from.DialSide(t.Context(), to.ID(), "side")
		return err == nil
	})
	if _, err := near.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 5)
	if _, err := io.ReadFull(far, got); err != nil || string(got) != "hello" {
		t.Fatalf("it reads %q, %v", got, err)
	}
	if who := far.(host.Stream).RemotePeer(); who != from.ID() || far.RemoteAddr().String() != string(who) {
		t.Errorf("the stream of %s is said to be of %s, at %s", from.ID(), who, far.RemoteAddr())
	}
	return near, far
}

func breaks(t *testing.T, what string, s net.Conn) {
	t.Helper()
	_ = s.SetReadDeadline(time.Now().Add(hosttest.Patience)) // fails where it has broken already
	_, err := s.Read(make([]byte, 1))
	if late, _ := err.(net.Error); err == nil || late != nil && late.Timeout() {
		t.Errorf("%s goes on: %v", what, err)
	}
}

func TestASideConnectionServesBothEndsWhileTheyAreConnected(t *testing.T) {
	c := p2ptest.New(t, 2, loud)
	a, b := c.Mesh(0), c.Mesh(1)
	atA, atB := a.Listener("side"), b.Listener("side")
	there, _ := sideStream(t, a, b, atB)
	back, _ := sideStream(t, b, a, atA)

	unknown, err := a.DialSide(t.Context(), b.ID(), "unknown")
	if err != nil {
		t.Fatal(err)
	}
	breaks(t, "a stream that nobody listens for", unknown)

	a.Disconnect(b.ID())
	breaks(t, "the stream of who ended the main connection", there)
	breaks(t, "the stream of its peer", back)

	c.Stop(1)
	b = c.Start(1)
	atB = b.Listener("side")
	c.Connected()
	sideStream(t, b, a, atA)
	sideStream(t, a, b, atB)
}
