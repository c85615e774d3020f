package network

import (
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"time"

	"muster/consensus"
	"muster/node/config"
	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/node/network/replica"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// taskFetchTimeout limits how long the start of a task, or a download for it, waits for entries of the map.
const taskFetchTimeout = 30 * time.Second

// extent decides how much of the map this node accepts. The follower also considers the quorum and the ingress.
func (f *Feature) extent() Extent {
	process := f.paths.ProcessStatus()
	// A muster-net process that has not been replaced may be too old to request what a partial map lacks.
	outdated := process.Running && (process.Error != "" || process.Starting && f.Map().Scope == nil)
	// A trusted node checks the claims of all confined nodes against the map; see trackAgents.
	trusted := f.cfg.Users.Secured() && !f.cfg.Peers.SelfConfined()
	switch setting := f.cfg.Node.NetworkMap; {
	case outdated, trusted, setting == config.MapWhole, f.cfg.Node.Role == registry.RoleGateway:
		return WholeExtent
	case setting == config.MapPartial:
		return PartialExtent
	}
	return AutoExtent
}

// inQuorum is like Peers.InQuorum. That counts every node whose Raft has not started yet, and signals no change if the
// node then turns out to be no member. Until Raft runs, a node therefore keeps the kind of map that it has.
func (f *Feature) inQuorum() (bool, <-chan struct{}) {
	stopped := f.cfg.Peers.QuorumRole() == consensus.Stopped
	member, changed := f.cfg.Peers.InQuorum()
	if m := f.Map(); stopped {
		member = m.Scope == nil && m.Local() != nil
	}
	return member, changed
}

// Fetch waits until the node's map covers the keys, and the kernel's rules reflect it.
func (f *Feature) Fetch(ctx context.Context, keys ...netmap.Key) error {
	if f.Map().Scope == nil {
		return nil
	}
	if err := f.follower.Fetch(ctx, keys...); err != nil || f.rules == nil {
		return err
	}
	f.rules.Sync()
	return nil
}

// WholeMap returns the whole map for display. Without a leader, it returns the part that the node has.
func (f *Feature) WholeMap() *netmap.Map {
	ctx, cancel := context.WithTimeout(context.Background(), networkStatusTimeout)
	defer cancel()
	if err := f.follower.FetchWhole(ctx); err != nil {
		f.cfg.Log.Debug("failed to fetch the whole network map", "err", err)
	}
	return f.Map()
}

// fetchForDiagnosis fetches the node or service that a request names. If that fails, the response shows it as missing.
func (f *Feature) fetchForDiagnosis(query url.Values) {
	var keys []netmap.Key
	for _, peer := range []string{query.Get("peer"), query.Get("peers")} {
		if peer != "" && peer != diagnose.AllPeers && peer != diagnose.NoPeers {
			keys = append(keys, netmap.NodeKey(netmap.NodeID(peer)))
		}
	}
	for _, name := range []string{query.Get("service"), query.Get("name")} {
		if name != "" {
			keys = append(keys, netmap.NameKey(name))
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), networkStatusTimeout)
	defer cancel()
	if err := f.Fetch(ctx, keys...); err != nil {
		f.cfg.Log.Debug("failed to fetch entries of the network map", "err", err)
	}
}

// ServeLookup answers a member's request on LookupProtocol.
func (f *Feature) ServeLookup(ctx context.Context, s host.Stream) error {
	if !f.mayLookUp(s.RemotePeer()) {
		return errors.Join(peers.ErrNotMember, s.Reset())
	}
	return f.lookups.serve(ctx, s, netmap.NodeID(s.RemotePeer()))
}

// mayLookUp also accepts the nodes in a voter's map. After a restart, the voter applies its log only once it has a
// leader, so its replicated state lacks the members that joined after the last snapshot.
func (f *Feature) mayLookUp(peer identity.PeerID) bool {
	m := f.Map()
	return f.isMember(peer) || m.Nodes[netmap.NodeID(peer)] != nil && slices.Contains(f.leader.cluster.Voters(), m.Self)
}

func (f *Feature) lookUp(ctx context.Context, keys []netmap.Key) (replica.Entries, error) {
	return lookUpAtAny(ctx, f.voters(), func(ctx context.Context, voter netmap.NodeID) (net.Conn, error) {
		return f.cfg.Mesh.DialEarly(ctx, identity.PeerID(voter), LookupProtocol)
	}, keys)
}

func (f *Feature) voters() (ids []netmap.NodeID) {
	for _, voter := range f.cfg.Mesh.Directory().LastVoters() {
		ids = append(ids, netmap.NodeID(voter))
	}
	return ids
}
