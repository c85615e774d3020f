package join

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"syscall"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/host"
	"muster/p2p/identity"
)

// Client sends requests to members using the identity of a stopped node. It does not listen or announce anything, so
// that other nodes do not consider the node alive.
type Client struct {
	joiner
	id *identity.Identity
}

// NewClient returns a Client for the node in dir, which must be a member.
func NewClient(dir string, cfg Config) (*Client, error) {
	id, err := identity.Load(dir)
	if err != nil {
		return nil, fmt.Errorf("visit: %w", err)
	}
	h, err := host.NewLibp2p(host.Libp2pConfig{Key: id.Key, Transports: cfg.transports(), Relayed: true})
	if err != nil {
		return nil, fmt.Errorf("visit: %w", err)
	}
	return &Client{joiner{host: h, self: id.Peer, cfg: cfg, log: slog.New(slog.DiscardHandler)}, id}, nil
}

// Close closes the Client's connections.
func (v *Client) Close() error { return v.host.Close() }

// Dial opens a stream for the named protocol to a member, trying each address in addrs. It returns host.ErrUnreachable
// if the member responds at no address, and an error such as host.ErrRemoved if the member rejects the node.
func (v *Client) Dial(ctx context.Context, to identity.PeerID, addrs []string, name string) (host.Stream, error) {
	p, err := to.Decode()
	if err != nil {
		return nil, err
	}
	at := peer.AddrInfo{ID: p}
	for _, text := range addrs {
		if a, err := ma.NewMultiaddr(text); err == nil {
			at.Addrs = append(at.Addrs, a)
		}
	}
	if err := v.host.Connect(ctx, at); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", host.ErrUnreachable, to.Short(), err)
	}
	var theirs host.Hello
	mine := host.Hello{Introduction: v.id.Introduction(), Release: v.cfg.Releases.Own}
	err = v.call(ctx, p, host.HelloProtocol, host.MaxHello, mine, &theirs)
	if err == nil && theirs.Refusal != nil {
		err = theirs.Refusal.Err()
	}
	if err != nil {
		return nil, err
	}
	proto := protocol.ID("/muster/" + v.id.Cluster + "/" + name)
	s, err := v.host.NewStream(ctx, p, proto)
	if err != nil {
		return nil, host.DialError(p, proto, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	if err := host.ReadStreamStatus(s); err != nil {
		_ = s.Reset()
		return nil, host.DialError(p, proto, err)
	}
	return host.AsStream(s), nil
}

// AllConnectionsRefused reports whether TCP connections to all of addrs are refused, which proves that no daemon is
// running there. It returns false after a timeout, because other nodes may still be able to reach the machine.
func AllConnectionsRefused(ctx context.Context, addrs []string) bool {
	asked := 0
	for _, a := range host.DirectAddrs(addrs) {
		if _, err := a.ValueForProtocol(ma.P_TCP); err != nil {
			continue
		}
		at, ok := host.FormatHostPort(a)
		if !ok {
			continue
		}
		asked++
		c, err := new(net.Dialer).DialContext(ctx, "tcp", at)
		if err == nil {
			c.Close()
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return false
		}
	}
	return asked > 0
}
