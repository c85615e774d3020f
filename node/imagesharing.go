package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"muster/isolate/image"
	"muster/isolate/image/blob"
	"muster/node/config"
	"muster/node/network/netmap"
	"muster/node/peers"
	"muster/node/pushed"
	"muster/node/transfer"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/telemetry/metrics"
)

// imagesLabel marks a node that exchanges image layers with other nodes and can hold pushed images.
const imagesLabel = "images"

// imageSharing holds the components that move images between nodes. See transfer/DESIGN.md and pushed/DESIGN.md.
type imageSharing struct {
	catalog   *pushed.Catalog
	transfers *transfer.Transfers // nil if this node has no image store
	holder    *pushed.Holder      // nil if this node has no image store
}

func (n *Node) newImageSharing() (*imageSharing, error) {
	s := &imageSharing{catalog: pushed.NewCatalog(pushed.Cluster{
		Read: n.quorum.Read, Propose: n.leader.Propose, Members: n.imageHolderCandidates, Notify: n.wakeImageHolder,
	}, n.log)}
	n.leader.SetImageCatalog(s.catalog)
	store := n.machine.Images
	if store == nil {
		return s, nil
	}
	rate, err := mesos.ParseBytes(cmp.Or(n.cfg.Images.DownloadRate, "0B"))
	if err != nil {
		return nil, fmt.Errorf("%w: image_download_rate: %w", config.ErrConfig, err)
	}
	var files *blob.Store
	if n.machine.ShareFetches != nil {
		files, err = n.machine.ShareFetches(func(ctx context.Context, d *blob.Download, upstream blob.Upstream) error {
			return s.transfers.Fill(ctx, d, nil, upstream)
		})
		if err != nil {
			return nil, err
		}
	}
	s.transfers = transfer.New(transfer.Config{
		Self: string(n.mesh.ID()), Network: transferNetwork{n}, Files: files,
		Blobs: store.Blobs(), Lookup: store.Lookup, Rate: int64(rate), Log: n.log,
	})
	s.holder = pushed.NewHolder(store, n.leader.SyncImages, n.log)
	store.SetCluster(imageCluster{s.transfers, n})
	return s, nil
}

func (n *Node) serveTransfer(ctx context.Context, s host.Stream) {
	n.logStreamClosed(transfer.Protocol, s, n.images.transfers.Serve(ctx, s, string(s.RemotePeer())))
}

func (n *Node) imageGauges(emit metrics.Emit) {
	if n.images.transfers == nil {
		return
	}
	s := n.images.transfers.Stats()
	emit("images/bytes_from_site", float64(s.FromSite))
	emit("images/bytes_from_outside", float64(s.FromOutside))
	emit("images/bytes_served", float64(s.Served))
	emit("images/corrupt_transfers", float64(s.Corrupt))
}

func (n *Node) imageHolderCandidates() (all []pushed.Member) {
	d := n.mesh.Directory()
	for _, m := range d.Nodes() {
		if m.Labels[imagesLabel] != "" && m.Labels[peers.LeavingLabel] == "" {
			all = append(all, pushed.Member{Peer: string(m.Peer), Name: m.Name, Voter: d.IsVoter(m.Peer), Live: m.Alive})
		}
	}
	return all
}

const wakeHolderPath = imagesPath + "/wake" // served only to members

func (n *Node) wakeImageHolder(ctx context.Context, peer string) error {
	if peer == string(n.mesh.ID()) && n.images.holder != nil {
		n.images.holder.Wake()
		return nil
	}
	to, _ := n.mesh.Directory().Node(identity.PeerID(peer))
	response, err := n.peers.Request(ctx, http.MethodPost, &url.URL{Path: wakeHolderPath}, to)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// imageCluster implements image.Cluster.
type imageCluster struct {
	*transfer.Transfers
	n *Node
}

func (c imageCluster) Fill(ctx context.Context, d *blob.Download, holders []string, upstream blob.Upstream) error {
	err := c.Transfers.Fill(ctx, d, holders, upstream)
	_, local := errors.AsType[blob.StorageError](err)
	if err != nil && !local && ctx.Err() == nil && d.Ref.Scope == blob.PushedScope && len(holders) == 0 {
		return fmt.Errorf("%w (%w)", pushed.ErrLost, err)
	}
	return err
}

// quickLookupTimeout limits how long the start of a task with a cached image waits for the leader.
const quickLookupTimeout = 2 * time.Second

func (c imageCluster) LookupPushed(ctx context.Context, name string, wait bool) (*image.Source, error) {
	d := c.n.mesh.Directory()
	if !wait {
		if _, term := c.n.master.Leading(); term == 0 && !d.Led(time.Now()) {
			return nil, errors.New("the cluster has no leader")
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, quickLookupTimeout)
		defer cancel()
	}
	if leader, known := d.Node(d.Leader()); known && leader.Labels[imagesLabel] == "" && leader.Peer != c.n.mesh.ID() {
		return nil, nil // the leader runs an earlier release
	}
	return c.n.leader.LookupImage(ctx, name)
}

// transferNetwork implements transfer.Network.
type transferNetwork struct{ n *Node }

// Dial takes the address from the network map if it can. In a large cluster, the mesh would otherwise fetch the records
// of all members to find it, and without a leader it could not find it at all.
func (t transferNetwork) Dial(ctx context.Context, peer string) (net.Conn, error) {
	var addresses []string
	if m, _ := t.n.network.Local.Map(); m.SameSite(netmap.NodeID(peer)) {
		if to := m.Nodes[netmap.NodeID(peer)]; to.Machine.IsValid() && len(to.Endpoints) > 0 {
			addresses = []string{netip.AddrPortFrom(to.Machine, to.Endpoints[0].Port()).String()}
		}
	}
	return t.n.mesh.DialAt(ctx, identity.PeerID(peer), addresses, transfer.Protocol)
}

// Site uses the network map. If this node is not in it, the site is the known nodes of this node's zone.
func (t transferNetwork) Site() (name string, others []string) {
	d, self := t.n.mesh.Directory(), t.n.mesh.ID()
	reported, _ := d.Feed(time.Now()) // without a leader, only connected nodes count as alive
	if m, _ := t.n.network.Local.Map(); m.Local() != nil {
		for id := range m.Nodes {
			if id == m.Self || !m.SameSite(id) {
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
		if m.Peer != self && m.Labels[imagesLabel] != "" && m.Labels[peers.ZoneLabel] == zone && (m.Alive || !reported) {
			others = append(others, string(m.Peer))
		}
	}
	return "zone " + zone, others
}

// Nearest puts the nodes at this site first, then those of this zone, and then the other live ones. Equally near nodes
// are in a different order on each node, which spreads the load.
func (t transferNetwork) Nearest(nodes []string) []string {
	d := t.n.mesh.Directory()
	m, _ := t.n.network.Local.Map()
	own, _ := d.Node(t.n.mesh.ID())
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
	for _, v := range t.n.mesh.Directory().LastVoters() {
		out = append(out, string(v))
	}
	return out
}

// Trusted accepts the nodes that may vote, because they can obtain the CA key anyway.
func (t transferNetwork) Trusted(peer string) bool {
	c := t.n.mesh.CertificateOf(identity.PeerID(peer))
	return c != nil && registry.MayVote(c.Role)
}
