package network

import (
	"context"
	"net/netip"
	"sync"

	"muster/node/netmap"
	"muster/node/network/replica"
)

// LocalMap holds this node's current copy of the network map. It is safe for concurrent use.
type LocalMap struct {
	mu         sync.Mutex
	current    *netmap.Map
	fromLeader *netmap.Map // current without corrections
	changed    chan struct{}

	table *replica.Table // the entries of fromLeader; nil if they are unknown
}

// NewLocalMap returns a Local that holds m.
func NewLocalMap(m *netmap.Map) *LocalMap {
	return &LocalMap{current: m, fromLeader: m, changed: make(chan struct{})}
}

// Map returns the current map, which is never nil, and a channel that is closed when the map is replaced.
func (l *LocalMap) Map() (m *netmap.Map, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current, l.changed
}

// Set replaces the map.
func (l *LocalMap) Set(m *netmap.Map) { l.setWithEntries(m, nil) }

// setWithEntries is like Set. table holds the entries of m, or is nil.
func (l *LocalMap) setWithEntries(m *netmap.Map, table *replica.Table) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fromLeader = m
	l.table = table
	l.publish(m)
}

// entriesOf returns the entries of a version of the map, or nil if they are unknown.
func (l *LocalMap) entriesOf(m *netmap.Map) *replica.Table {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m != l.fromLeader {
		return nil
	}
	return l.table
}

// FromLeader returns the map without corrections.
func (l *LocalMap) FromLeader() *netmap.Map {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fromLeader
}

// Correct uses a corrected copy of the leader's map, unless the leader has sent a newer one.
func (l *LocalMap) Correct(original, corrected *netmap.Map) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fromLeader == original && l.current != corrected {
		l.publish(corrected)
	}
}

func (l *LocalMap) publish(m *netmap.Map) {
	close(l.changed)
	l.current, l.changed = m, make(chan struct{})
}

// watchMachineAddress calls notify each time this node's machine address changes, until ctx is done.
func (l *LocalMap) watchMachineAddress(ctx context.Context, notify func(context.Context)) {
	var last netip.Addr
	for {
		m, changed := l.Map()
		if n := m.Local(); n != nil && n.Machine.IsValid() {
			if last.IsValid() && n.Machine != last {
				notify(ctx)
			}
			last = n.Machine
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
