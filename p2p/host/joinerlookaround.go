package host

import (
	"context"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/zeroconf/v2"
	ma "github.com/multiformats/go-multiaddr"
)

// MDNSService returns a cluster's mDNS service name. Each cluster has its own, so that nearby nodes of other clusters
// are not even dialed. Discovery is not authentication: a discovered peer must still present a certificate.
func MDNSService(cluster string) string { return "_muster-" + cluster + "._udp" }

// LookAround browses mDNS on behalf of a joining node, and calls f for each cluster member that it finds, until ctx is
// done.
func LookAround(ctx context.Context, cluster string, f func(peer.AddrInfo)) error {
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
