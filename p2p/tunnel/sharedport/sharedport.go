package sharedport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// User identifies which side of a shared port a socket belongs to: QUIC or the tunnel.
type User int

// The users of a shared port.
const (
	QUIC   User = iota // receives all datagrams that are not the tunnel's
	Tunnel             // receives datagrams whose first byte is at most maxTunnelType
)

// maxTunnelType is the highest WireGuard message type. Probes have type 0. The first byte of a QUIC packet is at least
// 0x40 (RFC 9000, section 17).
const maxTunnelType = 4

// Listen opens the socket of one user of a shared port. Each user may have only one socket per address, and the two
// users must not call Listen concurrently. Port 0 selects a free port, which is not shared.
//
// If either socket has UDP_GRO enabled, the kernel can merge QUIC and tunnel datagrams from the same sender. It
// delivers the merged datagrams to the socket that the first datagram is meant for.
func Listen(addr netip.AddrPort, user User) (*net.UDPConn, error) {
	addr = netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
	network := "udp6"
	if addr.Addr().Is4() {
		network = "udp4"
	}
	if addr.Port() == 0 {
		return net.ListenUDP(network, net.UDPAddrFromAddrPort(addr))
	}
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		return setOption(raw, func(fd int) error {
			return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
		})
	}}
	packetConn, err := config.ListenPacket(context.Background(), network, addr.String())
	if err != nil {
		return nil, err
	}
	conn := packetConn.(*net.UDPConn)
	raw, err := conn.SyscallConn()
	if err == nil {
		err = setOption(raw, func(fd int) error { return attachProgram(fd, user) })
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("share UDP port %s: %w", addr, err)
	}
	return conn, nil
}

func setOption(raw syscall.RawConn, set func(fd int) error) error {
	var setErr error
	err := raw.Control(func(fd uintptr) { setErr = set(int(fd)) })
	return errors.Join(err, setErr)
}

// attachProgram installs the BPF program that selects the receiving socket for each datagram. The program returns a
// socket index. The socket that was bound last always has index 1, because the kernel moves the surviving socket to
// index 0 when the other is closed. If only one socket exists, it receives all datagrams.
// Linux: net/core/sock_reuseport.c, reuseport_select_sock and reuseport_detach_sock.
func attachProgram(fd int, last User) error {
	tunnel, quic := uint32(0), uint32(1)
	if last == Tunnel {
		tunnel, quic = 1, 0
	}
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 0},
		{Code: unix.BPF_JMP | unix.BPF_JGT | unix.BPF_K, K: maxTunnelType, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: tunnel},
		{Code: unix.BPF_RET | unix.BPF_K, K: quic},
	}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_CBPF,
		&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
}
