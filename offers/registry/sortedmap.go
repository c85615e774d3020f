package registry

import (
	"maps"
	"slices"
)

// sortedMap is a map that also keeps its values in the order of their keys. The leader lists the members and agents
// several times for each node that joins, which is too often to sort them.
type sortedMap[V any] struct {
	byKey  map[string]V
	keys   []string
	values []V

	indexes map[*indexedField[V]]index // see find
}

func newSortedMap[V any]() sortedMap[V] { return sortedMap[V]{byKey: map[string]V{}} }

func (m *sortedMap[V]) get(key string) V { return m.byKey[key] }

func (m *sortedMap[V]) put(key string, value V) {
	m.unindex(key)
	for field, x := range m.indexes {
		x.add(field.of(value), key)
	}
	m.byKey[key] = value
	if i, found := slices.BinarySearch(m.keys, key); found {
		m.values[i] = value
	} else {
		m.keys, m.values = slices.Insert(m.keys, i, key), slices.Insert(m.values, i, value)
	}
}

func (m *sortedMap[V]) delete(key string) {
	m.unindex(key)
	delete(m.byKey, key)
	if i, found := slices.BinarySearch(m.keys, key); found {
		m.keys, m.values = slices.Delete(m.keys, i, i+1), slices.Delete(m.values, i, i+1)
	}
}

// list returns a copy of the values, which is never nil.
func (m *sortedMap[V]) list() []V { return append([]V{}, m.values...) }

func (m *sortedMap[V]) clone() sortedMap[V] {
	return sortedMap[V]{byKey: maps.Clone(m.byKey), keys: slices.Clone(m.keys), values: slices.Clone(m.values)}
}
