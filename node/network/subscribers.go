package network

import (
	"maps"
	"sync"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/subset"
)

// snapshot is a version of the whole map, in the forms from which it is sent.
type snapshot struct {
	table  *replica.Table
	nodes  int
	voters []netmap.NodeID
	index  func() *subset.Index // built on first use

	canWait bool // no change since the previous version is urgent for the nodes that it is not about
}

func newSnapshot(m *netmap.Map, table *replica.Table, voters []netmap.NodeID) *snapshot {
	index := sync.OnceValue(func() *subset.Index { return subset.NewIndex(m, table, voters) })
	return &snapshot{table: table, nodes: len(m.Nodes), voters: voters, index: index}
}

// canWaitFor reports whether a node can wait for the changes since the previous version, without selecting its part.
func (s *snapshot) canWaitFor(previous *snapshot, id netmap.NodeID) bool {
	return s.canWait && previous != nil && s.nodes > wholeMapNodes && !s.index().NodeDiffers(previous.index(), id)
}

// subscribers records which followers a change of the map can affect. Leader.mu guards it.
type subscribers struct {
	whole   map[*follower]bool
	byTopic map[subset.Topic]map[*follower]bool
}

// set subscribes a follower to topics, or to the whole map if there are none.
func (s subscribers) set(f *follower, topics []subset.Topic) {
	s.remove(f)
	if f.topics = topics; len(topics) == 0 {
		s.whole[f] = true
	}
	for _, t := range topics {
		if s.byTopic[t] == nil {
			s.byTopic[t] = map[*follower]bool{}
		}
		s.byTopic[t][f] = true
	}
}

func (s subscribers) remove(f *follower) {
	delete(s.whole, f)
	for _, t := range f.topics {
		if delete(s.byTopic[t], f); len(s.byTopic[t]) == 0 {
			delete(s.byTopic, t)
		}
	}
}

// affected returns the followers whose maps may differ between two versions.
func (s subscribers) affected(old, next *snapshot) map[*follower]bool {
	all := maps.Clone(s.whole)
	resized := old == nil || old.nodes > wholeMapNodes != (next.nodes > wholeMapNodes)
	for t, followers := range s.byTopic {
		if resized || next.index().Differs(old.index(), t) {
			maps.Copy(all, followers)
		}
	}
	return all
}
