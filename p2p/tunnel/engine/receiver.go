package engine

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"net/netip"
	"syscall"
	"unsafe"

	"github.com/tailscale/wireguard-go/device"
	"golang.org/x/sys/unix"
)

// receiveMessages is the number of messages that one system call receives.
const receiveMessages = 32

// receiver reads datagrams from a socket with recvmmsg. With UDP_GRO, the kernel may merge several datagrams from one
// sender into a single message. All datagrams in such a message have the same size, except for the last. A receiver is
// not safe for concurrent use.
type receiver struct {
	socket *socket
	log    *slog.Logger

	headers [receiveMessages]struct {
		unix.Msghdr
		size uint32
	}
	vectors  [receiveMessages]unix.Iovec
	sources  [receiveMessages]unix.RawSockaddrInet6 // also large enough for IPv4
	controls [receiveMessages]struct {
		unix.Cmsghdr
		segmentSize int32
		_           int32
	}
	buffers [receiveMessages][]byte

	count, message, offset int  // the number of received messages, and the position of the next datagram
	unmerged               bool // UDP_GRO has been turned off
}

func newReceiver(s *socket, log *slog.Logger) *receiver {
	r := &receiver{socket: s, log: log, count: receiveMessages, message: receiveMessages}
	for i := range r.headers {
		r.buffers[i] = make([]byte, 64<<10)
		r.vectors[i].Base = &r.buffers[i][0]
		r.vectors[i].SetLen(len(r.buffers[i]))
		r.headers[i].Msghdr = unix.Msghdr{
			Name: (*byte)(unsafe.Pointer(&r.sources[i])), Iov: &r.vectors[i], Iovlen: 1,
			Control: (*byte)(unsafe.Pointer(&r.controls[i])),
		}
	}
	return r
}

// fill blocks until more datagrams have been received. It returns immediately if there are still unread datagrams.
func (r *receiver) fill() error {
	if r.message < r.count {
		return nil
	}
	for i := range r.count { // the kernel has overwritten these lengths
		r.headers[i].Namelen = unix.SizeofSockaddrInet6
		r.headers[i].SetControllen(int(unsafe.Sizeof(r.controls[i])))
		r.controls[i].segmentSize = 0
	}
	r.count, r.message, r.offset = 0, 0, 0
	return r.socket.raw.Read(func(fd uintptr) bool {
		n, _, errno := syscall.Syscall6(unix.SYS_RECVMMSG, fd, uintptr(unsafe.Pointer(&r.headers)),
			receiveMessages, 0, 0, 0)
		if errno == 0 { // other errors are transient, such as ENOMEM, and must not stop the device's receiver
			r.count = int(n)
		}
		return errno != unix.EAGAIN
	})
}

// next returns the next datagram, which is valid until fill is called. It returns false if there is none.
func (r *receiver) next() (datagram []byte, from netip.AddrPort, ok bool) {
	if r.message == r.count {
		return nil, from, false
	}
	i := r.message
	message := r.buffers[i][:r.headers[i].size]
	datagram = message[r.offset:]
	if r.offset > 0 && message[0] <= device.MessageTransportType && datagram[0] > device.MessageTransportType {
		r.stopMerging()
	}
	if size := int(r.controls[i].segmentSize); size > 0 && size < len(datagram) {
		datagram, r.offset = datagram[:size], r.offset+size
	} else {
		r.message, r.offset = i+1, 0
	}
	return datagram, parseSource(&r.sources[i]), true
}

// stopMerging turns UDP_GRO off. It is called when the kernel has merged a QUIC packet for the daemon with the tunnel's
// packets. The QUIC packet is lost and will be retransmitted. This is rare, because the mesh prefers TCP.
func (r *receiver) stopMerging() {
	if r.unmerged {
		return
	}
	r.unmerged = true
	var optionErr error
	err := r.socket.raw.Control(func(fd uintptr) {
		optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_GRO, 0)
	})
	if err = errors.Join(err, optionErr); err != nil {
		r.log.Warn("failed to turn off UDP receive offload", "err", err)
		return
	}
	r.log.Info("turned off UDP receive offload, because the mesh uses QUIC on the same port")
}

func parseSource(source *unix.RawSockaddrInet6) netip.AddrPort {
	port := binary.BigEndian.Uint16((*[2]byte)(unsafe.Pointer(&source.Port))[:])
	if source.Family == unix.AF_INET {
		return netip.AddrPortFrom(netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(source)).Addr), port)
	}
	return netip.AddrPortFrom(netip.AddrFrom16(source.Addr).Unmap(), port)
}
