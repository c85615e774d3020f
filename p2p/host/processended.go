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

// maxMetAt is of how many peers it is known where they were met: others ask about few of them.
const maxMetAt = 1024

// machineOf is where a connection's peer is; nil behind a relay.
func machineOf(c network.Conn) net.IP {
	ip, err := manet.ToIP(c.RemoteMultiaddr())
	if err != nil || IsRelayed(c.RemoteMultiaddr()) {
		return nil
	}
	return ip
}

// noteMet keeps the machine where a peer was met.
func (h *Host) noteMet(c network.Conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.metAt) >= maxMetAt {
		clear(h.metAt)
	}
	h.metAt[c.RemotePeer()] = machineOf(c)
}

// tcpReaches is how long a peer that was connected by TCP is dialled by nothing else.
const tcpReaches = time.Minute

// noteEnded keeps when a peer was connected by TCP last.
func (h *Host) noteEnded(c network.Conn) {
	if _, err := c.RemoteMultiaddr().ValueForProtocol(ma.P_TCP); err != nil || IsRelayed(c.RemoteMultiaddr()) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.overTCP) >= maxMetAt {
		clear(h.overTCP)
	}
	h.overTCP[c.RemotePeer()] = time.Now()
}

// byTCP says whether a peer was connected by TCP lately. While its daemon starts again TCP is refused, and QUIC, which waits,
// would be there first: then nothing tells when the process ends the next time.
func (h *Host) byTCP(p peer.ID) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.overTCP[p]) < tcpReaches
}

// Ended says whether a peer's process has ended for sure: its machine answers that nobody listens any more where
// the peer did. No answer says nothing, nor does one about a peer that was met through others.
func (h *Host) Ended(ctx context.Context, p identity.PeerID) bool {
	id, err := p.Decode()
	if err != nil || h.cfg.Transport != nil || h.wait(ctx) != nil {
		return false
	}
	ended := false
	for _, address := range h.listened(id) {
		if ended = nobodyListens(ctx, address); !ended {
			break
		}
	}
	return ended
}

// nobodyListens says whether a machine answers so of an address.
func nobodyListens(ctx context.Context, address *net.TCPAddr) bool {
	err := knock(ctx, address)
	if errors.Is(err, syscall.ECONNRESET) { // the kernel was still closing the process's sockets, one by one
		err = knock(ctx, address)
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// knock connects, and waits for the first byte: who listens sends it unasked.
func knock(ctx context.Context, address *net.TCPAddr) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_, err = conn.Read(make([]byte, 1))
	return err
}

// listened are a peer's TCP addresses on the machine where it was met last, or is connected.
func (h *Host) listened(id peer.ID) (found []*net.TCPAddr) {
	h.mu.Lock()
	ip := h.metAt[id]
	h.mu.Unlock()
	if conns := h.libp2p.Network().ConnsToPeer(id); ip == nil && len(conns) > 0 {
		ip = machineOf(conns[0])
	}
	for _, a := range h.libp2p.Peerstore().Addrs(id) {
		at, err := manet.ToNetAddr(a)
		if tcp, ok := at.(*net.TCPAddr); err == nil && ok && ip != nil && tcp.IP.Equal(ip) && !IsRelayed(a) {
			found = append(found, tcp)
		}
	}
	return found
}
