package registry

import (
	"maps"
	"slices"
	"strings"
)

// sortedMap is a map that also keeps its values in the order of their keys. The leader lists the members and agents
// several times for each node that joins, which is too often to sort them.
type sortedMap[V any] struct {
	byKey map[string]V
	items []item[V] // in any order
	// order holds the positions in items, sorted by key. An insertion shifts half of it, which would be slow for
	// pointers: each needs a write barrier during a garbage collection.
	order []int32

	indexes map[*indexedField[V]]index // see find
	shared  []V                        // see sharedList; nil after a change
}

type item[V any] struct {
	key   string
	value V
}

func newSortedMap[V any]() sortedMap[V] { return sortedMap[V]{byKey: map[string]V{}} }

func (m *sortedMap[V]) get(key string) V { return m.byKey[key] }

// search returns the position that a key has, or would have, in order.
func (m *sortedMap[V]) search(key string) (int, bool) {
	compare := func(i int32, key string) int { return strings.Compare(m.items[i].key, key) }
	return slices.BinarySearchFunc(m.order, key, compare)
}

func (m *sortedMap[V]) put(key string, value V) {
	m.unindex(key)
	for field, x := range m.indexes {
		x.add(field.of(value), key)
	}
	m.byKey[key], m.shared = value, nil
	if i, found := m.search(key); found {
		m.items[m.order[i]].value = value
	} else {
		m.order = slices.Insert(m.order, i, int32(len(m.items)))
		m.items = append(m.items, item[V]{key, value})
	}
}

// delete removes a key. The last item takes its place.
func (m *sortedMap[V]) delete(key string) {
	i, found := m.search(key)
	if !found {
		return
	}
	m.unindex(key)
	delete(m.byKey, key)
	m.shared = nil
	gap, last := m.order[i], len(m.items)-1
	moved, _ := m.search(m.items[last].key)
	m.items[gap], m.order[moved] = m.items[last], gap
	m.items, m.order = slices.Delete(m.items, last, last+1), slices.Delete(m.order, i, i+1)
}

// all iterates over the values in order. The loop may replace values, but not add or delete keys.
func (m *sortedMap[V]) all(yield func(V) bool) {
	for _, i := range m.order {
		if !yield(m.items[i].value) {
			return
		}
	}
}

// list returns a copy of the values, which is never nil.
func (m *sortedMap[V]) list() []V {
	values := make([]V, len(m.order))
	for n, i := range m.order {
		values[n] = m.items[i].value
	}
	return values
}

// sharedList is like list, but returns the same slice until the map changes.
func (m *sortedMap[V]) sharedList() []V {
	if m.shared == nil {
		m.shared = m.list()
	}
	return m.shared
}

func (m *sortedMap[V]) clone() sortedMap[V] {
	return sortedMap[V]{byKey: maps.Clone(m.byKey), items: slices.Clone(m.items), order: slices.Clone(m.order)}
}
