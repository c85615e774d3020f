package node

import (
	"context"
	"time"

	"muster/node/config"
	"muster/node/migrate"
	"muster/offers/registry"
	"muster/p2p"
	"muster/p2p/host"
	"muster/p2p/identity"
)

const (
	shutdownProtocol = "shutdown/1"
	shutdownTimeout  = 10 * time.Second // covers an election
)

// ReportShutdown notifies the leader that the tasks of this node are being killed. The daemon must have stopped.
func ReportShutdown(ctx context.Context, cfg config.Config) error {
	if !identity.HasMembership(cfg.IdentityDir()) {
		return nil
	}
	mesh, err := p2p.New(p2p.Config{
		Dir: cfg.IdentityDir(), NoMDNS: true, MayLead: registry.MayVote, Releases: migrate.ReleaseRule(),
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	return mesh.NotifyLeader(ctx, shutdownProtocol)
}

// serveShutdown handles ReportShutdown. A member can report only itself.
func (n *Node) serveShutdown(_ context.Context, s host.Stream) {
	defer s.Close()
	peer := string(s.RemotePeer())
	if !n.peers.IsTemporary(peer) {
		n.services.ExpectReboot(peer, time.Now().Add(n.policy.WithDefaults().AgentTimeout))
	}
	if n.master.NotifyShutdown(peer) {
		_, err := s.Write([]byte{1})
		n.logStreamClosed(shutdownProtocol, s, err)
	}
}
