package network

import (
	"context"
	"net/url"
	"slices"

	"muster/node/api/browse"
	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/node/peers"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// siteLink summarizes one node's paths to the nodes of another site.
type siteLink struct {
	Path      diagnose.Path `json:"path"`                    // the worst path: direct, relayed or unreachable
	RoundTrip float64       `json:"round_trip_ms,omitempty"` // on that path
	// Tunnel means that the paths carry task traffic. Otherwise the tunnel is idle, and the link describes the
	// connections between the daemons.
	Tunnel bool `json:"tunnel"`
}

// SiteOf returns the ID of a node's site.
func SiteOf(m *netmap.Map, peer identity.PeerID, zone string) string {
	if mapped := m.Nodes[netmap.NodeID(peer)]; mapped != nil {
		return mapped.Site
	}
	return browse.ZoneSite + zone
}

// siteLinks serves GET /muster/v1/network/links?site=ID&site=ID. It reports this node's links to the given sites. It
// sends no probes, so a site to which the node has no connection is omitted.
func (f *Feature) siteLinks(query url.Values) (siteLinksView, error) {
	links := map[string]siteLink{}
	severity := []diagnose.Path{diagnose.Direct, diagnose.Relayed, diagnose.Unreachable}
	add := func(site string, l siteLink) {
		old, seen := links[site]
		worse := slices.Index(severity, l.Path) > slices.Index(severity, old.Path)
		if slices.Contains(severity, l.Path) && slices.Contains(query["site"], site) &&
			(!seen || l.Tunnel == old.Tunnel && worse) {
			links[site] = l
		}
	}
	m := f.Map()
	if f.cfg.Machine.ClusterNetwork {
		ctx, cancel := context.WithTimeout(context.Background(), networkStatusTimeout)
		defer cancel()
		_, paths := f.tunnelStatus(ctx)
		for id, l := range paths {
			// An unresponsive node says nothing about the link to the other nodes of its site.
			if d, known := f.cfg.Mesh.Directory().Node(identity.PeerID(id)); !known || d.Alive {
				add(SiteOf(m, identity.PeerID(id), ""), siteLink{l.Path, l.RoundTrip, true})
			}
		}
	}
	for _, d := range f.cfg.Mesh.Directory().Nodes() {
		if via := f.cfg.Mesh.ConnectionType(d.Peer); via != "" && d.Alive {
			l := siteLink{Path: diagnose.Relayed, RoundTrip: diagnose.Milliseconds(d.RoundTrip)}
			if via == host.ViaDirect {
				l.Path = diagnose.Direct
			}
			add(SiteOf(m, d.Peer, d.Labels[peers.ZoneLabel]), l)
		}
	}
	self, _ := f.cfg.Mesh.Directory().Node(f.cfg.Mesh.ID()) // without a record, the node has no zone
	return siteLinksView{Site: SiteOf(m, f.cfg.Mesh.ID(), self.Labels[peers.ZoneLabel]), Links: links}, nil
}

type siteLinksView struct {
	Links map[string]siteLink `json:"links"`
	Site  string              `json:"site"`
}
