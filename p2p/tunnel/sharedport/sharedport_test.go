package sharedport

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
)

func TestMain(m *testing.M) {
	if code, ok := isolatetest.RunInNetworkNamespace(); ok {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

func listen(t *testing.T, address netip.AddrPort, user User) *net.UDPConn {
	t.Helper()
	conn, err := Listen(address, user)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func addressOf(conn *net.UDPConn) netip.AddrPort { return conn.LocalAddr().(*net.UDPAddr).AddrPort() }

var anyPort = netip.MustParseAddrPort("127.0.0.1:0")

func TestDatagramsReachTheirUserAfterEitherRestarts(t *testing.T) {
	sender, free := listen(t, anyPort, QUIC), listen(t, anyPort, QUIC)
	address := addressOf(free)
	free.Close()
	sockets := map[User]*net.UDPConn{QUIC: listen(t, address, QUIC)}
	for step, restarted := range []User{Tunnel, QUIC, QUIC, Tunnel, Tunnel, QUIC} {
		if old := sockets[restarted]; old != nil {
			old.Close()
		}
		sockets[restarted] = listen(t, address, restarted)
		for first, user := range map[byte]User{0: Tunnel, 1: Tunnel, 4: Tunnel, 5: QUIC, 0x40: QUIC, 0xc3: QUIC} {
			buf := make([]byte, 8)
			_, err := sender.WriteToUDPAddrPort([]byte{first}, address)
			if err = errors.Join(err, sockets[user].SetReadDeadline(time.Now().Add(30*time.Second))); err == nil {
				_, err = sockets[user].Read(buf)
			}
			if err != nil || buf[0] != first {
				t.Fatalf("step %d: sent %#x, and user %d received %#x, %v", step, first, user, buf[0], err)
			}
		}
	}
}

func TestPortOfAnotherProgramIsNotShared(t *testing.T) {
	other := listen(t, anyPort, QUIC) // port 0 gives an ordinary socket
	if _, err := Listen(addressOf(other), Tunnel); !errors.Is(err, unix.EADDRINUSE) {
		t.Errorf("got %v, want EADDRINUSE", err)
	}
}
