package allocator

import (
	"cmp"
	"slices"
	"sort"

	"muster/offers/resource"
)

// item is an entry in a DRF ordering: a framework within a role, or a role within its parent role.
type item struct {
	name      string
	allocated resource.Quantities
	count     uint64  // total number of allocations made to the item
	weight    float64 // fair-share weight, by which the item's share is divided

	in      *order // DRF order that contains the item; nil while the item does not compete for offers
	key     key    // the item's current sort key
	pending bool   // the sort key is out of date and must be recomputed

	client *client // set if the item represents a framework in a role
	role   *role   // set if the item is a role
	self   bool    // the item represents the role's own frameworks, not its whole subtree
}

// key is the DRF sort key. Items are sorted by quota rank first, so that the items of one rank can be found without a
// scan. Within a rank, they are sorted by share, then by allocation count, then by name. Mesos:
// src/master/allocator/mesos/sorter/drf/sorter.hpp, compareDRF.
type key struct {
	rank  rank
	share float64
	count uint64
}

type rank int8

const (
	rankOwed     rank = iota - 1 // the role has an unmet quota guarantee
	rankOrdinary                 // the only rank if there are no quotas
	rankAtLimit                  // the role's quota limit leaves too little for an offer
	ranks        = 3
)

// compareFairness compares two DRF sort keys, ignoring their quota ranks. The items' names break ties.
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

// order is a list of items that is sorted by DRF key. Key changes take effect only when refresh is called, so a caller
// can allocate to items while iterating over them. Mesos iterates over a copy for the same reason.
type order struct {
	items   []*item
	pending []*item
	version uint64 // the Allocator.version with which the shares were computed
}

func (o *order) insert(it *item) {
	it.in = o
	o.insertSorted(it)
	it.touch()
}

func (o *order) remove(it *item) {
	o.unlink(it)
	it.in = nil
	if it.pending {
		it.pending = false
		o.pending = slices.DeleteFunc(o.pending, func(p *item) bool { return p == it })
	}
}

// touch marks the item's key as out of date.
func (it *item) touch() {
	if it.in != nil && !it.pending {
		it.pending = true
		it.in.pending = append(it.in.pending, it)
	}
}

// refresh recomputes outdated keys and restores the order. It moves items one by one, or sorts all of them if many have
// changed.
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
		o.unlink(it)
		it.key, it.pending = it.fairness(a), false
		o.insertSorted(it)
	}
	o.pending = o.pending[:0]
}

func (it *item) fairness(a *Allocator) key {
	allocated := &it.allocated
	if it.role != nil && !it.role.usage.inGroups.Empty() {
		allocated = new(allocated.Sub(it.role.usage.inGroups))
	}
	k := key{share: allocated.DominantShare(&a.shares) / it.weight, count: it.count}
	if it.role != nil && !it.self {
		k.rank = a.rank(it.role)
	}
	return k
}

func (o *order) insertSorted(it *item) {
	i, _ := slices.BinarySearchFunc(o.items, it, compareItems)
	o.items = slices.Insert(o.items, i, it)
}

// unlink removes an item, which must be in the order. Removing the first item is the common case, because that item has
// usually just received an offer. In a long list, this case avoids shifting the other items.
func (o *order) unlink(it *item) {
	if o.items[0] == it && len(o.items) > 64 {
		o.items[0] = nil
		o.items = o.items[1:]
		return
	}
	i, _ := slices.BinarySearchFunc(o.items, it, compareItems)
	o.items = slices.Delete(o.items, i, i+1)
}

// walkRanks calls yield for each item whose quota rank is between first and last, in DRF order. The order must have
// been refreshed, and yield must not insert or remove items.
func (o *order) walkRanks(first, last rank, yield func(*item) bool) {
	if n := len(o.items); n > 0 && o.items[0].key.rank == o.items[n-1].key.rank { // common case: all items have the same rank
		if r := o.items[0].key.rank; r >= first && r <= last {
			o.all(yield)
		}
		return
	}
	var heads [ranks][]*item // the unvisited items of each rank
	for rest := o.items; len(rest) > 0; {
		r := rest[0].key.rank
		end := sort.Search(len(rest), func(i int) bool { return rest[i].key.rank > r })
		if r >= first && r <= last {
			heads[r-rankOwed] = rest[:end]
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

// all calls yield for each item, in DRF order.
func (o *order) all(yield func(*item) bool) {
	for _, it := range o.items {
		if !yield(it) {
			return
		}
	}
}
