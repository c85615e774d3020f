package nameserver

import (
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"muster/node/netmap"
	"muster/node/network/dns/record"
)

// privateDomains lists domains that do not exist in the public DNS. The list covers RFC 6761, RFC 6762 and RFC 8375,
// domains that ICANN has reserved or withheld, and the default domains of routers and Linux distributions.
var privateDomains = []string{
	"test.", "example.", "invalid.", "local.", "home.arpa.", "internal.", "home.", "corp.", "lan.", "localdomain.",
}

// isResolvableHostname reports whether a member's host name is eligible to be resolved by this DNS server.
func isResolvableHostname(hostname string) bool {
	name := strings.ToLower(dns.Fqdn(hostname))
	_, notAddress := netip.ParseAddr(hostname)
	return notAddress != nil && record.IsValidName(name) && !strings.HasPrefix(name, "localhost.")
}

func (x *mapIndex) buildHosts() map[string][]netmap.NodeID {
	hosts := map[string][]netmap.NodeID{}
	for id, n := range x.Nodes {
		if isResolvableHostname(n.Hostname) {
			name := strings.ToLower(dns.Fqdn(n.Hostname))
			hosts[name] = append(hosts[name], id)
		}
	}
	return hosts
}

func (x *mapIndex) buildPointers() map[netip.Addr]string {
	pointers := map[netip.Addr]string{}
	for name, ids := range x.hosts() {
		if len(ids) == 1 {
			pointers[x.Nodes[ids[0]].Address()] = name
		}
	}
	return pointers
}

// hostNode returns the node with the given host name. If several nodes share the name, it prefers the local node, and
// then the only such node at the local site. In any other case, the name is ambiguous and is not resolved.
func (x *mapIndex) hostNode(name string) (id netmap.NodeID, found bool) {
	ids := x.hosts()[name]
	if slices.Contains(ids, x.Self) {
		return x.Self, true
	}
	if len(ids) > 1 {
		ids = slices.DeleteFunc(slices.Clone(ids), func(id netmap.NodeID) bool { return !x.SameSite(id) })
	}
	if len(ids) != 1 || x.Local() == nil {
		return "", false
	}
	return ids[0], true
}

// hostAddresses returns the address, if any, at which this node can reach the host-network tasks of the given node.
func (x *mapIndex) hostAddresses(id netmap.NodeID) []netip.Addr {
	if at := (record.Location{Node: id, Address: x.Nodes[id].Machine}).TaskAddress(x.Map); at.IsValid() {
		return []netip.Addr{at}
	}
	return nil
}

// containerHostname matches the default host name that isolate/network gives a container with a cluster address.
var containerHostname = regexp.MustCompile(`^[0-9a-f]{8}-(\d+)-(\d+)-(\d+)-(\d+)$`)

// containerAddress returns the address in a container's host name.
func (x *mapIndex) containerAddress(label string) (ip netip.Addr, found bool) {
	match := containerHostname.FindStringSubmatch(label)
	if match == nil {
		return ip, false
	}
	ip, err := netip.ParseAddr(strings.Join(match[1:], "."))
	return ip, err == nil && x.Ranges.Contains(ip)
}

// answerHostOrForward answers an address query for a member's host name, and forwards any other query.
func (h *handler) answerHostOrForward(network string, q *dns.Msg, x *mapIndex) *dns.Msg {
	name, kind := strings.ToLower(q.Question[0].Name), q.Question[0].Qtype
	if kind != dns.TypeA && kind != dns.TypeAAAA || checkQuery(q) != dns.RcodeSuccess {
		return h.forwarder.forward(network, q)
	}
	x, certain := h.fetchHost(x, name)
	id, found := x.hostNode(name)
	if !found || len(x.hostAddresses(id)) == 0 || mayBePublic(name) && h.upstreamOwns(name, x.SameSite(id)) {
		reply := h.forwarder.forward(network, q)
		if reply.Rcode == dns.RcodeNameError && !certain {
			return failure(q, dns.RcodeServerFailure)
		}
		return reply
	}
	if id != x.Self {
		h.keep(netmap.HostKey(name))
	}
	return record.Entry{Exists: true, Addresses: x.hostAddresses(id)}.Answer(q, name)
}

func mayBePublic(name string) bool {
	inDomain := func(domain string) bool { return dns.IsSubDomain(domain, name) }
	return dns.CountLabel(name) > 1 && !slices.ContainsFunc(privateDomains, inDomain)
}

// upstreamOwns reports whether the upstream name servers have a usable address for a member's host name. A private
// address is usable only at the member's own site.
//
// The result must be the same for A and AAAA queries, because musl fails the whole lookup if either query returns
// NXDOMAIN.
func (h *handler) upstreamOwns(name string, sameSite bool) bool {
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		reply := h.forwarder.forward("udp", new(dns.Msg).SetQuestion(name, kind))
		if reply.Rcode != dns.RcodeSuccess {
			return false
		}
		if reply.Truncated {
			return true // a response this large cannot describe a single machine
		}
		for _, rr := range reply.Answer {
			var ip net.IP
			switch rr := rr.(type) {
			case *dns.A:
				ip = rr.A
			case *dns.AAAA:
				ip = rr.AAAA
			}
			if at, valid := netip.AddrFromSlice(ip); valid && (sameSite || record.IsPublic(at.Unmap())) {
				return true
			}
		}
	}
	return false
}
