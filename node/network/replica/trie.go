package replica

import (
	"encoding/json"
	"hash/maphash"
	"slices"
)

const (
	childBits   = 3
	maxDepth    = 64 / childBits
	maxLeafSize = 16
)

// trie holds the entries of a bucket, arranged by the hashes of their keys. It is immutable, so a change copies only
// the path to one leaf, and a comparison skips everything else. A nil trie is empty.
type trie struct {
	digest   uint64 // XOR of the entries' digests
	size     int
	children *[1 << childBits]*trie // nil in a leaf
	entries  []*Entry               // only in a leaf
}

var pathSeed = maphash.MakeSeed()

func pathOf(key string) uint64 { return maphash.String(pathSeed, key) }

func childAt(path uint64, depth int) uint64 { return path >> (depth * childBits) % (1 << childBits) }

func (t *trie) orEmpty() trie {
	if t == nil {
		return trie{}
	}
	return *t
}

func (t *trie) get(key string, path uint64, depth int) *Entry { return findEntry(t, key, path, depth) }

func findEntry[K string | []byte](t *trie, key K, path uint64, depth int) *Entry {
	for ; t != nil && t.children != nil; depth++ {
		t = t.children[childAt(path, depth)]
	}
	for _, e := range t.orEmpty().entries {
		if e.path == path && e.Key == string(key) {
			return e
		}
	}
	return nil
}

// withChanges returns a trie with the changes applied. It may overwrite the slice.
func (t *trie) withChanges(changes []*Entry, depth int) *trie {
	if len(changes) == 0 {
		return t
	}
	old, next := t.orEmpty(), &trie{}
	if old.children != nil {
		next.children = new(*old.children)
	} else {
		changes = mergeEntries(old.entries, changes)
		if len(changes) <= maxLeafSize || depth == maxDepth {
			return newLeaf(changes)
		}
		next.children = new([1 << childBits]*trie)
	}
	var byChild [1 << childBits][]*Entry
	for _, e := range changes {
		i := childAt(e.path, depth)
		byChild[i] = append(byChild[i], e)
	}
	for i, child := range next.children {
		child = child.withChanges(byChild[i], depth+1)
		next.children[i] = child
		next.digest ^= child.orEmpty().digest
		next.size += child.orEmpty().size
	}
	if next.size == 0 {
		return nil
	}
	return next
}

func mergeEntries(old, changes []*Entry) []*Entry {
	all := slices.Grow(changes, len(old))
	for _, e := range old {
		if !slices.ContainsFunc(changes, func(c *Entry) bool { return c.Key == e.Key }) {
			all = append(all, e)
		}
	}
	return slices.DeleteFunc(all, func(e *Entry) bool { return e.Value == nil })
}

func newLeaf(entries []*Entry) *trie {
	if len(entries) == 0 {
		return nil
	}
	leaf := &trie{entries: entries, size: len(entries)}
	for _, e := range entries {
		leaf.digest ^= e.digest
	}
	return leaf
}

// walk visits the entries until visit returns false, and reports whether it has visited all.
func (t *trie) walk(visit func(*Entry) bool) bool {
	if t == nil || t.children == nil {
		return !slices.ContainsFunc(t.orEmpty().entries, func(e *Entry) bool { return !visit(e) })
	}
	for _, child := range t.children {
		if !child.walk(visit) {
			return false
		}
	}
	return true
}

// difference yields the changes that turn old into t, and reports whether it has yielded all.
func (t *trie) difference(old *trie, depth int, yield func(string, json.RawMessage) bool) bool {
	from, to := old.orEmpty(), t.orEmpty()
	if from.digest == to.digest {
		return true
	}
	if from.children == nil || to.children == nil {
		deleted := func(e *Entry) bool { return t.get(e.Key, e.path, depth) != nil || yield(e.Key, nil) }
		changed := func(e *Entry) bool {
			return e.Equal(old.get(e.Key, e.path, depth)) || yield(e.Key, e.Value)
		}
		return old.walk(deleted) && t.walk(changed)
	}
	for i, child := range to.children {
		if !child.difference(from.children[i], depth+1, yield) {
			return false
		}
	}
	return true
}
