package host

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"muster/p2p/identity"
)

// Keys of a peer's metadata in libp2p's peerstore, which deletes it after the peer has been disconnected for a minute.
const (
	lastIPKey    = "muster/last-ip"    // a net.IP: the peer's address at its last handshake
	tcpClosedKey = "muster/tcp-closed" // a time.Time: when the peer's last TCP connection closed
)

func (h *Host) putMetadata(p peer.ID, key string, value any) {
	_ = h.libp2p.Peerstore().Put(p, key, value) // cannot fail in memory
}

// getMetadata returns the zero value if the peer has no such key.
func getMetadata[T any](h *Host, p peer.ID, key string) T {
	stored, _ := h.libp2p.Peerstore().Get(p, key) // fails only if the key is missing
	value, _ := stored.(T)
	return value
}

// machineOf returns the remote IP address of a connection, or nil if the connection is relayed.
func machineOf(c network.Conn) net.IP {
	ip, err := manet.ToIP(c.RemoteMultiaddr())
	if err != nil || IsRelayed(c.RemoteMultiaddr()) {
		return nil
	}
	return ip
}

// recordPeerIP records the IP address of the peer on a connection.
func (h *Host) recordPeerIP(c network.Conn) { h.putMetadata(c.RemotePeer(), lastIPKey, machineOf(c)) }

// tcpOnlyPeriod is how long after a TCP connection closes the peer is not dialed over QUIC.
const tcpOnlyPeriod = time.Minute

// recordTCPClose records when a direct TCP connection to a peer closed.
func (h *Host) recordTCPClose(c network.Conn) {
	if _, err := c.RemoteMultiaddr().ValueForProtocol(ma.P_TCP); err != nil || IsRelayed(c.RemoteMultiaddr()) {
		return
	}
	h.putMetadata(c.RemotePeer(), tcpClosedKey, time.Now())
}

// recentlyOnTCP reports whether a peer was recently connected over TCP. Such a peer is not dialed over QUIC.
//
// While a daemon restarts, TCP dials to it are refused, but a QUIC dial keeps waiting and would win. TCP is preferred
// because it detects the exit of the remote process immediately.
func (h *Host) recentlyOnTCP(p peer.ID) bool {
	return time.Since(getMetadata[time.Time](h, p, tcpClosedKey)) < tcpOnlyPeriod
}

// PeerExited reports whether a peer's process has definitely exited, that is, whether its machine refuses connections
// to the peer's ports. It returns false if the machine does not respond or the peer was connected through a relay.
func (h *Host) PeerExited(ctx context.Context, p identity.PeerID) bool {
	id, err := p.Decode()
	if err != nil || h.cfg.Transport != nil || h.wait(ctx) != nil {
		return false
	}
	ended := false
	for _, address := range h.tcpAddrs(id) {
		if ended = connectionRefused(ctx, address); !ended {
			break
		}
	}
	return ended
}

// connectionRefused reports whether a TCP connection to address is refused.
func connectionRefused(ctx context.Context, address *net.TCPAddr) bool {
	err := probeTCP(ctx, address)
	// A reset means that the kernel was still closing the process's sockets, so probe again.
	if errors.Is(err, syscall.ECONNRESET) {
		err = probeTCP(ctx, address)
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// probeTCP connects to address and waits for the first byte. A libp2p listener sends data as soon as it accepts a
// connection.
func probeTCP(ctx context.Context, address *net.TCPAddr) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_, err = conn.Read(make([]byte, 1))
	return err
}

// tcpAddrs returns the TCP addresses of a peer. It includes only addresses of the machine from which the peer most
// recently connected.
func (h *Host) tcpAddrs(id peer.ID) (found []*net.TCPAddr) {
	ip := getMetadata[net.IP](h, id, lastIPKey)
	if conns := h.libp2p.Network().ConnsToPeer(id); ip == nil && len(conns) > 0 {
		ip = machineOf(conns[0])
	}
	for _, a := range h.libp2p.Peerstore().Addrs(id) {
		at, err := manet.ToNetAddr(a)
		if tcp, ok := at.(*net.TCPAddr); err == nil && ok && sameMachine(ip, tcp.IP) && !IsRelayed(a) {
			found = append(found, tcp)
		}
	}
	return found
}

// sameMachine reports whether two IP addresses certainly belong to the same machine. All loopback addresses count as
// equal, because loopback connections come from 127.0.0.1 whichever address the daemon listens on.
func sameMachine(a, b net.IP) bool { return a != nil && a.Equal(b) || a.IsLoopback() && b.IsLoopback() }
