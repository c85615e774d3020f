package host

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
)

// lazyQUIC defers creating the QUIC transport until it is first used, because creation generates a TLS certificate. A
// joining node rarely needs QUIC, because it does not listen and usually connects over TCP.
type lazyQUIC struct {
	create func() (transport.Transport, error) // returns the same result on every call
}

func (t *lazyQUIC) Dial(ctx context.Context, a ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	quic, err := t.create()
	if err != nil {
		return nil, fmt.Errorf("QUIC: %w", err)
	}
	return quic.Dial(ctx, a, p)
}

func (t *lazyQUIC) Listen(a ma.Multiaddr) (transport.Listener, error) {
	quic, err := t.create()
	if err != nil {
		return nil, fmt.Errorf("QUIC: %w", err)
	}
	return quic.Listen(a)
}

func (*lazyQUIC) CanDial(a ma.Multiaddr) bool {
	return len(a) == 3 && (a[0].Code() == ma.P_IP4 || a[0].Code() == ma.P_IP6) && a[1].Code() == ma.P_UDP &&
		a[2].Code() == ma.P_QUIC_V1
}

func (*lazyQUIC) Protocols() []int { return []int{ma.P_QUIC_V1} }
func (*lazyQUIC) Proxy() bool      { return false }
