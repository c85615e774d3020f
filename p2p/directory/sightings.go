package directory

import (
	"slices"
	"sync"
	"time"

	"muster/p2p/identity"
)

const maxSeen = 1024

// sighting records the addresses at which a possible member was last seen.
type sighting struct {
	addrs  []string
	when   time.Time
	member bool // reported by a trusted source; anyone can send multicast DNS
}

// DiscoveredPeers holds the addresses of possible members that were saved by an earlier run or discovered by multicast
// DNS. They let a node connect before it has received the directory, and expire after an hour.
type DiscoveredPeers struct {
	mu sync.Mutex
	of map[identity.PeerID]sighting
}

// Record records a sighting and reports whether the node or its addresses were previously unknown.
func (s *DiscoveredPeers) Record(p identity.PeerID, addrs []string, now time.Time) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, known := s.of[p]
	if known || len(s.of) < maxSeen {
		if s.of == nil {
			s.of = map[identity.PeerID]sighting{}
		}
		s.of[p] = sighting{addrs, now, before.member}
	}
	return !known || !slices.Equal(before.addrs, addrs)
}

// RecordMember is Record for a node that was saved as a member, or that the leader has listed.
func (s *DiscoveredPeers) RecordMember(p identity.PeerID, addrs []string, now time.Time) {
	s.Record(p, addrs, now)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, stored := s.of[p]; stored {
		s.of[p] = sighting{addrs, now, true}
	}
}

// HasMember reports whether RecordMember has recorded a node.
func (s *DiscoveredPeers) HasMember(p identity.PeerID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.of[p].member
}

// Any reports whether any node has been seen.
func (s *DiscoveredPeers) Any() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.of) > 0
}

// Addresses returns the addresses at which a node was last seen.
func (s *DiscoveredPeers) Addresses(p identity.PeerID) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.of[p].addrs
}

// AddTo adds the addresses at which nodes were seen to the given map. These addresses help when a node has moved and
// its own record is outdated.
func (s *DiscoveredPeers) AddTo(all map[identity.PeerID][]string, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, at := range s.of {
		if now.Sub(at.when) > deleteAfter {
			delete(s.of, p)
			continue
		}
		for _, a := range at.addrs {
			if !slices.Contains(all[p], a) {
				all[p] = append(slices.Clip(all[p]), a)
			}
		}
	}
}
