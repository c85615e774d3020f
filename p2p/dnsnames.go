package p2p

import (
	"slices"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// announcedAddresses returns this node's IP and relay addresses, followed by its DNS names.
func (m *Mesh) announcedAddresses() []string {
	addrs := m.reach.Addresses()
	return slices.Concat(addrs[:min(len(addrs), directory.MaxAddresses-len(m.dnsNames))], m.dnsNames)
}

// dnsNamesOf returns the name:port addresses that a member has announced. Each dial resolves them again.
func (m *Mesh) dnsNamesOf(p identity.PeerID) (names []string) {
	for _, a := range host.DirectAddrs(slices.DeleteFunc(m.addressesOf(p), func(a string) bool { return !host.IsNamed(a) })) {
		if name, ok := host.FormatHostPort(a); ok {
			names = append(names, name)
		}
	}
	return names
}
