package nameserver

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// endpoint identifies one of the server's sockets on port 53.
type endpoint struct {
	Address netip.Addr `json:"address"`
	TCP     bool       `json:"tcp,omitempty"`
}

// sockets holds bound sockets as plain file descriptors. The Go runtime does not poll them, so a process can keep them
// open without being woken by the queries that another process answers.
type sockets map[endpoint]int

// bind opens a socket. The address need not be assigned to the machine yet. reuse sets SO_REUSEADDR for UDP.
func (s sockets) bind(at endpoint, reuse bool) error { return s.bindPort(at, port, reuse) }

func (s sockets) bindPort(at endpoint, port uint16, reuse bool) (err error) {
	kind, network := unix.SOCK_DGRAM, "udp"
	if at.TCP {
		kind, network, reuse = unix.SOCK_STREAM, "tcp", true // connections in TIME_WAIT must not block the port
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("dns: listen %s %s: %w", network, netip.AddrPortFrom(at.Address, port), err)
		}
	}()
	if !at.Address.Is4() {
		return unix.EAFNOSUPPORT
	}
	fd, err := unix.Socket(unix.AF_INET, kind|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return err
	}
	err = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_FREEBIND, 1)
	if err == nil && reuse {
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	}
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrInet4{Addr: at.Address.As4(), Port: int(port)})
	}
	if err == nil && at.TCP {
		err = unix.Listen(fd, unix.SOMAXCONN)
	}
	if err != nil {
		return errors.Join(err, unix.Close(fd))
	}
	s[at] = fd
	return nil
}

func (s sockets) has(at endpoint) bool {
	_, found := s[at]
	return found
}

func (s sockets) addresses() (out []netip.Addr) {
	for at := range s {
		if !at.TCP {
			out = append(out, at.Address)
		}
	}
	return out
}

// close closes and removes all descriptors. A socket stays bound for as long as another process has it open.
func (s sockets) close() (err error) {
	for _, fd := range s {
		err = errors.Join(err, unix.Close(fd))
	}
	clear(s)
	return err
}
