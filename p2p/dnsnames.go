package p2p

import (
	"context"
	"net"
	"slices"
	"strconv"

	"muster/isolate/lib/backoff"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// announcedAddresses returns this node's IP and relay addresses, followed by its DNS names.
func (m *Mesh) announcedAddresses() []string {
	addrs, names := m.reach.Addresses(), m.announcedNames()
	return slices.Concat(addrs[:min(len(addrs), directory.MaxAddresses-len(names))], names)
}

// announcedNames returns this node's DNS names as multiaddrs. Every voter also announces the cluster's names, so that
// they reach saved peers and join tokens like any other address.
func (m *Mesh) announcedNames() (names []string) {
	if m.cfg.NamePort > 0 && m.directory.IsVoter(m.id.Peer) {
		for _, name := range m.directory.ClusterNames() {
			address := "/dns/" + name + "/tcp/" + strconv.Itoa(m.cfg.NamePort)
			// An invalid address would keep this node from announcing its record.
			if directory.CheckAddress(address) == nil && !slices.Contains(m.dnsNames, address) {
				names = append(names, address)
			}
		}
	}
	return append(names, m.dnsNames...)
}

// followNamesLoop announces this node's record again when it gains or loses a name of the cluster.
func (m *Mesh) followNamesLoop(ctx context.Context) error {
	clusterNames := m.directory.ClusterNames()
	for {
		changed := m.directory.CoreChanged()
		if current := m.directory.ClusterNames(); !slices.Equal(current, clusterNames) {
			clusterNames = current
			backoff.Wake(m.renamed)
		}
		if record := m.directory.RecordOf(m.id.Peer); record != nil && !slices.Equal(onlyNames(record.Addresses), m.announcedNames()) {
			m.republishRecord()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// ClusterNamesChanged returns a channel that receives a value after the result of Directory.ClusterNames has changed.
// It supports only one receiver.
func (m *Mesh) ClusterNamesChanged() <-chan struct{} { return m.renamed }

// namesToDial returns the name:port addresses at which to look for a voter that is not connected. Each dial resolves
// them again. The cluster's names are omitted while there is a leader: they lead to the voters that are connected
// already, which would repeat a handshake with every node for as long as one voter is down.
func (m *Mesh) namesToDial(voter identity.PeerID) []string {
	names := host.HostPorts(onlyNames(m.addressesOf(voter)))
	if len(names) == 0 || (!m.followsLeader() && !m.leads()) {
		return names
	}
	return slices.DeleteFunc(names, func(address string) bool {
		name, _, _ := net.SplitHostPort(address) // HostPorts has joined them
		return slices.Contains(m.directory.ClusterNames(), name)
	})
}

func onlyNames(multiaddrs []string) []string {
	return slices.DeleteFunc(slices.Clone(multiaddrs), func(a string) bool { return !directory.IsNamed(a) })
}
