package ports_test

import (
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
	"muster/isolate/network/ports"
)

func address(a net.Addr) netip.AddrPort { return a.(*net.TCPAddr).AddrPort() }

func TestOwnerOfASocket(t *testing.T) {
	isolatetest.NeedRoot(t)
	if err := ports.CheckOwnerSupport(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	_, own, _ := strings.Cut(string(text), "0::")
	own, _, _ = strings.Cut(own, "\n")
	for _, at := range []string{"127.0.0.1:0", "[::1]:0", "[::]:0"} {
		l, err := net.Listen("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		host := strings.TrimSuffix(at, ":0")
		if at == "[::]:0" {
			host = "127.0.0.1"
		}
		_, port, _ := net.SplitHostPort(l.Addr().String())
		c, err := net.Dial("tcp", host+":"+port)
		if err != nil {
			t.Fatal(err)
		}
		client, server := address(c.LocalAddr()), address(c.RemoteAddr())
		if got, err := ports.Owner(client, server); err != nil || got != own {
			t.Errorf("%s: %q, %v, want %q", at, got, err, own)
		}
		if err := c.(*net.TCPConn).SetLinger(0); err != nil { // close without leaving a TIME_WAIT socket
			t.Fatal(err)
		}
		c.Close()
		if got, err := ports.Owner(client, server); err == nil {
			t.Errorf("%s: Owner() of a closed connection = %q, want an error", at, got)
		}
	}
}

func TestUserOfASocketIsUnknownOnceItIsClosed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	client, server := address(c.LocalAddr()), address(c.RemoteAddr())

	if err := c.(*net.TCPConn).CloseWrite(); err != nil { // as a client that still awaits the response
		t.Fatal(err)
	}
	if uid, err := ports.User(client, server); err != nil || uid != os.Geteuid() {
		t.Errorf("got %d and %v, want %d", uid, err, os.Geteuid())
	}
	c.Close()
	if uid, err := ports.User(client, server); err == nil {
		t.Errorf("got the user %d for a closed connection, want an error", uid)
	}
}
