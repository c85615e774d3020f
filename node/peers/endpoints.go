package peers

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strings"

	"muster/node/apitypes/address"
	"muster/node/config"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/host"
)

// APIsLabel is address.APIsLabel.
const APIsLabel = address.APIsLabel

// maxEndpointNodes limits the nodes in Endpoints, because every node of a large cluster may be able to vote.
const maxEndpointNodes = 16

// FormatAPIs returns the value of APIsLabel, or "" if the node serves only its own machine. addresses is the result of
// Config.APIAddresses, and name is the node's own DNS name or "".
func FormatAPIs(addresses []string, name string) (label string) {
	addresses = slices.DeleteFunc(slices.Clone(addresses), isLocalOnly)
	if len(addresses) == 0 {
		return ""
	}
	label = strings.Join(addresses, ",")
	_, port, _ := net.SplitHostPort(addresses[0]) // validated with the settings
	if named := net.JoinHostPort(config.CanonicalName(name), port) + "," + label; name != "" && len(named) <= MaxLabelLength {
		return named
	}
	return label
}

// isLocalOnly reports whether an ip:port address cannot be dialed from another machine.
func isLocalOnly(hostPort string) bool {
	at, err := netip.ParseAddrPort(hostPort)
	return err == nil && (at.Addr().IsLoopback() || at.Addr().IsUnspecified())
}

func hasName(hostPort string) bool {
	_, err := netip.ParseAddrPort(hostPort)
	return err != nil
}

// mayReceiveCredentials reports whether clients may choose a node by themselves. The directory gives a confined node the
// role in its certificate.
func mayReceiveCredentials(d directory.Node) bool { return registry.MayVote(d.Labels[RoleLabel]) }

// apisOf returns NodeView.APIs.
func apisOf(d directory.Node) []string {
	addresses := strings.FieldsFunc(cmp.Or(d.Labels[APIsLabel], d.API), func(r rune) bool { return r == ',' })
	return slices.DeleteFunc(addresses, func(a string) bool {
		// The certificate of a worker does not cover the name that it advertises.
		return isLocalOnly(a) || (hasName(a) && !mayReceiveCredentials(d))
	})
}

// Endpoints returns the ways to reach the cluster. It needs no leader, and contacts no other node.
func (p *Peers) Endpoints() Endpoints {
	d := p.mesh.Directory()
	nodes := d.SharedNodesWithRole(registry.MayVote)
	voters := d.LastVoters()
	return listEndpoints(nodes, func(n directory.Node) bool { return slices.Contains(voters, n.Peer) }, d.ClusterNames())
}

// listEndpoints returns the endpoints of nodes, which are sorted by name and which it modifies.
func listEndpoints(nodes []directory.Node, isVoter func(directory.Node) bool, names []string) Endpoints {
	nodes = slices.DeleteFunc(nodes, func(n directory.Node) bool { return !mayReceiveCredentials(n) })
	putFirst(nodes, isVoter)
	nodes = nodes[:min(len(nodes), maxEndpointNodes)]
	putFirst(nodes, func(n directory.Node) bool { return n.Alive })

	var clusterAPI, api, mesh []string
	for _, n := range nodes {
		own, nodeMesh := apisOf(n), host.HostPorts(n.Addresses)
		if len(own) > 0 {
			_, port, _ := net.SplitHostPort(own[0]) // a node that may vote is trusted
			for _, name := range names {
				clusterAPI = append(clusterAPI, net.JoinHostPort(name, port))
			}
		} else if n.API != "" && MachineAddress(n).IsLoopback() { // one machine runs the whole cluster
			own = []string{n.API}
		}
		api = append(api, own...)
		mesh = append(mesh, nodeMesh...)
	}
	return Endpoints{API: namesFirst(append(clusterAPI, api...)), Mesh: namesFirst(mesh), Names: append([]string{}, names...)}
}

// namesFirst returns the distinct addresses, starting with those that have a DNS name. The result is not nil.
func namesFirst(addresses []string) []string {
	distinct := []string{}
	for _, a := range addresses {
		if !slices.Contains(distinct, a) {
			distinct = append(distinct, a)
		}
	}
	putFirst(distinct, hasName)
	return distinct
}

// putFirst moves the matching elements to the front, and otherwise keeps the order.
func putFirst[T any](list []T, matches func(T) bool) {
	rank := func(element T) int {
		if matches(element) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(rank(a), rank(b)) })
}

// LeaderAPI returns the address of the leader's API for a client at the given address, or "" if no leader is known.
func (p *Peers) LeaderAPI(client netip.Addr) string {
	d, _ := p.mesh.Directory().Node(p.Leadership().Leader)
	return apiFor(d, client)
}

// apiFor gives a client on a private network the machine's own address instead of the one that follows from
// advertise_ip, because a NAT may not forward connections from inside.
func apiFor(d directory.Node, client netip.Addr) string {
	advertised, err := netip.ParseAddrPort(d.API)
	if err != nil || (!client.IsPrivate() && !client.IsLoopback()) {
		return d.API
	}
	isAdvertised := func(a netip.AddrPort) bool { return a.Addr() == advertised.Addr() }
	if own := address.API(d); own.IsValid() && slices.ContainsFunc(UDPAddresses(d.Addresses), isAdvertised) {
		return own.String()
	}
	return d.API
}
