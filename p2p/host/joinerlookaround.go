package host

import (
	"context"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/zeroconf/v2"
	ma "github.com/multiformats/go-multiaddr"
)

// MDNSService is what a cluster is called in multicast DNS. Each has a name of its own, so that neighbours of another
// cluster are not even dialled. What is found there proves nothing: a peer is a
// member when its certificate says so.
func MDNSService(cluster string) string { return "_muster-" + cluster + "._udp" }

// LookAround finds members of a cluster by multicast DNS, for a joiner, until ctx ends.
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

// entryPeers reads the peers of an entry; it is empty if the entry is not one of ours.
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
