package check

import (
	"errors"
	"net/netip"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"muster/isolate/egress"
)

func TestProbeInHostNetworkHasTheRightsOfItsTask(t *testing.T) {
	policy := &egress.Policy{DenyLocal: true, Protected: func(to netip.AddrPort) bool { return to.Port() == 80 }}
	n := Target{PID: os.Getpid(), Egress: func() *egress.Policy { return policy }}.network()
	n.path = ownNetns
	for to, want := range map[string]error{"192.0.2.1:80": egress.ErrDenied, "192.0.2.1:81": nil, "127.0.0.1:80": nil} {
		fd, err := n.socket(netip.MustParseAddrPort(to)) // does not connect
		if err == nil {
			err = unix.Close(fd)
		}
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", to, err, want)
		}
	}
}
