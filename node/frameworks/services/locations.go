package services

import (
	"slices"
)

// location is the index and the agent of an instance or layer.
type location struct {
	index int
	agent string
}

// locations finds instances or layers by index and by agent. A change invalidates the slices that it holds.
type locations[T comparable] struct {
	of      map[T]location
	atIndex map[int][]T
	onAgent map[string][]T
}

func (l *locations[T]) put(item T, at location) {
	if l.of == nil {
		*l = locations[T]{map[T]location{}, map[int][]T{}, map[string][]T{}}
	}
	if old, known := l.of[item]; !known || old != at {
		l.remove(item)
		l.of[item] = at
		l.atIndex[at.index], l.onAgent[at.agent] = append(l.atIndex[at.index], item), append(l.onAgent[at.agent], item)
	}
}

func (l *locations[T]) remove(item T) {
	if at, known := l.of[item]; known {
		delete(l.of, item)
		removeFromList(l.atIndex, at.index, item)
		removeFromList(l.onAgent, at.agent, item)
	}
}

func removeFromList[K, T comparable](lists map[K][]T, key K, item T) {
	lists[key] = slices.DeleteFunc(lists[key], func(other T) bool { return other == item })
	if len(lists[key]) == 0 {
		delete(lists, key)
	}
}

// setKey sets a key of a map, which it allocates if necessary.
func setKey[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}
