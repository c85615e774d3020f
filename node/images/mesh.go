package images

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"muster/isolate"
	"muster/isolate/image"
	"muster/isolate/image/blob"
	"muster/node/feature"
	"muster/node/images/transfer"
	"muster/node/netmap"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// meshHolders implements Cluster.
type meshHolders struct {
	nodes  *directory.Directory
	client feature.Client
	terms  *feature.Terms
}

func (h meshHolders) Members() (all []Member) {
	for _, m := range h.nodes.Nodes() {
		if m.Labels[Label] != "" && m.Labels[peers.LeavingLabel] == "" {
			all = append(all, Member{Peer: string(m.Peer), Name: m.Name, Voter: h.nodes.IsVoter(m.Peer), Live: m.Alive})
		}
	}
	h.terms.Read(func(s *registry.State) {
		for i := range all {
			m := s.Member(all[i].Peer)
			all[i].Confined = s.Secured() && (m == nil || !registry.MayVote(m.GetRole()))
		}
	})
	return all
}

func (h meshHolders) Notify(ctx context.Context, peer string) error {
	if to, _ := h.nodes.Node(identity.PeerID(peer)); !to.Alive {
		return errNotConnected
	}
	_, err := h.client.Send(ctx, feature.Request{Method: http.MethodPost, Path: wakePath, Peer: peer}, nil)
	return err
}

var errNotConnected = errors.New("the node is not connected")

// imageCluster implements image.Cluster.
type imageCluster struct {
	*transfer.Transfers
	f *Feature
}

func (c imageCluster) Fill(ctx context.Context, d *blob.Download, holders []string, upstream blob.Upstream) error {
	err := c.Transfers.Fill(ctx, d, holders, upstream)
	_, local := errors.AsType[blob.StorageError](err)
	if err != nil && !local && ctx.Err() == nil && d.Ref.Scope == blob.PushedScope && len(holders) == 0 {
		return fmt.Errorf("%w (%w)", ErrLost, err)
	}
	return err
}

// quickLookupTimeout limits how long the start of a task with a cached image waits for the leader.
const quickLookupTimeout = 2 * time.Second

func (c imageCluster) LookupPushed(ctx context.Context, name string, wait bool) (*image.Source, error) {
	if !wait {
		if !c.f.hasLeader() {
			return nil, errors.New("the cluster has no leader")
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, quickLookupTimeout)
		defer cancel()
	}
	found, err := c.f.lookup(ctx, name)
	if isDenied(err) {
		return nil, fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	return found, err
}

// transferNetwork implements transfer.Network.
type transferNetwork struct {
	mesh    *p2p.Mesh
	network NetworkMap
	fetch   func(context.Context, ...netmap.Key) error
}

// Dial takes the address from the network map if it can. In a large cluster, the mesh would otherwise fetch the records
// of all members to find it, and without a leader it could not find it at all.
func (t transferNetwork) Dial(ctx context.Context, peer string) (net.Conn, error) {
	if m, _ := t.network.Map(); !m.HasWholeSite() && m.Nodes[netmap.NodeID(peer)] == nil {
		if err := t.fetch(ctx, netmap.NodeKey(netmap.NodeID(peer))); err != nil {
			return nil, err
		}
	}
	var addresses []string
	if m, _ := t.network.Map(); m.SameSite(netmap.NodeID(peer)) {
		if to := m.Nodes[netmap.NodeID(peer)]; to.Machine.IsValid() && len(to.Endpoints) > 0 {
			addresses = []string{netip.AddrPortFrom(to.Machine, to.Endpoints[0].Port()).String()}
		}
	}
	return t.mesh.DialAt(ctx, identity.PeerID(peer), addresses, transfer.Protocol)
}

// Site uses the network map, and returns only the local cell if the map lacks the rest of the site. If this node is not
// in the map, the site is the known nodes of this node's zone.
func (t transferNetwork) Site() (name string, others []string) {
	d, self := t.mesh.Directory(), t.mesh.ID()
	reported, _ := d.FeedState(time.Now()) // without a leader, only connected nodes count as alive
	if m, _ := t.network.Map(); m.Local() != nil {
		for id := range m.Nodes {
			if id == m.Self || !m.SameCell(id) {
				continue
			}
			if record, known := d.Node(identity.PeerID(id)); !known || record.Alive || !reported {
				others = append(others, string(id))
			}
		}
		return "site " + m.Local().Site, others
	}
	own, _ := d.Node(self)
	zone := own.Labels[peers.ZoneLabel]
	for _, m := range d.Nodes() {
		if m.Peer != self && m.Labels[Label] != "" && m.Labels[peers.ZoneLabel] == zone && (m.Alive || !reported) {
			others = append(others, string(m.Peer))
		}
	}
	return "zone " + zone, others
}

// SiteTrackers returns the voters of a large site, which are in every node's map.
func (t transferNetwork) SiteTrackers() []string {
	m, _ := t.network.Map()
	if _, others := t.Site(); m.HasWholeSite() && len(others) < netmap.CellSize {
		return nil
	}
	return slices.DeleteFunc(t.Voters(), func(voter string) bool { return !m.SameSite(netmap.NodeID(voter)) })
}

// Nearest puts the nodes at this site first, then those of this zone, and then the other live ones. Equally near nodes
// are in a different order on each node, which spreads the load.
func (t transferNetwork) Nearest(nodes []string) []string {
	d := t.mesh.Directory()
	m, _ := t.network.Map()
	own, _ := d.Node(t.mesh.ID())
	distance := func(peer string) int {
		switch record, _ := d.Node(identity.PeerID(peer)); {
		case m.SameSite(netmap.NodeID(peer)):
			return 0
		case record.Alive && record.Labels[peers.ZoneLabel] == own.Labels[peers.ZoneLabel]:
			return 1
		case record.Alive:
			return 2
		}
		return 3
	}
	nodes = transfer.Rank(string(own.Peer), nodes)
	slices.SortStableFunc(nodes, func(a, b string) int { return distance(a) - distance(b) })
	return nodes
}

func (t transferNetwork) Voters() (out []string) {
	for _, v := range t.mesh.Directory().LastVoters() {
		out = append(out, string(v))
	}
	return out
}

// Trusted accepts the nodes that may vote, because they can obtain the CA key anyway.
func (t transferNetwork) Trusted(peer string) bool {
	c := t.mesh.CertificateOf(identity.PeerID(peer))
	return c != nil && registry.MayVote(c.Role)
}
