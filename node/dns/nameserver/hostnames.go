package nameserver

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"muster/node/dns/record"
	"muster/node/network/netmap"
)

// privateDomains lists the domains that are not delegated on the internet: those of RFC 6761, RFC 6762 and RFC 8375,
// those that ICANN has reserved or withheld, and the defaults of routers and Linux distributions.
var privateDomains = []string{
	"test.", "example.", "invalid.", "local.", "home.arpa.", "internal.", "home.", "corp.", "lan.", "localdomain.",
}

// isResolvableHostname reports whether the server answers for a member with this host name.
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

// hostNode returns the node that has a host name. If several nodes have it, the local node takes precedence, and then a
// single node at the local site. Otherwise the name is ambiguous and is not resolved.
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

// hostAddresses returns the address at which the tasks in a node's host network are reachable, if it has one.
func (x *mapIndex) hostAddresses(id netmap.NodeID) []netip.Addr {
	if at := (record.Location{Node: id, Address: x.Nodes[id].Machine}).TaskAddress(x.Map); at.IsValid() {
		return []netip.Addr{at}
	}
	return nil
}

// answerHostOrForward answers an address query for a member's host name, and forwards any other query.
func (h *handler) answerHostOrForward(network string, q *dns.Msg, x *mapIndex) *dns.Msg {
	name, kind := strings.ToLower(q.Question[0].Name), q.Question[0].Qtype
	if kind != dns.TypeA && kind != dns.TypeAAAA || checkQuery(q) != dns.RcodeSuccess {
		return h.forwarder.forward(network, q)
	}
	id, found := x.hostNode(name)
	if !found || len(x.hostAddresses(id)) == 0 || mayBePublic(name) && h.upstreamOwns(name, x.SameSite(id)) {
		return h.forwarder.forward(network, q)
	}
	return record.Entry{Exists: true, Addresses: x.hostAddresses(id)}.Answer(q, name)
}

func mayBePublic(name string) bool {
	inDomain := func(domain string) bool { return dns.IsSubDomain(domain, name) }
	return dns.CountLabel(name) > 1 && !slices.ContainsFunc(privateDomains, inDomain)
}

// upstreamOwns reports whether the machine's name servers have a usable address for a member's host name. A private
// address is usable only at the member's site. The result does not depend on the type of the client's query, because
// musl fails a lookup if either its A or its AAAA query returns NXDOMAIN.
func (h *handler) upstreamOwns(name string, sameSite bool) bool {
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		reply := h.forwarder.forward("udp", new(dns.Msg).SetQuestion(name, kind))
		if reply.Rcode != dns.RcodeSuccess {
			return false
		}
		if reply.Truncated {
			return true // one machine does not have that many addresses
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
