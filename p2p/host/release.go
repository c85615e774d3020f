package host

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	"github.com/multiformats/go-multistream"
	"google.golang.org/protobuf/encoding/protodelim"

	"muster/offers/lib/shorten"
	"muster/p2p/identity"
)

const maxReleaseName = 32 // in bytes

// Release identifies the release of a binary. Unlike the labels in a node's record, it does not change during a trial.
type Release struct {
	Name   string `json:"name"`
	Format int    `json:"format"` // increases with each release
}

// ReleaseRule decides which releases may share a cluster with this one. Of two nodes, the newer one decides. The zero
// value accepts every peer.
type ReleaseRule struct {
	Own    Release
	Oldest Release // the oldest release that is accepted

	// Infer returns the release of a peer that does not state one, given the protocol IDs that the peer serves.
	Infer func(protocols []string) Release
}

// OldReleaseError is the reason for rejecting a node whose release is too old. It wraps ErrOldRelease.
type OldReleaseError struct {
	Node         string // the node's name
	Release, Own string // the names of its release and of this one
}

func (e OldReleaseError) Error() string {
	return fmt.Sprintf("node %s runs muster %s, which cannot share a cluster with %s: stop its daemon, "+
		"install %[3]s by hand, and start it; it keeps its data", e.Node, e.Release, e.Own)
}

func (OldReleaseError) Unwrap() error { return ErrOldRelease }

// Check returns an OldReleaseError if the named node at the other end of conn is too old. stated is the release in its
// message, if any. Every other error wraps ErrUnreachable.
func (r ReleaseRule) Check(ctx context.Context, conn network.Conn, node string, stated Release) error {
	theirs := stated
	if stated.Format == 0 && r.Infer != nil {
		protocols, err := requestProtocols(ctx, conn)
		if err != nil {
			return fmt.Errorf("%w: identify the release of %s: %w", ErrUnreachable, node, err)
		}
		theirs = r.Infer(protocols)
	}
	if theirs.Format < r.Oldest.Format {
		return OldReleaseError{Node: node, Release: shorten.Text(theirs.Name, maxReleaseName), Own: r.Own.Name}
	}
	return nil
}

// requestProtocols returns the protocols that the process at the other end of conn serves. It bypasses libp2p's
// identify service, which caches results by peer instead of by process, and hides failures.
func requestProtocols(ctx context.Context, conn network.Conn) ([]string, error) {
	s, err := conn.NewStream(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Reset() // only the first message has protocols
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if err := s.SetProtocol(identify.ID); err != nil {
		return nil, err
	}
	var response pb.Identify
	negotiated := bufio.NewReader(multistream.NewMSSelect(s, identify.ID))
	err = protodelim.UnmarshalOptions{MaxSize: MaxHello}.UnmarshalFrom(negotiated, &response)
	return response.GetProtocols(), err
}

// oldReleases holds the members whose latest handshake was rejected because of their release.
type oldReleases struct {
	mu sync.Mutex
	of map[identity.PeerID]OldReleaseError
}

// add reports whether no member was listed before.
func (o *oldReleases) add(p identity.PeerID, reason OldReleaseError) (first bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	first = len(o.of) == 0
	if first {
		o.of = map[identity.PeerID]OldReleaseError{}
	}
	o.of[p] = reason
	return first
}

func (o *oldReleases) remove(p identity.PeerID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.of, p)
}

// Releases returns Config.Releases.
func (h *Host) Releases() ReleaseRule { return h.cfg.Releases }

// OldReleases returns the members whose latest handshake this node has rejected because of their release.
func (h *Host) OldReleases() map[identity.PeerID]OldReleaseError {
	h.oldReleases.mu.Lock()
	defer h.oldReleases.mu.Unlock()
	return maps.Clone(h.oldReleases.of)
}

// checkRelease applies Config.Releases to the member with the verified certificate c.
func (h *Host) checkRelease(conn network.Conn, theirs Hello, c *identity.Certificate) error {
	ctx, cancel := context.WithTimeout(h.ctx, h.directory.ExtendTimeout(handshakeTimeout))
	defer cancel()
	err := h.cfg.Releases.Check(ctx, conn, c.Name, theirs.Release)
	if err == nil {
		h.oldReleases.remove(c.Peer)
		return nil
	}
	old, tooOld := errors.AsType[OldReleaseError](err)
	if !tooOld {
		return errors.Join(err, conn.Close())
	}

	h.roster.evictIdle(conn.RemotePeer()) // the member may have run a newer release before
	if h.oldReleases.add(c.Peer, old) {
		h.log.Error("rejecting members that run an old release; `muster status` lists all of them", "err", err)
	}
	return err
}
