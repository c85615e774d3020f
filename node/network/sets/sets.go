package sets

import "slices"

// maxUnindexed is the size up to which a Set is searched linearly.
const maxUnindexed = 64

// Set is a set that can be read as a slice. The zero value is empty.
type Set[T comparable] struct {
	items     []T
	positions map[T]int // nil while the set is small
}

// Items returns the members in no particular order. The slice is valid until the next change.
func (s Set[T]) Items() []T { return s.items }

// Len returns the number of members.
func (s Set[T]) Len() int { return len(s.items) }

func (s Set[T]) position(v T) (int, bool) {
	if s.positions == nil {
		i := slices.Index(s.items, v)
		return i, i >= 0
	}
	i, found := s.positions[v]
	return i, found
}

// Add adds a member, and reports whether it is new.
func (s *Set[T]) Add(v T) bool {
	if _, found := s.position(v); found {
		return false
	}
	s.items = append(s.items, v)
	if s.positions != nil {
		s.positions[v] = len(s.items) - 1
	} else if len(s.items) > maxUnindexed {
		s.positions = make(map[T]int, len(s.items))
		for i, item := range s.items {
			s.positions[item] = i
		}
	}
	return true
}

// AddAll adds the members of another set.
func (s *Set[T]) AddAll(other Set[T]) {
	for _, v := range other.items {
		s.Add(v)
	}
}

// Remove removes a member, and reports whether it was present.
func (s *Set[T]) Remove(v T) bool {
	i, found := s.position(v)
	if !found {
		return false
	}
	last := len(s.items) - 1
	s.items[i] = s.items[last]
	if s.positions != nil {
		s.positions[s.items[i]] = i
		delete(s.positions, v)
	}
	s.items = slices.Delete(s.items, last, last+1)
	return true
}

// Take empties the set, and returns its former members.
func (s *Set[T]) Take() []T {
	items := s.items
	*s = Set[T]{}
	return items
}

// Multi maps each key to a set that is not empty.
type Multi[K, V comparable] map[K]Set[V]

// Add adds a value to a key's set.
func (m Multi[K, V]) Add(key K, v V) {
	s := m[key]
	s.Add(v)
	m[key] = s
}

// Remove removes a value from a key's set.
func (m Multi[K, V]) Remove(key K, v V) {
	s := m[key]
	s.Remove(v)
	if s.Len() == 0 {
		delete(m, key)
	} else {
		m[key] = s
	}
}

// Counts maps each key to a count that is not zero.
type Counts[K comparable] map[K]int

// Add adds n, which may be negative, to a key's count. It reports whether the key has appeared or disappeared.
func (c Counts[K]) Add(key K, n int) bool {
	before := c[key]
	if before+n == 0 {
		delete(c, key)
	} else {
		c[key] = before + n
	}
	return (before == 0) != (before+n == 0)
}
