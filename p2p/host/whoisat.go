package host

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	libp2p "github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/sec"
	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/directory"
)

// lookupTimeout lets the resolver fall back to a second DNS server, which it does after 5 s.
const lookupTimeout = 7 * time.Second

// DiscoverPeers is like DiscoverPeerID, but yields a result for each IP address of a DNS name, fastest first. The
// addresses are dialed separately, so that one that is dead or has been given to another machine hides no member.
func DiscoverPeers(ctx context.Context, h libp2p.Host, addr string, t Transports) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		places, err := resolve(ctx, addr)
		if err != nil {
			yield(peer.AddrInfo{}, fmt.Errorf("%w: %w", ErrUnreachable, err))
			return
		}

		type result struct {
			info peer.AddrInfo
			err  error
		}
		results := make(chan result, len(places))
		var dials sync.WaitGroup
		defer dials.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		for _, at := range places {
			dials.Go(func() {
				info, err := DiscoverPeerID(ctx, h, at, t)
				if err != nil && at != addr {
					err = fmt.Errorf("%s: %w", at, err)
				}
				results <- result{info, err}
			})
		}

		for range places {
			if r := <-results; !yield(r.info, r.err) {
				return
			}
		}
	}
}

// resolve returns the ip:port addresses of a host:port address.
func resolve(ctx context.Context, addr string) (places []string, err error) {
	if _, err := netip.ParseAddrPort(addr); err == nil {
		return []string{addr}, nil
	}
	name, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupHost(ctx, name)
	for _, ip := range ips[:min(len(ips), directory.MaxAddresses)] {
		places = append(places, net.JoinHostPort(ip, port))
	}
	return places, err
}

// DiscoverPeerID discovers the ID of the peer at an address, so that tokens and operators do not need to specify peer
// IDs. It dials a random peer ID and reads the actual ID from the resulting mismatch error. The peer must still prove
// its membership afterward.
func DiscoverPeerID(ctx context.Context, h libp2p.Host, addr string, t Transports) (peer.AddrInfo, error) {
	addrs, err := ParseHostPort(addr, t)
	if err != nil {
		return peer.AddrInfo{}, err
	}
	_, pub, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return peer.AddrInfo{}, err
	}
	nobody, err := peer.IDFromPublicKey(pub)
	if err != nil {
		return peer.AddrInfo{}, err
	}
	actual, err := dialForMismatch(ctx, h, nobody, addrs)
	if err != nil {
		return peer.AddrInfo{}, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return peer.AddrInfo{ID: actual, Addrs: slices.Clone(addrs)}, nil
}

// dialForMismatch dials a peer ID that does not exist, and returns the ID that responds instead.
func dialForMismatch(ctx context.Context, h libp2p.Host, nobody peer.ID, addrs []ma.Multiaddr) (peer.ID, error) {
	h.Peerstore().AddAddrs(nobody, addrs, peerstore.TempAddrTTL)
	defer func() {
		h.Peerstore().ClearAddrs(nobody)
		h.Peerstore().RemovePeer(nobody)
	}()
	ctx, cancel := context.WithCancelCause(network.WithDialPeerTimeout(ctx, slowPeerTimeout))
	defer cancel(nil)
	own, tracked := h.(*libp2pHost)
	// Cancel the dial at the first ID mismatch. The swarm would otherwise try QUIC next, which costs the peer a second
	// handshake.
	if tracked {
		own.upgrades.watchers.Store(nobody, discovery{cancel, func() error { return context.Cause(ctx) }})
		defer own.upgrades.watchers.Delete(nobody)
	}
	// Cancel the dial after DialTimeout, unless the peer's process has responded. Such a peer is only busy, and a retry
	// would add to its load.
	defer time.AfterFunc(DialTimeout, func() {
		if tracked {
			if o := own.upgrades.pending(nobody); o != nil && o.responded.Load() {
				return
			}
		}
		cancel(context.DeadlineExceeded)
	}).Stop()
	_, err := h.Network().DialPeer(ctx, nobody)
	if other, ok := errors.AsType[sec.ErrPeerIDMismatch](errors.Join(context.Cause(ctx), err)); ok {
		return other.Actual, nil
	}
	return "", cmp.Or(context.Cause(ctx), err)
}

// failureWatchers tracks the dials that DiscoverPeerID has in progress, keyed by the random peer ID that each dials.
type failureWatchers struct{ sync.Map }

// discovery is one attempt by DiscoverPeerID to learn the peer ID at an address.
type discovery struct {
	cancel context.CancelCauseFunc
	cause  func() error // returns nil until the dial is canceled
}

// result returns the error that ended DiscoverPeerID's dial to p. It returns nil if the dial is still running or there
// is no such dial.
func (w *failureWatchers) result(p peer.ID) error {
	if d, ok := w.Load(p); ok {
		return d.(discovery).cause()
	}
	return nil
}

// report cancels the dial to p if its security handshake has failed.
func (w *failureWatchers) report(p peer.ID, err error) {
	if d, ok := w.Load(p); ok && err != nil {
		d.(discovery).cancel(err)
	}
}
