package ipam

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"muster/node/netmap"
)

// node is the stored record of a member. A member keeps its blocks until it is removed from the cluster.
type node struct {
	Report
	Blocks []netip.Prefix `json:"blocks"`
	NAT    netip.Addr     `json:"nat,omitzero"`  // the public address of the node's NAT, as a leader last saw it
	Off    bool           `json:"off,omitempty"` // the node has turned the cluster network off

	// Source is one of the node's own addresses from which a leader has seen it connect, preferably Machine.
	Source netip.Addr `json:"source,omitzero"`
}

// Register stores a member's report and allocates the address blocks that the member needs. observed is the source
// address of the member's connection, or the zero address if it is unknown. If allocation fails, the member keeps its
// existing blocks.
func (s *State) Register(id netmap.NodeID, r Report, observed netip.Addr) error {
	if err := r.Check(); err != nil {
		return err
	}
	old := s.nodes[id]
	if old == nil {
		old = &node{}
	}
	if err := s.checkKeyIsUnique(old, r.Key); err != nil {
		return err
	}
	holds := r.Holds
	r.Holds, r.LAN = nil, cmp.Or(r.LAN, old.LAN, "only "+string(id))
	n := &node{Report: r, Blocks: slices.Clone(old.Blocks), NAT: natAddress(old, r, observed)}
	n.Source = sourceAddress(old, r, observed)
	s.putNode(id, n)
	err := errors.Join(s.pinHostname(id, old, n), s.allocateBlocks(n, holds))
	if !reflect.DeepEqual(old, n) {
		s.changed[nodeKeys+string(id)] = true
	}
	return err
}

func (s *State) putNode(id netmap.NodeID, n *node) {
	s.deleteNode(id)
	s.nodes[id], s.keyOwners[string(n.Key)] = n, n
	for _, r := range n.Routes {
		s.routes[r]++
	}
}

func (s *State) deleteNode(id netmap.NodeID) {
	s.claims.stale.Add(id)
	n := s.nodes[id]
	if n == nil {
		return
	}
	delete(s.nodes, id)
	delete(s.keyOwners, string(n.Key))
	for _, r := range n.Routes {
		if s.routes[r]--; s.routes[r] == 0 {
			delete(s.routes, r)
		}
	}
}

func (s *State) checkKeyIsUnique(owner *node, key []byte) error {
	if n := s.keyOwners[string(key)]; n != nil && !bytes.Equal(owner.Key, key) {
		return fmt.Errorf("node %q has the same tunnel key: remove that node, or delete this node's key", n.Name)
	}
	return nil
}

// natAddress returns the public address of the NAT router in front of a node. A leader behind the same router cannot
// observe this address, so the stored address is kept while the node stays on the same LAN. An address that the
// node advertises does not count, because a cloud gives each machine of one site its own.
func natAddress(old *node, r Report, observed netip.Addr) netip.Addr {
	switch {
	case observed.IsGlobalUnicast() && !r.hasAddress(observed):
		return observed
	case old.LAN == r.LAN && !r.hasAddress(old.NAT):
		return old.NAT
	}
	return netip.Addr{}
}

func (s *State) allocateBlocks(n *node, holds []netip.Prefix) error {
	if len(n.Blocks) > 0 {
		holds = nil
	}
	for len(n.Blocks) < n.Needs {
		block, found := s.freeBlock(holds)
		if found {
			n.Blocks, s.blocks[block] = append(n.Blocks, block), true
		} else if err := s.addRange(&s.ranges.Tasks); err != nil {
			return err
		}
	}
	if len(s.ranges.VIPs) == 0 {
		return s.addRange(&s.ranges.VIPs)
	}
	return nil
}

// freeBlock returns an unallocated address block that does not overlap any member's routes. It tries the blocks in
// preferred first.
func (s *State) freeBlock(preferred []netip.Prefix) (netip.Prefix, bool) {
	for _, b := range preferred {
		if b.Bits() == blockBits && b == b.Masked() && !s.blocks[b] && slices.ContainsFunc(s.ranges.Tasks, b.Overlaps) {
			return b, true
		}
	}
	routes := s.avoidedRoutes()
	for _, r := range s.ranges.Tasks {
		if s.fullRanges[r] {
			continue
		}
		full := true
		for b := range subnets(r, blockBits) {
			if !s.blocks[b] && !slices.ContainsFunc(routes, b.Overlaps) {
				return b, true
			}
			full = full && s.blocks[b]
		}
		s.fullRanges[r] = full
	}
	return netip.Prefix{}, false
}

