package allocator

import (
	"cmp"
	"slices"
	"sort"

	"muster/offers/resource"
)

// item is what competes with its siblings for a fair share: a framework within
// a role, a role within the role above.
type item struct {
	name      string
	allocated resource.Quantities
	count     uint64  // allocations ever made
	weight    float64 // by which its share is divided

	in      *order // where it competes, nil while it wants nothing
	key     key    // its place there
	pending bool   // the key is out of date

	client *client // what it stands for: this, or
	role   *role   // the subtree of this, or, if self,
	self   bool    // the frameworks of the role itself
}

// key is the order of fairness: the smaller share first, then whoever was
// chosen less often, then by name. Ranks part it, so that those of one can be
// found at once.
// Mesos: src/master/allocator/mesos/sorter/drf/sorter.hpp, compareDRF.
type key struct {
	rank  rank
	share float64
	count uint64
}

type rank int8

const (
	owed     rank = iota - 1 // something is kept for it
	ordinary                 // the only one where there are no quotas
	barred                   // its limit leaves too little to offer
	ranks    = 3
)

// compareFairness compares two items without their ranks.
func (k *key) compareFairness(o *key, name, other string) int {
	switch {
	case k.share != o.share:
		return cmp.Compare(k.share, o.share)
	case k.count != o.count:
		return cmp.Compare(k.count, o.count)
	}
	return cmp.Compare(name, other)
}

func compareItems(a, b *item) int {
	if a.key.rank != b.key.rank {
		return cmp.Compare(a.key.rank, b.key.rank)
	}
	return a.key.compareFairness(&b.key, a.name, b.name)
}

// order keeps items sorted by their keys. Changes wait until refresh: who walks the order is
// not disturbed by the allocations he makes, as Mesos walks a copy.
type order struct {
	items   []*item
	pending []*item
	version uint64 // of the total that the shares were computed with
}

func (o *order) insert(it *item) {
	it.in = o
	o.place(it)
	it.touch()
}

func (o *order) remove(it *item) {
	o.take(it)
	it.in = nil
	if it.pending {
		it.pending = false
		o.pending = slices.DeleteFunc(o.pending, func(p *item) bool { return p == it })
	}
}

// touch notes that what the key is made of has changed.
func (it *item) touch() {
	if it.in != nil && !it.pending {
		it.pending = true
		it.in.pending = append(it.in.pending, it)
	}
}

// refresh puts every item where it belongs: one after the other, or all when many have moved.
func (o *order) refresh(a *Allocator) {
	if o.version != a.version || len(o.pending) > 16 && len(o.pending)*4 > len(o.items) {
		for _, it := range o.items {
			it.key, it.pending = it.fairness(a), false
		}
		slices.SortFunc(o.items, compareItems)
		o.pending, o.version = o.pending[:0], a.version
		return
	}
	for _, it := range o.pending {
		o.take(it)
		it.key, it.pending = it.fairness(a), false
		o.place(it)
	}
	o.pending = o.pending[:0]
}

func (it *item) fairness(a *Allocator) key {
	k := key{share: it.allocated.DominantShare(&a.shares) / it.weight, count: it.count}
	if it.role != nil && !it.self {
		k.rank = a.rank(it.role)
	}
	return k
}

func (o *order) place(it *item) {
	i, _ := slices.BinarySearchFunc(o.items, it, compareItems)
	o.items = slices.Insert(o.items, i, it)
}

// take removes the item, which is there. The first is whoever was just offered something:
// where there are many, the others stay where they are.
func (o *order) take(it *item) {
	if o.items[0] == it && len(o.items) > 64 {
		o.items[0] = nil
		o.items = o.items[1:]
		return
	}
	i, _ := slices.BinarySearchFunc(o.items, it, compareItems)
	o.items = slices.Delete(o.items, i, i+1)
}

// upTo calls yield with the items of the ranks from first to last, the most
// entitled first. The order must be fresh and must not be inserted into or
// removed from meanwhile.
func (o *order) upTo(first, last rank, yield func(*item) bool) {
	if n := len(o.items); n > 0 && o.items[0].key.rank == o.items[n-1].key.rank { // as mostly
		if r := o.items[0].key.rank; r >= first && r <= last {
			o.all(yield)
		}
		return
	}
	var heads [ranks][]*item // what is left of each
	for rest := o.items; len(rest) > 0; {
		r := rest[0].key.rank
		end := sort.Search(len(rest), func(i int) bool { return rest[i].key.rank > r })
		if r >= first && r <= last {
			heads[r-owed] = rest[:end]
		}
		rest = rest[end:]
	}
	for {
		next := -1
		for i, head := range heads {
			if len(head) > 0 && (next < 0 || head[0].key.compareFairness(&heads[next][0].key, head[0].name, heads[next][0].name) < 0) {
				next = i
			}
		}
		if next < 0 || !yield(heads[next][0]) {
			return
		}
		heads[next] = heads[next][1:]
	}
}

// all calls yield with the items in order.
func (o *order) all(yield func(*item) bool) {
	for _, it := range o.items {
		if !yield(it) {
			return
		}
	}
}
