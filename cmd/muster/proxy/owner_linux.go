package proxy

import (
	"errors"
	"net"

	"github.com/vishvananda/netlink"
)

// socketOwner returns the user who has opened a local TCP connection.
func socketOwner(from, to net.Addr) (uid int, err error) {
	s, err := netlink.SocketGet(from, to)
	if err != nil {
		return 0, err
	}
	if s.State != netlink.TCP_ESTABLISHED { // the kernel reports root as the owner of a closed socket
		return 0, errors.New("the connection is closed")
	}
	return int(s.UID), nil
}