// Withdraw removes a member from the cluster network. The member's address blocks stay allocated, because its
// containers may still use them.
func (s *State) Withdraw(id netmap.NodeID) {
	if n := s.nodes[id]; n != nil && !n.Off {
		n.Off, s.changed[nodeKeys+string(id)] = true, true
		s.claims.stale.Add(id)
	}
}

// RemoveMember deletes a node that is no longer a member, and frees its blocks.
func (s *State) RemoveMember(id netmap.NodeID) {
	if n := s.nodes[id]; n != nil {
		for _, b := range n.Blocks {
			delete(s.blocks, b)
		}
		clear(s.fullRanges)
		s.changed[nodeKeys+string(id)] = true
	}
	delete(s.members, id)
	s.deleteNode(id)
}

// Registered iterates over the nodes that have a stored record.
func (s *State) Registered() iter.Seq[netmap.NodeID] { return maps.Keys(s.nodes) }

// Nodes returns the nodes that take part in the network, without their agent IDs. The caller must not modify the
// result, which is valid until the next change.
func (s *State) Nodes() map[netmap.NodeID]*netmap.Node {
	s.deriveStaleNodes()
	return s.derived
}

// ChangedNodes returns the keys of Nodes that may have been added, changed or deleted since the last call.
func (s *State) ChangedNodes() []netmap.NodeID {
	s.deriveStaleNodes()
	return s.changedNodes.Take()
}

func (s *State) deriveStaleNodes() {
	for s.claims.stale.Len() > 0 {
		for _, id := range s.claims.stale.Take() {
			s.changedNodes.Add(id)
			if n := s.claims.derive(id, s.deriveNode); n != nil {
				s.derived[id] = n
			} else {
				delete(s.derived, id)
			}
		}
	}
}

// deriveNode returns a member's entry, or nil if it does not take part in the network.
func (s *State) deriveNode(d *derivation) *netmap.Node {
	s.claimNames(d)
	n := s.nodes[d.id]
	if n == nil {
		return nil
	}
	// A LAN that is reported from behind more than one NAT belongs to several sites. Its identifier includes the
	// router's MAC address, which is the same at every site with VRRP and in some clouds.
	routers := subject{kind: lanRouters, name: n.LAN}
	if n.NAT.IsValid() {
		d.claim(routers, n.NAT.String())
	}
	if n.Off || len(n.Blocks) == 0 {
		return nil
	}
	out := &netmap.Node{
		Name: n.Name, Hostname: n.Hostname, Key: n.Key, Blocks: n.Blocks, Machine: n.Machine, Ingress: n.Ingress,
		Endpoints: n.endpoints(), NAT: n.NAT, Site: n.site(d.countValues(routers) > 1),
	}
	if s.IsConfined(d.id) {
		s.applyConfinement(d, out)
	}
	s.splitSite(d, out)
	separateDuplicate(d, out, s.members[d.id].Offline)
	return out
}

func (n *node) site(byNAT bool) string {
	if n.Site != "" {
		return n.Site
	}
	lan := n.LAN
	if byNAT {
		lan += " behind " + n.NAT.String()
	}
	sum := sha256.Sum256([]byte(lan))
	return "lan-" + hex.EncodeToString(sum[:6])
}

// endpoints returns the UDP addresses at which a node may be reachable. These are the addresses that the node has
// reported and, if it is behind NAT, the router's public address with the same port.
func (n *node) endpoints() []netip.AddrPort {
	if !n.NAT.IsValid() || len(n.Endpoints) == 0 {
		return n.Endpoints
	}
	return append(slices.Clip(n.Endpoints), netip.AddrPortFrom(n.NAT, n.Endpoints[0].Port()))
}
