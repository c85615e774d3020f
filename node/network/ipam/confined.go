package ipam

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"muster/node/netmap"
)

// originSeparator joins a claimed site and the origin of a node that is not known to be there.
const originSeparator = " via "

// Member holds the facts about a member that do not come from its report.
type Member struct {
	Name     string // the name under which it was admitted
	Hostname string // the host name with which the leader has registered its agent, if it has one
	Confined bool   // its reports are not trusted
	Site     string // the site that an admin has assigned to it, if any
	Offline  bool   // it may have lost its machine address to another node
}

func (m Member) pinsHostname() bool {
	return m.Confined && m.Hostname != "" && len(m.Hostname) <= maxText
}

// SetMember adds or updates a member.
func (s *State) SetMember(id netmap.NodeID, m Member) {
	if s.members[id] != m {
		s.members[id] = m
		s.claims.stale.Add(id)
	}
}

// IsConfined reports whether a member is confined.
func (s *State) IsConfined(id netmap.NodeID) bool { return s.members[id].Confined }

// sourceAddress returns node.Source. The stored address is kept, because a leader at another site cannot observe it.
func sourceAddress(old *node, r Report, observed netip.Addr) netip.Addr {
	switch {
	case observed != r.Machine && r.hasAddress(old.Source):
		return old.Source
	case r.hasAddress(observed):
		return observed
	}
	return netip.Addr{}
}

// pinHostname keeps a confined node from changing its host name, which every task's DNS server resolves to the node.
// If the node has an agent, the agent's host name counts: package agentguard reports a change, and lets an admin accept
// it.
func (s *State) pinHostname(id netmap.NodeID, old, n *node) error {
	m := s.members[id]
	if m.pinsHostname() {
		n.Hostname = m.Hostname
		return nil
	}
	if !m.Confined || old.Key == nil || n.Hostname == old.Hostname || n.Hostname == m.Name {
		return nil
	}
	claimed := n.Hostname
	n.Hostname = old.Hostname
	return fmt.Errorf("hostname: a worker of a secured cluster cannot change it from %q to %q: "+
		"change it back, or remove the node and join again", old.Hostname, claimed)
}

// claimNames reserves a member's names, so that no other confined node can use them as its host name.
func (s *State) claimNames(d *derivation) {
	m := s.members[d.id]
	if m.Confined {
		d.claim(nameSubject(confinedName, m.Name), string(d.id))
		return
	}
	names := []string{m.Name}
	if n := s.nodes[d.id]; n != nil {
		names = append(names, n.Name, n.Hostname)
	}
	for _, name := range slices.Compact(names) {
		if name != "" {
			d.claim(nameSubject(trustedName, name), "")
		}
	}
}

// applyConfinement replaces the parts of a confined node's report that could attract other nodes' traffic.
func (s *State) applyConfinement(d *derivation, n *netmap.Node) {
	source := s.nodes[d.id].Source
	n.Confined, n.Name, n.Unverified = true, s.members[d.id].Name, source != n.Machine
	if m := s.members[d.id]; m.pinsHostname() {
		n.Hostname = m.Hostname
	}
	if n.Hostname != "" && d.namesAnotherMember(n.Hostname) {
		n.Hostname = ""
	}
	n.Endpoints = slices.DeleteFunc(slices.Clone(n.Endpoints), func(e netip.AddrPort) bool {
		return !e.Addr().IsGlobalUnicast() && e.Addr() != source
	})
}

// splitSite lets a confined node share a site only with nodes of the same origin, because clients prefer the backends
// at their own site. A node whose site an admin has confirmed stays there, whichever uplink it uses.
func (s *State) splitSite(d *derivation, n *netmap.Node) {
	origins, all := s.origins(d.id), subject{kind: siteOrigins, name: n.Site}
	trusted := func(origin string) subject { return subject{kind: trustedOrigin, name: n.Site, detail: origin} }
	d.claim(all, origins[0])
	if !n.Confined {
		d.claim(trusted(networkOf(n.Machine)), "")
	}
	if !n.Confined || s.members[d.id].Site == n.Site {
		for _, origin := range origins {
			d.claim(trusted(origin), "")
		}
		return
	}
	isTrusted := func(origin string) bool { return d.countValues(trusted(origin)) > 0 }
	if (d.countValues(all) > 1 || strings.Contains(n.Site, originSeparator)) && !slices.ContainsFunc(origins, isTrusted) {
		n.Site += originSeparator + origins[0]
	}
}

// origins returns where leaders have seen a node connect from: its NAT router, and its own network. The last origin is
// the node's ID, so a node that has connected only through relays shares none.
func (s *State) origins(id netmap.NodeID) (out []string) {
	n := s.nodes[id]
	if n.NAT.IsValid() {
		out = append(out, n.NAT.String())
	}
	if n.Source.IsValid() {
		out = append(out, networkOf(n.Source))
	}
	return append(out, string(id))
}

// networkOf returns the largest network around an address that is likely to be one site.
func networkOf(ip netip.Addr) string {
	bits := 24
	if ip.Is6() {
		bits = 64
	} else if ip.IsPrivate() {
		bits = 16
	}
	return netip.PrefixFrom(ip, bits).Masked().String()
}
