package engine

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// socketBuffer is the size of the kernel's buffers, which absorb bursts while the process waits for a CPU.
	socketBuffer = 7 << 20
	// One send with UDP_SEGMENT is limited to 64 segments and to the size of an IP packet.
	maxSegments     = 64
	maxSegmentBytes = 65000
)

// socket sends and receives batches of UDP datagrams.
type socket struct {
	conn         *net.UDPConn
	raw          syscall.RawConn
	local        netip.AddrPort
	segmentation atomic.Bool // UDP_SEGMENT works
}

func newSocket(conn *net.UDPConn) (*socket, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	local := conn.LocalAddr().(*net.UDPAddr).AddrPort()
	s := &socket{conn: conn, raw: raw, local: netip.AddrPortFrom(local.Addr().Unmap(), local.Port())}
	return s, raw.Control(func(fd uintptr) {
		// Try the FORCE socket options, which ignore the sysctl limits but need CAP_NET_ADMIN. A failure is harmless,
		// because smaller buffers only reduce throughput.
		for _, option := range []int{unix.SO_RCVBUF, unix.SO_SNDBUF, unix.SO_RCVBUFFORCE, unix.SO_SNDBUFFORCE} {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, option, socketBuffer)
		}
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_GRO, 1) // supported since Linux 5.0; optional
		_, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT)
		s.segmentation.Store(err == nil)
	})
}

// send sends packets and returns the number of bytes sent. Consecutive packets of equal size are sent with a single
// system call.
func (s *socket) send(packets [][]byte, to netip.AddrPort) (sent uint64) {
	for segment := s.segmentation.Load(); len(packets) > 0; {
		count := 1
		if segment {
			count = segmentRun(packets)
		}
		var n int
		var err error
		if count == 1 {
			n, err = s.conn.WriteToUDPAddrPort(packets[0], to)
		} else if n, err = s.sendSegments(packets[:count], to); err != nil {
			// EIO means that the network device cannot compute checksums. Other errors concern only this destination,
			// for example because its path MTU requires fragmentation.
			if errors.Is(err, unix.EIO) {
				s.segmentation.Store(false)
			}
			segment = false
			continue
		}
		if err != nil {
			break
		}
		sent, packets = sent+uint64(n), packets[count:]
	}
	return sent
}

// segmentRun returns how many packets from the start of the list can be sent in one UDP_SEGMENT call. The packets must
// have the same size, except that the last may be shorter.
func segmentRun(packets [][]byte) int {
	size := len(packets[0])
	limit, n := min(len(packets), maxSegments, maxSegmentBytes/size), 1
	for n < limit && len(packets[n-1]) == size && len(packets[n]) <= size {
		n++
	}
	return n
}

func (s *socket) sendSegments(packets [][]byte, to netip.AddrPort) (n int, err error) {
	var address unix.Sockaddr
	if to.Addr().Is4() {
		address = &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	} else {
		address = &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
	}
	control := make([]byte, unix.CmsgSpace(2))
	header := (*unix.Cmsghdr)(unsafe.Pointer(&control[0]))
	header.Level, header.Type = unix.SOL_UDP, unix.UDP_SEGMENT
	header.SetLen(unix.CmsgLen(2))
	binary.NativeEndian.PutUint16(control[unix.CmsgLen(0):], uint16(len(packets[0])))
	var sendErr error
	err = s.raw.Write(func(fd uintptr) bool {
		n, sendErr = unix.SendmsgBuffers(int(fd), packets, control, address, 0)
		return sendErr != unix.EAGAIN
	})
	return n, errors.Join(err, sendErr)
}
