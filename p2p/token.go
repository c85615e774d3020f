package p2p

import (
	"slices"

	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// Token returns a token that has the members' addresses but admits no node, because members do not store join secrets.
func (m *Mesh) Token() identity.Token { return m.TokenWith(identity.NewSecret()) }

// TokenWith builds a join token from a secret and the addresses of the live members. The token lists this node first,
// except that nodes that are reachable only through a relay always come last.
func (m *Mesh) TokenWith(secret []byte) identity.Token {
	var addrs []string
	add := func(texts []string) {
		for _, text := range texts {
			a, err := ma.NewMultiaddr(text)
			if err != nil {
				continue
			}
			if hp, ok := host.FormatHostPort(a); ok && !slices.Contains(addrs, hp) {
				addrs = append(addrs, hp)
			}
		}
	}
	nodes := slices.DeleteFunc(m.directory.Nodes(), func(n directory.Node) bool { return !n.Alive || n.Peer == m.id.Peer })
	relayed := func(n directory.Node) bool { return n.Reach == directory.ReachRelayed }
	mine := directory.Node{Addresses: m.Addresses(), Reach: m.reach.Reachability()}
	nodes = append([]directory.Node{mine}, nodes...)
	slices.SortStableFunc(nodes, func(a, b directory.Node) int {
		switch {
		case relayed(a) == relayed(b):
			return 0
		case relayed(b):
			return -1
		}
		return 1
	})
	for _, n := range nodes {
		if len(addrs) < identity.MaxTokenAddrs {
			add(n.Addresses)
		}
	}
	return m.id.Token(secret, addrs)
}
