package ipam

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"

	"muster/node/netmap"
	"muster/node/network/sets"
)

// Store is the name under which address allocations are kept in the replicated state.
const Store = "network"

// Keys of the stored entries. Entries are written in key order, and the key of the ranges sorts first. A range is
// therefore always stored before any address that is allocated from it.
const (
	rangesKey = "addresses"
	nodeKeys  = "node/"
	vipKeys   = "vip/"
)

// State holds all address allocations of the cluster network. It is not safe for concurrent use.
type State struct {
	pool   netip.Prefix // the configured range; invalid for the default pools
	ranges ranges
	nodes  map[netmap.NodeID]*node
	vips   map[string]vip // by name

	blocks     map[netip.Prefix]bool // the allocated blocks
	keyOwners  map[string]*node      // by tunnel key
	routes     map[netip.Prefix]int  // how often the members have reported each route
	fullRanges map[netip.Prefix]bool // task ranges that are known to have no unallocated block
	usedVIP    map[[4]byte]bool
	changed    map[string]bool // keys of the entries that Changes has not returned yet

	members      map[netmap.NodeID]Member
	claims       claimTable
	derived      map[netmap.NodeID]*netmap.Node // see Nodes
	changedNodes sets.Set[netmap.NodeID]        // see ChangedNodes
}

type ranges struct {
	netmap.Ranges
	LastVIP netip.Addr `json:"last_vip,omitzero"` // the search for a free virtual IP continues after this address
}

// Load restores a State from its stored entries. New ranges are allocated from pool, or from the default pools if pool
// is the zero prefix.
func Load(entries map[string][]byte, pool netip.Prefix) (*State, error) {
	s := &State{
		pool: pool, nodes: map[netmap.NodeID]*node{}, vips: map[string]vip{},
		blocks: map[netip.Prefix]bool{}, usedVIP: map[[4]byte]bool{}, changed: map[string]bool{},
		keyOwners: map[string]*node{}, routes: map[netip.Prefix]int{}, fullRanges: map[netip.Prefix]bool{},
		members: map[netmap.NodeID]Member{}, claims: newClaimTable(), derived: map[netmap.NodeID]*netmap.Node{},
	}
	for key, value := range entries {
		if err := s.load(key, value); err != nil {
			return nil, fmt.Errorf("read network entry %q: %w", key, err)
		}
	}
	return s, nil
}

// load adds one entry. It ignores unknown keys, which a later version may have written.
func (s *State) load(key string, value []byte) (err error) {
	if id, ok := strings.CutPrefix(key, nodeKeys); ok {
		n := &node{}
		err = json.Unmarshal(value, n)
		s.putNode(netmap.NodeID(id), n)
		for _, b := range n.Blocks {
			s.blocks[b] = true
		}
	} else if name, ok := strings.CutPrefix(key, vipKeys); ok {
		err = s.loadVIP(name, value)
	} else if key == rangesKey {
		err = json.Unmarshal(value, &s.ranges)
	}
	return err
}

// Changes returns the entries that have changed since the last call. A nil value deletes its entry. The caller must
// store the entries, in the order of their keys, before it publishes any address.
func (s *State) Changes() (map[string][]byte, error) {
	out := make(map[string][]byte, len(s.changed))
	for key := range s.changed {
		value, exists := s.entry(key)
		if !exists {
			out[key] = nil
			continue
		}
		var err error
		if out[key], err = json.Marshal(value); err != nil {
			return nil, fmt.Errorf("encode network entry %q: %w", key, err)
		}
	}
	clear(s.changed)
	return out, nil
}

func (s *State) entry(key string) (value any, exists bool) {
	if id, ok := strings.CutPrefix(key, nodeKeys); ok {
		value, exists = s.nodes[netmap.NodeID(id)]
		return value, exists
	}
	if name, ok := strings.CutPrefix(key, vipKeys); ok {
		v, found := s.vips[name]
		return v.record(), found
	}
	return s.ranges, true
}

// InUse reports whether any current member has ever joined the cluster network.
func (s *State) InUse() bool { return len(s.nodes) > 0 }

// Ranges returns the ranges in use. The caller must not modify them.
func (s *State) Ranges() netmap.Ranges { return s.ranges.Ranges }
