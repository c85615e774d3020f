package p2p

import (
	"net/netip"
	"slices"
	"strings"

	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// Token returns a token that has the members' addresses but admits no node, because members do not store join secrets.
func (m *Mesh) Token() identity.Token { return m.TokenWith(identity.NewSecret()) }

// TokenWith builds a join token from a secret and the addresses of the live members. The token lists this node first,
// except that nodes that are reachable only through a relay come last among the addresses of their kind.
func (m *Mesh) TokenWith(secret []byte) identity.Token {
	var kinds addressKinds
	add := func(texts []string) {
		for _, text := range texts {
			a, err := ma.NewMultiaddr(text)
			if err != nil {
				continue
			}
			if hp, ok := host.FormatHostPort(a); ok {
				kinds.add(hp)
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
		add(n.Addresses)
	}
	return m.id.Token(secret, kinds.interleaved())
}

// addressKinds groups host:port addresses by the sites that can use them. Some sites allow only IPv6 or only port 443,
// and only DNS names outlast a change of address. Each kind must therefore fit into a token, and must be tried
// before the join times out.
type addressKinds [][]string

func (k *addressKinds) add(address string) {
	kind := func(a string) [3]bool {
		_, err := netip.ParseAddrPort(a)
		return [3]bool{strings.HasPrefix(a, "["), strings.HasSuffix(a, ":443"), err != nil}
	}
	i := slices.IndexFunc(*k, func(group []string) bool { return kind(group[0]) == kind(address) })
	if i < 0 {
		*k = append(*k, []string{address})
	} else if group := (*k)[i]; len(group) < identity.MaxTokenAddrs && !slices.Contains(group, address) {
		(*k)[i] = append(group, address)
	}
}

// interleaved returns the first address of each kind, then the second of each kind, and so on.
func (k addressKinds) interleaved() (addresses []string) {
	for i := range identity.MaxTokenAddrs {
		for _, group := range k {
			if i < len(group) {
				addresses = append(addresses, group[i])
			}
		}
	}
	return addresses
}
