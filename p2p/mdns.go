package p2p

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

const addressCheckInterval = 5 * time.Second // how often to check whether this node's addresses have changed

// advertiseMDNS advertises this node by multicast DNS. When the node's addresses change, it restarts the advertisement
// and announces a new record.
func (m *Mesh) advertiseMDNS(ctx context.Context) error {
	for {
		at, stop := host.Dialable(m.host.Libp2p().Addrs()), func() {}
		if !m.cfg.NoMDNS {
			stop = m.startMDNS()
		}
		moved := m.awaitAddressChange(ctx, at)
		stop()
		if !moved {
			return nil
		}
		m.log.Info("node addresses changed", "before", at, "now", host.Dialable(m.host.Libp2p().Addrs()))
		m.republishRecord()
	}
}

// awaitAddressChange blocks until the node's addresses differ from at. It returns false if ctx is done first.
func (m *Mesh) awaitAddressChange(ctx context.Context, at []string) bool {
	tick := time.NewTicker(addressCheckInterval)
	defer tick.Stop()
	for slices.Equal(at, host.Dialable(m.host.Libp2p().Addrs())) {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}

// startMDNS advertises this node's current addresses and records the members that it discovers, until stop is called.
// If multicast is unavailable, as in some containers and restricted networks, the mesh works without it.
func (m *Mesh) startMDNS() (stop func()) {
	s := mdns.NewMdnsService(m.host.Libp2p(), host.MDNSService(m.id.Cluster), found(func(info peer.AddrInfo) {
		m.noteSeen(info)
	}))
	if err := s.Start(); err != nil {
		m.log.Info("multicast DNS discovery is unavailable", "err", err)
	}
	return func() {
		if err := s.Close(); err != nil {
			m.log.Debug("failed to stop multicast DNS", "err", err)
		}
	}
}

func (m *Mesh) noteSeen(info peer.AddrInfo) {
	if info.ID == m.self || len(info.Addrs) == 0 {
		return
	}
	addrs := make([]string, 0, len(info.Addrs))
	for _, a := range info.Addrs[:min(len(info.Addrs), directory.MaxAddresses)] {
		addrs = append(addrs, a.String())
	}
	if m.host.Sightings.Note(identity.PeerOf(info.ID), addrs, time.Now()) {
		poke(m.redial)
	}
}

type found func(peer.AddrInfo)

// HandlePeerFound implements mdns.Notifee.
func (f found) HandlePeerFound(info peer.AddrInfo) { f(info) }
