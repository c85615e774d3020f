package p2p_test

import (
	"bufio"
	"fmt"
	"net"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/host"
	"muster/p2p/host/hosttest"
	"muster/p2p/p2ptest"
)

// listenSideways makes a mesh accept streams on side connections. It responds on each stream with the remote peer's ID
// and address.
func listenSideways(t *testing.T, m *p2p.Mesh) {
	l := m.Listener("side")
	t.Cleanup(func() { l.Close() })
	go func() {
		for s, err := l.Accept(); err == nil; s, err = l.Accept() {
			fmt.Fprintln(s, s.(host.Stream).RemotePeer(), s.RemoteAddr())
		}
	}()
}

// sideStream opens a stream on a side connection and waits for the peer's response. It retries on failure. After
// simultaneous dials, one of the two main connections closes, and this closes the side connection too.
func sideStream(t *testing.T, from, to *p2p.Mesh) (s net.Conn) {
	t.Helper()
	var printed string
	hosttest.Eventually(t, "a side connection", func() bool {
		var err error
		if s, err = from.DialSide(t.Context(), to.ID(), "side"); err == nil {
			_ = s.SetReadDeadline(time.Now().Add(hosttest.Timeout)) // fails only if the stream is already broken
			printed, err = bufio.NewReader(s).ReadString('\n')
		}
		return err == nil
	})
	if want := fmt.Sprintln(from.ID(), from.ID()); printed != want {
		t.Errorf("the stream's peer is %q, want %q", printed, want)
	}
	return s
}

func expectBroken(t *testing.T, what string, s net.Conn) {
	t.Helper()
	_ = s.SetReadDeadline(time.Now().Add(hosttest.Timeout)) // fails only if the stream is already broken
	_, err := s.Read(make([]byte, 1))
	if late, _ := err.(net.Error); err == nil || late != nil && late.Timeout() {
		t.Errorf("expected %s to be closed, but it is still open (error: %v)", what, err)
	}
}

func TestSideConnectionIsBidirectionalAndClosesWithMain(t *testing.T) {
	c := p2ptest.New(t, 2, withDebugLog)
	a, b := c.Mesh(0), c.Mesh(1)
	listenSideways(t, a)
	listenSideways(t, b)
	there, back := sideStream(t, a, b), sideStream(t, b, a)

	unknown, err := a.DialSide(t.Context(), b.ID(), "unknown")
	if err != nil {
		t.Fatal(err)
	}
	expectBroken(t, "a stream without a listener", unknown)

	a.Disconnect(b.ID())
	expectBroken(t, "the stream of the peer that closed the main connection", there)
	expectBroken(t, "the other peer's stream", back)

	c.Stop(1)
	b = c.Start(1)
	listenSideways(t, b)
	c.WaitConnected()
	sideStream(t, b, a)
	sideStream(t, a, b)
}
