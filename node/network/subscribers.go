package network

import (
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

	removesNode bool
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
	for _, n := range d.Nodes {
		next.removesNode = next.removesNode || n == nil
	}
	return next, nil
}

// subscribers records which followers a change of the map can affect. The zero value has none.
type subscribers struct {
	whole   sets.Set[*follower]
	byTopic sets.Multi[subset.Topic, *follower]
}

// set subscribes a follower to topics, which are sorted, or to the whole map if there are none.
func (s *subscribers) set(f *follower, topics []subset.Topic) {
	if s.byTopic == nil {
		s.byTopic = sets.Multi[subset.Topic, *follower]{}
	}
	for old, next := f.topics, topics; len(old)+len(next) > 0; {
		switch {
		case len(next) == 0 || (len(old) > 0 && old[0] < next[0]):
			s.byTopic.Remove(old[0], f)
			old = old[1:]
		case len(old) == 0 || next[0] < old[0]:
			s.byTopic.Add(next[0], f)
			next = next[1:]
		default:
			old, next = old[1:], next[1:]
		}
	}
	f.topics = append(f.topics[:0], topics...)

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

// visitAffected visits the followers whose maps may differ between two successive versions, some of them repeatedly.
// canWait means that the change is not urgent for the nodes that it is not about. old may be nil.
func (s *subscribers) visitAffected(old, next *Snapshot, visit func(f *follower, canWait bool)) {
	if old == next {
		return
	}
	isLarge := next.nodes > wholeMapNodes
	for _, f := range s.whole.Items() {
		visit(f, isLarge && next.canWait)
	}

	if old == nil || old.index != next.index || (old.nodes > wholeMapNodes) != isLarge {
		for _, followers := range s.byTopic {
			for _, f := range followers.Items() {
				visit(f, false)
			}
		}
		return
	}
	for t, urgent := range next.changed {
		for _, f := range s.byTopic[t].Items() {
			visit(f, isLarge && !urgent)
		}
	}
}
