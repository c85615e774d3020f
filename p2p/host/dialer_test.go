package host

import (
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func TestBothEndsSendSmallPackets(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialer, err := newDialer(nil)(nil)
	if err != nil {
		t.Fatal(err)
	}
	near, err := dialer.DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	for name, c := range map[string]net.Conn{"who dials": near, "the dialled side": far} {
		raw, err := c.(syscall.Conn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		var size int
		fault := raw.Control(func(fd uintptr) { size, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG) })
		if err != nil || fault != nil || size > segment {
			t.Errorf("%s sends TCP segments of %d bytes (errors: %v, %v), want at most %d",
				name, size, err, fault, segment)
		}
	}
}
