package view

import (
	"cmp"
	"slices"
)

// owner is a token for copy-on-write. A view may modify data in place only if the data is marked with the view's own
// token. Cloning gives new tokens to both the original view and the clone, so neither modifies the data that they
// share.
type owner struct{ _ byte } // nonzero size, so that each owner has a distinct address

// runLength is the maximum number of entries in one chunk (run) of a table. After a clone, the first change to an entry
// copies its chunk's values, and the first insertion or deletion also copies the keys.
const runLength = 64

// table is an ordered, copy-on-write map. It is stored as a list of chunks (runs), each of which holds adjacent keys.
// Copying the struct clones the table. A later write by a different owner first copies the affected chunk and the list
// of chunks.
type table[K cmp.Ordered, V any] struct {
	runs  []*run[K, V] // never contains an empty run
	owner *owner       // owner of the runs slice itself
	size  int
}

type run[K cmp.Ordered, V any] struct {
	keys       []K
	values     []V
	owner      *owner
	sharesKeys bool // keys must be copied before they are modified
}

func (t *table[K, V]) get(k K) (v V, ok bool) {
	i, j, ok := t.find(k)
	if ok {
		v = t.runs[i].values[j]
	}
	return v, ok
}

// find returns the index of the chunk that contains key k, and the position of k within that chunk. If k is absent, it
// returns the position at which k would be inserted.
func (t *table[K, V]) find(k K) (i, j int, ok bool) {
	lo, hi := 0, len(t.runs) // search for the last run that starts at or before k
	for lo < hi {
		if mid := int(uint(lo+hi) >> 1); t.runs[mid].keys[0] <= k {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	i = max(lo-1, 0)
	if i < len(t.runs) {
		j, ok = slices.BinarySearch(t.runs[i].keys, k)
	}
	return i, j, ok
}

func (t *table[K, V]) set(o *owner, k K, v V) {
	i, j, ok := t.find(k)
	if i == len(t.runs) {
		t.insert(o, 0, &run[K, V]{owner: o})
	}
	if ok {
		t.ownValues(o, i).values[j] = v
		return
	}
	r := t.own(o, i)
	if len(r.keys) == runLength {
		at := runLength / 2
		if j == runLength && i == len(t.runs)-1 {
			at = runLength // when appending, keep the chunk full so that ascending keys pack densely
		}
		next := &run[K, V]{keys: slices.Clone(r.keys[at:]), values: slices.Clone(r.values[at:]), owner: o}
		r.cut(at, runLength)
		t.insert(o, i+1, next)
		if j >= at {
			r, j = next, j-at
		}
	}
	r.keys, r.values = slices.Insert(r.keys, j, k), slices.Insert(r.values, j, v)
	t.size++
}

func (t *table[K, V]) delete(o *owner, k K) {
	i, j, ok := t.find(k)
	if !ok {
		return
	}
	r := t.own(o, i)
	r.cut(j, j+1)
	t.size--
	if len(r.keys) == 0 {
		t.remove(o, i)
	} else if !t.join(o, i-1) {
		t.join(o, i)
	}
}

// join merges chunk i with the next chunk if both are short. It reports whether it merged them.
func (t *table[K, V]) join(o *owner, i int) bool {
	if i < 0 || i+1 >= len(t.runs) || len(t.runs[i].keys)+len(t.runs[i+1].keys) > runLength/2 {
		return false
	}
	r, next := t.own(o, i), t.runs[i+1]
	r.keys, r.values = append(r.keys, next.keys...), append(r.values, next.values...)
	t.remove(o, i+1)
	return true
}

// own returns chunk i so that the caller can modify it in place. If the chunk does not belong to owner o, it is copied
// first.
func (t *table[K, V]) own(o *owner, i int) *run[K, V] {
	r := t.ownValues(o, i)
	if r.sharesKeys {
		r.keys = cloneWithRoom(r.keys)
		r.sharesKeys = false
	}
	return r
}

// cloneWithRoom returns a copy of list that does not have to be copied again for one insertion.
func cloneWithRoom[T any](list []T) []T {
	return append(make([]T, 0, min(len(list)+1, runLength)), list...)
}

// ownValues is like own for a caller that only replaces values.
func (t *table[K, V]) ownValues(o *owner, i int) *run[K, V] {
	r := t.runs[i]
	if r.owner != o {
		t.ownList(o)
		r = &run[K, V]{keys: r.keys, values: cloneWithRoom(r.values), owner: o, sharesKeys: true}
		t.runs[i] = r
	}
	return r
}

func (t *table[K, V]) ownList(o *owner) {
	if t.owner != o {
		t.runs, t.owner = slices.Clone(t.runs), o
	}
}

func (t *table[K, V]) insert(o *owner, i int, r *run[K, V]) {
	t.ownList(o)
	t.runs = slices.Insert(t.runs, i, r)
}

func (t *table[K, V]) remove(o *owner, i int) {
	t.ownList(o)
	t.runs = slices.Delete(t.runs, i, i+1)
}

func (r *run[K, V]) cut(from, to int) {
	r.keys, r.values = slices.Delete(r.keys, from, to), slices.Delete(r.values, from, to)
}

func (t *table[K, V]) keys() []K {
	out := make([]K, 0, t.size)
	for _, r := range t.runs {
		out = append(out, r.keys...)
	}
	return out
}

// lists iterates over the table's values, one chunk at a time.
func (t *table[K, V]) lists(yield func([]V) bool) {
	for _, r := range t.runs {
		if !yield(slices.Clip(r.values)) {
			return
		}
	}
}

// values returns all values in key order.
func (t *table[K, V]) values() []V {
	out := make([]V, 0, t.size)
	for _, r := range t.runs {
		out = append(out, r.values...)
	}
	return out
}

// last returns the last entry whose value matches a predicate.
func (t *table[K, V]) last(fits func(V) bool) (k K, v V, ok bool) {
	for _, r := range slices.Backward(t.runs) {
		for i, v := range slices.Backward(r.values) {
			if fits(v) {
				return r.keys[i], v, true
			}
		}
	}
	return k, v, false
}
