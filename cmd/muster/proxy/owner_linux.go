package proxy

import (
	"net"

	"muster/isolate/network/ports"
)

// socketOwner returns the user who has opened a local TCP connection.
func socketOwner(from, to *net.TCPAddr) (uid int, err error) {
	return ports.User(from.AddrPort(), to.AddrPort())
}
