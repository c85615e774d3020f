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

// Confine sets the members whose reports are not trusted and the other members, each with the name under which it was
// admitted.
func (s *State) Confine(confined, trusted map[netmap.NodeID]string) {
	s.confined, s.trusted = confined, trusted
}

// ConfirmSites sets the site that an admin has assigned to each confined member, if any.
func (s *State) ConfirmSites(sites map[netmap.NodeID]string) { s.confirmedSites = sites }

// IsConfined reports whether the last call of Confine confined a member.
func (s *State) IsConfined(id netmap.NodeID) bool {
	_, confined := s.confined[id]
	return confined
}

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
func (s *State) pinHostname(id netmap.NodeID, old, n *node) error {
	name, confined := s.confined[id]
	if !confined || old.Key == nil || n.Hostname == old.Hostname || n.Hostname == name {
		return nil
	}
	claimed := n.Hostname
	n.Hostname = old.Hostname
	return fmt.Errorf("hostname: a worker of a secured cluster cannot change it from %q to %q: "+
		"change it back, or remove the node and join again", old.Hostname, claimed)
}

// applyConfinement replaces the claims of confined nodes that could attract other nodes' traffic.
func (s *State) applyConfinement(nodes map[netmap.NodeID]*netmap.Node) {
	if len(s.confined) == 0 {
		return
	}
	fold := func(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }
	owners := map[string]netmap.NodeID{}
	for id, name := range s.confined {
		owners[fold(name)] = max(id, owners[fold(name)])
	}
	for id, name := range s.trusted {
		owners[fold(name)] = id
	}
	for id, n := range s.nodes {
		if !s.IsConfined(id) {
			owners[fold(n.Name)], owners[fold(n.Hostname)] = id, id
		}
	}
	for id, n := range nodes {
		if n.Confined = s.IsConfined(id); !n.Confined {
			continue
		}
		source := s.nodes[id].Source
		n.Name, n.Unverified = s.confined[id], source != n.Machine
		if owner, taken := owners[fold(n.Hostname)]; taken && owner != id {
			n.Hostname = ""
		}
		n.Endpoints = slices.DeleteFunc(slices.Clone(n.Endpoints), func(e netip.AddrPort) bool {
			return !e.Addr().IsGlobalUnicast() && e.Addr() != source
		})
	}
	s.splitSites(nodes)
}

// splitSites lets a confined node share a site only with nodes of the same origin, because clients prefer the backends
// at their own site. A node whose site an admin has confirmed stays there, whichever uplink it uses.
func (s *State) splitSites(nodes map[netmap.NodeID]*netmap.Node) {
	type place struct{ site, origin string }
	trusted, last, mixed := map[place]bool{}, map[string]string{}, map[string]bool{}
	for id, n := range nodes {
		origins := s.origins(id)
		if other, seen := last[n.Site]; seen && other != origins[0] {
			mixed[n.Site] = true
		}
		last[n.Site] = origins[0]
		if !n.Confined {
			for _, origin := range append(origins, networkOf(n.Machine)) {
				trusted[place{n.Site, origin}] = true
			}
		} else if site := s.confirmedSites[id]; site != "" && site == n.Site {
			for _, origin := range origins {
				trusted[place{n.Site, origin}] = true
			}
		}
	}
	for id, n := range nodes {
		if !n.Confined || !mixed[n.Site] && !strings.Contains(n.Site, originSeparator) {
			continue
		}
		origins := s.origins(id)
		if !slices.ContainsFunc(origins, func(origin string) bool { return trusted[place{n.Site, origin}] }) {
			n.Site += originSeparator + origins[0]
		}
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
