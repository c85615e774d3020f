package engine

import (
	"net/netip"
	"slices"
	"time"
)

// Size probes explain why there is no direct path: if they arrive although ordinary probes do not, then UDP is allowed,
// and something drops large packets. They never select a path.

// probeSizes are the sizes of the IP packets that are tried, in bytes.
var probeSizes = []uint16{576, 900, 1000, 1100, 1200, 1280}

const (
	firstSizeSearch = 3 // most paths are found before this search
	measurementTTL  = time.Minute

	ipv4UDPHeaders = 28
	ipv6UDPHeaders = 48
)

// measurement holds the size of the largest size probe that a peer has responded to.
type measurement struct {
	size uint16
	at   time.Time
}

// current returns the measured size, or 0 if there has been no recent response.
func (m measurement) current(now time.Time) uint16 {
	if now.Sub(m.at) > measurementTTL {
		return 0
	}
	return m.size
}

// needsRefresh reports whether size probes should continue. They outlast the measurement, because a smaller size can
// replace it only after it has expired.
func (m measurement) needsRefresh(now time.Time) bool {
	return m.size > 0 && now.Sub(m.at) <= 2*measurementTTL
}

// sendSizeProbes sends a probe of each size to each of the peer's endpoints. The size takes the place of the endpoint in
// the field `to`, which the peer echoes.
func (p *peer) sendSizeProbes() {
	m := p.tunnel.members.Load().byKey[p.key]
	if m == nil {
		return
	}
	for _, endpoint := range p.candidates() {
		headers := ipv6UDPHeaders
		if endpoint.Addr().Is4() {
			headers = ipv4UDPHeaders
		}
		for _, size := range probeSizes {
			to := netip.AddrPortFrom(netip.IPv4Unspecified(), size)
			p.tunnel.sendProbe(m, probe{sent: p.tunnel.now(), to: to, length: int(size) - headers}, endpoint)
		}
	}
}

func (p probe) isSizeProbe() bool {
	return p.to.Addr().IsUnspecified() && slices.Contains(probeSizes, p.to.Port())
}

func (p *peer) handleSizeResponse(response probe, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if size := response.to.Port(); !p.path.direct.IsValid() && size >= p.path.mtu.current(now) {
		p.path.mtu = measurement{size, now}
	}
}
