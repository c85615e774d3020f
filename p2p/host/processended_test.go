package host

import (
	"net"
	"testing"
)

func TestConnectionResetDoesNotProveProcessExit(t *testing.T) {
	for name, ends := range map[string]bool{"a process that is ending": true,
		"a listener that resets all connections": false} {
		t.Run(name, func(t *testing.T) {
			l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			go func() {
				for conn, err := l.AcceptTCP(); err == nil; conn, err = l.AcceptTCP() {
					if ends {
						l.Close()
					}
					if err := conn.SetLinger(0); err != nil { // makes Close send a reset
						t.Error(err)
					}
					conn.Close()
				}
			}()
			if got := connectionRefused(t.Context(), l.Addr().(*net.TCPAddr)); got != ends {
				t.Errorf("connectionRefused() = %t, want %t", got, ends)
			}
		})
	}
}

func TestLoopbackAddressesBelongToTheSameMachine(t *testing.T) {
	for _, tc := range []struct {
		from, listens string
		want          bool
	}{
		{"127.0.0.1", "127.9.9.3", true},
		{"10.0.0.1", "10.0.0.1", true},
		{"10.0.0.1", "10.0.0.2", false},
		{"10.0.0.1", "127.0.0.1", false},
		{"", "127.0.0.1", false},
	} {
		if got := sameMachine(net.ParseIP(tc.from), net.ParseIP(tc.listens)); got != tc.want {
			t.Errorf("sameMachine(%q, %q) = %t, want %t", tc.from, tc.listens, got, tc.want)
		}
	}
}
