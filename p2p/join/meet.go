package join

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// RediscoverMembers finds the current addresses of the cluster's members and saves them for the stopped node in dir.
// This is needed when all members that the node knew have moved. RediscoverMembers contacts the addresses in a join
// token and returns the number of members found. The token may have expired, because RediscoverMembers only performs
// handshakes.
//
// RediscoverMembers returns ErrOtherCluster if the token is for another cluster, and ErrRemoved if the members report
// that the node was removed.
func RediscoverMembers(ctx context.Context, dir, token string, cfg Config) (int, error) {
	t, err := identity.ParseToken(token)
	if err != nil {
		return 0, fmt.Errorf("meet: %w", err)
	}
	id, err := identity.Load(dir)
	if err != nil {
		return 0, fmt.Errorf("meet: %w", err)
	}
	if id.Cluster != t.Cluster() {
		return 0, fmt.Errorf("contact members: the token %w", identity.ErrOtherCluster)
	}
	h, err := host.NewLibp2p(host.Libp2pConfig{Key: id.Key, Transports: cfg.transports()})
	if err != nil {
		return 0, fmt.Errorf("meet: %w", err)
	}
	defer h.Close()
	j := &joiner{host: h, token: t, cfg: cfg, log: slog.New(slog.DiscardHandler)}
	known, err := j.findMembers(ctx, id)
	if len(known) == 0 {
		return 0, fmt.Errorf("contact members: none was found at the token's addresses: %w", err)
	}
	found := len(known)
	before, _ := directory.LoadPeers(dir) // an unreadable file is overwritten
	for p, addrs := range before {
		if known[p] == nil && len(known) < directory.MaxSavedPeers {
			known[p] = addrs
		}
	}
	return found, directory.SavePeers(dir, known)
}

// findMembers returns the members that respond at the token's addresses.
func (j *joiner) findMembers(ctx context.Context, id *identity.Identity) (map[identity.PeerID][]string, error) {
	known := map[identity.PeerID][]string{}
	var errs []error
	for _, a := range j.token.Addresses {
		for info, err := range host.DiscoverPeers(ctx, j.host, a, j.cfg.transports()) {
			if err == nil {
				err = j.greetMember(ctx, id, info)
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", a, err))
				continue
			}
			for _, addr := range info.Addrs {
				known[identity.PeerOf(info.ID)] = append(known[identity.PeerOf(info.ID)], addr.String())
			}
		}
	}
	return known, errors.Join(errs...)
}

// greetMember returns an error unless a peer is another member and accepts this node.
func (j *joiner) greetMember(ctx context.Context, id *identity.Identity, info peer.AddrInfo) error {
	if info.ID == j.host.ID() {
		return host.ErrSelf
	}
	ctx, cancel := context.WithTimeout(ctx, host.ConnectTimeout)
	defer cancel()
	if err := j.host.Connect(ctx, info); err != nil {
		return fmt.Errorf("%w: %w", host.ErrUnreachable, err)
	}
	if _, err := j.verifyMember(ctx, info.ID); err != nil {
		return err
	}
	var theirs host.Hello
	mine := host.Hello{Release: j.cfg.Releases.Own}
	mine.Cluster, mine.Certificate = id.Cluster, id.Credential()
	err := j.call(ctx, info.ID, host.HelloProtocol, host.MaxHello, mine, &theirs)
	if err == nil && theirs.Refusal != nil {
		err = theirs.Refusal.Err()
	}
	return err
}
