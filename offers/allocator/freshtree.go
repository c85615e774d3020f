package allocator

import "slices"

// freshTree is the part of the role tree that contains fresh clients. A quiet agent is checked only against these
// clients, because the result for all others cannot have changed.
type grove struct {
	root  branch
	of    map[*item]*branch
	moved []*client // clients that got an offer since the last refresh
}

// freshNode is a node of a freshTree.
type branch struct {
	key
	item   *item
	parent *branch
	below  []*branch // children, in DRF order
}

func (a *Allocator) plant(clients []*client) *grove {
	g := &grove{of: make(map[*item]*branch, 3*len(clients))}
	for _, c := range clients {
		at := &g.root
		for _, it := range c.path() {
			b := g.of[it]
			if b == nil {
				b = &branch{key: it.fairness(a), item: it, parent: at}
				g.of[it] = b
				at.below = append(at.below, b)
			}
			at = b
		}
	}
	g.root.sort()
	return g
}

func (b *branch) compare(o *branch) int {
	return b.compareFairness(&o.key, b.item.name, o.item.name)
}

func (b *branch) sort() {
	slices.SortFunc(b.below, (*branch).compare)
	for _, x := range b.below {
		x.sort()
	}
}

// refresh restores the DRF order for the clients that got an offer since the last call.
func (g *grove) refresh(a *Allocator) {
	for _, c := range g.moved {
		for _, it := range c.path() {
			if b := g.of[it]; b != nil {
				b.move(it.fairness(a))
			}
		}
	}
	g.moved = g.moved[:0]
}

func (b *branch) move(to key) {
	i, _ := slices.BinarySearchFunc(b.parent.below, b, (*branch).compare)
	others := slices.Delete(b.parent.below, i, i+1)
	b.key = to
	i, _ = slices.BinarySearchFunc(others, b, (*branch).compare)
	b.parent.below = slices.Insert(others, i, b)
}

// visitFresh considers the fresh clients for the current agent, in DRF order.
func (r *run) visitFresh() {
	if r.grove == nil {
		r.grove = r.plant(r.fresh)
	}
	r.grove.refresh(r.Allocator)
	r.visitBranch(&r.grove.root)
}

// visitFreshNode considers the clients below b. It returns false if the agent has no resources left.
func (r *run) visitBranch(b *branch) bool {
	last := r.lastRank()
	for _, x := range b.below {
		if r.agent.available.Empty() {
			return false
		}
		c := x.item.client
		switch {
		case x.rank > last || r.guarantees && b == &r.grove.root && x.rank != owed: // skip the same ranks as walk and walkOwed
		case c == nil:
			if !r.visitBranch(x) {
				return false
			}
		default:
			if r.enter(c.role); !r.guarantees || r.progress() {
				r.consider(c)
			}
		}
	}
	return true
}
