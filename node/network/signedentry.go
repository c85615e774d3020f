package network

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"muster/node/netmap"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/p2p/tunnel"
)

// A partial map cannot list every node that may connect. Each node therefore holds its own entry, signed by the CA, and
// presents it to its peers. A peer uses it only while no voter answers.

// maxSignedBlocks keeps a signed entry within tunnel.MaxPacket.
const maxSignedBlocks = 32

// signedEntry is the part of a netmap.Node that the tunnel needs. It omits everything that grants access, such as the
// site and the ingress flag, because a node could present an outdated entry.
type signedEntry struct {
	Node   netmap.NodeID  `json:"node"`
	Epoch  uint64         `json:"epoch,omitempty"` // a restored cluster may give the blocks to another node
	Key    []byte         `json:"key"`
	Blocks []netip.Prefix `json:"blocks"`
}

func (e signedEntry) senderKey() netmap.Key {
	id := tunnel.KeyID(e.Key)
	return netmap.SenderKey(id[:])
}

func (e signedEntry) conflictsWith(other signedEntry) bool {
	return slices.Equal(e.Key, other.Key) ||
		slices.ContainsFunc(e.Blocks, func(b netip.Prefix) bool { return slices.Contains(other.Blocks, b) })
}

// entrySigner signs the entry of one follower, and caches the result.
type entrySigner struct{ node, caKey, signed []byte }

// sign returns the signed entry for an encoded netmap.Node, or nil if there is no node or no CA.
func (s *entrySigner) sign(c Cluster, id netmap.NodeID, node []byte) ([]byte, error) {
	var ca identity.CA
	var epoch uint64
	c.Terms.Read(func(state *registry.State) {
		ca.CACertificate, ca.CAKey = state.IssuingCA()
		epoch = state.Recovery().GetEpoch()
	})
	if node == nil || len(ca.CAKey) != ed25519.PrivateKeySize {
		return nil, nil
	}
	if slices.Equal(node, s.node) && slices.Equal(ca.CAKey, s.caKey) {
		return s.signed, nil
	}
	var n netmap.Node
	if err := json.Unmarshal(node, &n); err != nil {
		return nil, err
	}
	signed, err := ca.SignMapEntry(signedEntry{id, epoch, n.Key, n.Blocks[:min(len(n.Blocks), maxSignedBlocks)]})
	if err == nil {
		*s = entrySigner{node, ca.CAKey, signed}
	}
	return signed, err
}

// AcceptEntry adds a peer to a partial map. It uses the peer's signed entry unless the leader or a voter responds soon.
func (f *Follower) AcceptEntry(ctx context.Context, peer netmap.NodeID, signed []byte) error {
	if m, _ := f.Local.Map(); m.Scope == nil || m.Nodes[peer] != nil {
		return nil
	}
	var e signedEntry
	if err := f.VerifyEntry(signed, &e); err != nil {
		return err
	}
	if e.Node != peer || e.Epoch != f.Epoch() || len(e.Blocks) == 0 {
		return fmt.Errorf("the entry is for node %s in epoch %d, with %d blocks", e.Node, e.Epoch, len(e.Blocks))
	}
	ctx, cancel := context.WithTimeout(ctx, leaderFetchWait)
	defer cancel()
	if f.Fetch(ctx, e.senderKey()) == nil {
		return nil
	}
	f.purgePresented()
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, known := f.presented[peer]; known {
		return nil
	}
	for id, other := range f.presented {
		if e.conflictsWith(other) {
			return fmt.Errorf("node %s has presented the same key or address block", id)
		}
	}
	f.presented[peer] = e
	f.publish()
	return nil
}

// purgePresented deletes the presented entries of removed members and of other epochs.
func (f *Follower) purgePresented() {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := len(f.presented)
	maps.DeleteFunc(f.presented, func(id netmap.NodeID, e signedEntry) bool {
		return e.Epoch != f.Epoch() || f.IsRemoved(identity.PeerID(id))
	})
	if len(f.presented) < before {
		f.publish()
	}
}

// splitPresentedNodes reverses withPresentedNodes for a saved map.
func splitPresentedNodes(saved *netmap.Map) (*netmap.Map, map[netmap.NodeID]signedEntry) {
	presented := map[netmap.NodeID]signedEntry{}
	if len(saved.Presented) == 0 {
		return saved, presented
	}
	m := *saved
	m.Nodes, m.Presented = maps.Clone(saved.Nodes), nil
	for id, epoch := range saved.Presented {
		if n := m.Nodes[id]; n != nil {
			presented[id] = signedEntry{id, epoch, n.Key, n.Blocks}
			delete(m.Nodes, id)
		}
	}
	return &m, presented
}

// withPresentedNodes returns m with the nodes that have presented their entries. It omits those that conflict with
// m, or that the leader or a voter has confirmed or denied. The caller must hold f.mu.
func (f *Follower) withPresentedNodes(m *netmap.Map) *netmap.Map {
	maps.DeleteFunc(f.presented, func(_ netmap.NodeID, e signedEntry) bool { return m.Covers(e.senderKey()) })
	if len(f.presented) == 0 || m.Local() == nil {
		return m
	}
	keys, blocks := map[string]bool{}, map[netip.Prefix]bool{}
	for _, n := range m.Nodes {
		keys[string(n.Key)] = true
		for _, b := range n.Blocks {
			blocks[b] = true
		}
	}
	merged := *m
	merged.Nodes, merged.Presented = maps.Clone(m.Nodes), map[netmap.NodeID]uint64{}
	for id, e := range f.presented {
		taken := keys[string(e.Key)] || slices.ContainsFunc(e.Blocks, func(b netip.Prefix) bool { return blocks[b] })
		if m.Nodes[id] == nil && !taken {
			merged.Nodes[id] = &netmap.Node{
				Name: identity.PeerID(id).Short(), Key: e.Key, Blocks: e.Blocks, Confined: true, Unverified: true,
			}
			merged.Presented[id] = e.Epoch
		}
	}
	return &merged
}
