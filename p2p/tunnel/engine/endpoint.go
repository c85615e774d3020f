package engine

import "net/netip"

// addressEndpoint implements conn.Endpoint for a remote address. The kernel chooses the local address.
type addressEndpoint struct{ address netip.AddrPort }

func (e *addressEndpoint) ClearSrc()           {}
func (e *addressEndpoint) SrcToString() string { return "" }
func (e *addressEndpoint) SrcIP() netip.Addr   { return netip.Addr{} }
func (e *addressEndpoint) DstToString() string { return e.address.String() }
func (e *addressEndpoint) DstIP() netip.Addr   { return e.address.Addr() }
func (e *addressEndpoint) DstToBytes() []byte  { return appendAddress(nil, e.address) }

// peerEndpoint is the placeholder endpoint that WireGuard uses for a peer. It has no address, because bind.Send chooses
// the path for each packet.
type peerEndpoint struct {
	addressEndpoint
	key Key
}

// sourceEndpoint is the source of a received packet.
type sourceEndpoint struct {
	addressEndpoint
	tunnel *Tunnel
}

// FromPeer is called by WireGuard for each packet that it has decrypted.
func (e *sourceEndpoint) FromPeer(key Key) {
	e.tunnel.memory.inbound.done(1)
	if p := e.tunnel.ensurePeer(key, true); p != nil {
		p.noteSession()
		if !p.received.Load() {
			p.received.Store(true)
		}
	}
}
