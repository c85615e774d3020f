package hosts

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// Packet is a captured IPv4 packet.
type Packet struct {
	From, To netip.Addr
	Protocol byte   // such as unix.IPPROTO_UDP
	Payload  []byte // everything after the IP header; valid only during the callback
}

// Capture captures the IPv4 packets on all devices of the calling thread's network namespace, including bridge ports.
// It calls seen for each packet, always on the same goroutine, until stop is called.
func Capture(seen func(Packet)) (stop func(), err error) {
	networkOrder := func(v uint16) uint16 { return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, v)) }
	// A socket for ETH_P_IP would miss the packets that a bridge forwards.
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC,
		int(networkOrder(unix.ETH_P_ALL)))
	if err != nil {
		return nil, fmt.Errorf("capture: %w", err)
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 32<<20); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("capture: %w", err)
	}
	socket, done := os.NewFile(uintptr(fd), "capture"), make(chan struct{})
	go func() {
		defer close(done)
		frame := make([]byte, 128<<10)
		for {
			n, err := socket.Read(frame)
			if err != nil {
				return
			}
			if p, ok := parseFrame(frame[:n]); ok {
				seen(p)
			}
		}
	}()
	return func() {
		socket.Close()
		<-done
	}, nil
}

// parseFrame returns the IPv4 packet in an Ethernet frame.
func parseFrame(frame []byte) (Packet, bool) {
	const ethernetHeader, minIPHeader, protocolOffset = 14, 20, 9
	if len(frame) < ethernetHeader+minIPHeader || binary.BigEndian.Uint16(frame[ethernetHeader-2:]) != unix.ETH_P_IP {
		return Packet{}, false
	}
	ip := frame[ethernetHeader:]
	return Packet{
		From: netip.AddrFrom4([4]byte(ip[sourceOffset:])), To: netip.AddrFrom4([4]byte(ip[destinationOffset:])),
		Protocol: ip[protocolOffset], Payload: ip[min(len(ip), 4*int(ip[0]&0xf)):],
	}, true
}
