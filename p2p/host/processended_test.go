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
				t.Errorf("connectionRefused = %t", got)
			}
		})
	}
}
