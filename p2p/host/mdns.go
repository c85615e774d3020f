package host

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/zeroconf/v2"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// MDNSService returns a cluster's mDNS service name. Each cluster has a different name, so that nodes do not dial
// nearby nodes of other clusters. A discovered peer must still present a valid certificate.
func MDNSService(cluster string) string { return "_muster-" + cluster + "._udp" }

// Advertise answers mDNS queries for this node's cluster until stop is called. It uses the same record format as
// libp2p's mDNS service, but sends no queries of its own.
func (h *Host) Advertise() (stop func(), err error) {
	addrs, err := h.libp2p.Network().InterfaceListenAddresses()
	if err != nil {
		return nil, err
	}
	var texts, ips []string
	for _, a := range addrs {
		if ip, err := manet.ToIP(a); err == nil && !isSkipped(a, h.cfg.SkipAddress) {
			texts, ips = append(texts, fmt.Sprintf("dnsaddr=%s/p2p/%s", a, h.libp2p.ID())), append(ips, ip.String())
		}
	}
	if len(ips) == 0 {
		return nil, errors.New("this node has no IP address")
	}
	const unusedPort = 4001 // DNS-SD requires a port and an address, but readers use only the TXT records
	name := strings.ToLower(rand.Text())
	server, err := zeroconf.RegisterProxy(name, MDNSService(h.id.Cluster), "local", unusedPort, name, ips[:1], texts, nil)
	if err != nil {
		return nil, err
	}
	return server.Shutdown, nil
}

// DiscoverMembers browses mDNS and calls f for each cluster member that it finds, until ctx is done.
func DiscoverMembers(ctx context.Context, cluster string, f func(peer.AddrInfo)) error {
	entries := make(chan *zeroconf.ServiceEntry, 64)
	ended, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case e, ok := <-entries:
				if !ok {
					return
				}
				for _, info := range entryPeers(e) {
					f(info)
				}
			case <-ended:
				return
			}
		}
	}()
	err := zeroconf.Browse(ctx, MDNSService(cluster), "local", entries)
	close(ended)
	<-done
	return err
}

// entryPeers returns the peers in an mDNS entry, or nil if the entry contains no libp2p addresses.
func entryPeers(e *zeroconf.ServiceEntry) []peer.AddrInfo {
	var addrs []ma.Multiaddr
	for _, text := range e.Text {
		if text, ok := strings.CutPrefix(text, "dnsaddr="); ok {
			if a, err := ma.NewMultiaddr(text); err == nil {
				addrs = append(addrs, a)
			}
		}
	}
	infos, err := peer.AddrInfosFromP2pAddrs(addrs...)
	if err != nil {
		return nil
	}
	return infos
}
