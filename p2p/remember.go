package p2p

import (
	"maps"
	"slices"
	"time"

	"muster/p2p/directory"
	"muster/p2p/identity"
)

const (
	savePeersInterval = 2 * time.Second // minimum time between saves; unchanged files are not rewritten
)

// loadPeers loads the member addresses saved by an earlier run. They let the node connect before it has received the
// directory.
func (m *Mesh) loadPeers() {
	known, err := directory.LoadPeers(m.cfg.Dir)
	if err != nil {
		m.log.Warn("failed to load saved peers", "err", err)
	}
	for p, addrs := range known {
		id, err := p.Decode()
		if err != nil || p == m.id.Peer {
			continue
		}
		m.host.Sightings.Note(p, addrs, time.Now())
		m.former.Note(map[identity.PeerID][]string{p: addrs}, time.Now())
		m.host.NoteAddresses(id, addrs)
	}
}

// Met reports whether this node knows another member, or knew one before it restarted.
func (m *Mesh) Met() bool {
	return m.host.Sightings.Any() || len(m.directory.Nodes()) > 1
}

// savePeers saves the known leadership and up to directory.MaxRemembered member addresses. Voters come first, then the
// other current members, then members that have dropped out of the directory.
func (m *Mesh) savePeers() {
	if err := m.directory.Save(m.cfg.Dir); err != nil {
		m.log.Warn("not remembered", "err", err)
	}
	all := m.directory.Addresses()
	l, _ := m.directory.Leadership()
	peers := slices.DeleteFunc(slices.Clone(l.Voters), func(p identity.PeerID) bool { return all[p] == nil })
	peers = append(peers, slices.Sorted(maps.Keys(all))...)
	for _, p := range m.former.Except(all, time.Now()) {
		all[p] = m.former.Addresses(p)
		peers = append(peers, p)
	}
	known := map[identity.PeerID][]string{}
	for _, p := range peers {
		if len(known) < directory.MaxRemembered {
			known[p] = all[p]
		}
	}
	if len(known) == 0 {
		return
	}
	if err := directory.SavePeers(m.cfg.Dir, known); err != nil {
		m.log.Warn("failed to save peers", "err", err)
	}
}
