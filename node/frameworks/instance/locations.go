package instance

import (
	"slices"
)

// Location is the index and the agent of an instance, a copy of its volumes, or a writable layer.
type Location struct {
	Index int
	Agent string
}

// Locations finds items by index and by agent. A change invalidates the slices that it holds. The zero value is empty.
type Locations[T comparable] struct {
	Of      map[T]Location
	AtIndex map[int][]T
	OnAgent map[string][]T
}

// Len returns the number of items.
func (l *Locations[T]) Len() int { return len(l.Of) }

// Put adds an item, or updates its location.
func (l *Locations[T]) Put(item T, at Location) {
	if l.Of == nil {
		*l = Locations[T]{map[T]Location{}, map[int][]T{}, map[string][]T{}}
	}
	if old, known := l.Of[item]; known && old == at {
		return
	}
	l.Remove(item)
	l.Of[item] = at
	l.AtIndex[at.Index] = append(l.AtIndex[at.Index], item)
	l.OnAgent[at.Agent] = append(l.OnAgent[at.Agent], item)
}

// Remove does nothing if the item is unknown.
func (l *Locations[T]) Remove(item T) {
	if at, known := l.Of[item]; known {
		delete(l.Of, item)
		removeFromList(l.AtIndex, at.Index, item)
		removeFromList(l.OnAgent, at.Agent, item)
	}
}

func removeFromList[K, T comparable](lists map[K][]T, key K, item T) {
	lists[key] = slices.DeleteFunc(lists[key], func(other T) bool { return other == item })
	if len(lists[key]) == 0 {
		delete(lists, key)
	}
}
