package network

import (
	"maps"
	"slices"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/sets"
	"muster/node/network/subset"
)

// Snapshot is a version of the whole map, in the forms from which it is sent.
type Snapshot struct {
	table  *replica.Table
	nodes  int
	voters []netmap.NodeID
	index  *subset.Index // shared by the snapshots of one Builder, so it may already hold a later version

	// The changes since the previous version.
	changed subset.ChangedTopics
	canWait bool // none is urgent for the nodes that it is not about
}

func newSnapshot(m *netmap.Map, table *replica.Table, voters []netmap.NodeID) *Snapshot {
	return &Snapshot{table: table, nodes: len(m.Nodes), voters: voters, index: subset.NewIndex(m, table, voters)}
}

// apply returns the next version, or s if nothing changes. s is nil before the first version.
func (s *Snapshot) apply(d replica.Delta, nodes int, voters []netmap.NodeID) (*Snapshot, error) {
	entries, err := d.Encode()
	if err != nil {
		return nil, err
	}
	if s == nil {
		s = newSnapshot(&netmap.Map{}, &replica.Table{}, nil)
	}
	u := replica.Update{Entries: s.table.Changes(replica.Update{Entries: entries})}
	if u.Empty() && slices.Equal(voters, s.voters) {
		return s, nil
	}
	next := &Snapshot{table: s.table.WithChanges(u.Entries), nodes: nodes, voters: voters, index: s.index}
	next.changed, next.canWait = s.index.Apply(d, next.table, voters), s.table.CanWait(u, "")
	return next, nil
}

// canWaitFor reports whether a node can wait for the changes since the previous version, without selecting its part.
func (s *Snapshot) canWaitFor(id netmap.NodeID) bool {
	return s.canWait && s.nodes > wholeMapNodes && !s.changed.HasNode(id)
}

// subscribers records which followers a change of the map can affect. The zero value has none.
type subscribers struct {
	whole   sets.Set[*follower]
	byTopic sets.Multi[subset.Topic, *follower]
}

// set subscribes a follower to topics, or to the whole map if there are none.
func (s *subscribers) set(f *follower, topics []subset.Topic) {
	if !slices.Equal(f.topics, topics) {
		s.remove(f)
		if s.byTopic == nil {
			s.byTopic = sets.Multi[subset.Topic, *follower]{}
		}
		f.topics = slices.Clone(topics)
		for _, t := range topics {
			s.byTopic.Add(t, f)
		}
	}
	if len(topics) == 0 {
		s.whole.Add(f)
	} else {
		s.whole.Remove(f)
	}
}

func (s *subscribers) remove(f *follower) {
	s.whole.Remove(f)
	for _, t := range f.topics {
		s.byTopic.Remove(t, f)
	}
	f.topics = nil
}

// affected returns the followers whose maps may differ between two successive versions. old may be nil.
func (s *subscribers) affected(old, next *Snapshot) (all sets.Set[*follower]) {
	if old == next {
		return all
	}
	all.AddAll(s.whole)
	topics := maps.Keys(next.changed)
	if old == nil || old.index != next.index || old.nodes > wholeMapNodes != (next.nodes > wholeMapNodes) {
		topics = maps.Keys(s.byTopic)
	}
	for t := range topics {
		all.AddAll(s.byTopic[t])
	}
	return all
}
