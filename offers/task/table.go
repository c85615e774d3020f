package task

import (
	"hash/maphash"
	"slices"
	"strings"
)

// Table is an open-addressing hash table of a framework's tasks, keyed by task ID. The zero value is an empty table.
//
// Table is used instead of a Go map to save memory, because a new leader inserts every task in the cluster. A growing
// map needs 100 bytes per task. Table needs 30, because it does not store the IDs separately.
type Table struct {
	seed  maphash.Seed // random, so callers must sort the tasks wherever their order is observable
	slots []*Task      // linear probing; the length is a power of two, and at most 3/4 of the slots are used
	n     int
}

// Len returns the number of tasks.
func (x *Table) Len() int { return x.n }

// Get returns the task with the given ID, or nil.
func (x *Table) Get(id string) *Task {
	if x.n == 0 {
		return nil
	}
	hash := x.hash(id)
	for i := x.home(hash); x.slots[i] != nil; i = x.next(i) {
		if t := x.slots[i]; t.hash == hash && t.ID == id {
			return t
		}
	}
	return nil
}

// Put adds a task, replacing any task with the same ID.
func (x *Table) Put(t *Task) {
	if 4*(x.n+1) > 3*len(x.slots) {
		x.grow()
	}
	t.hash = x.hash(t.ID)
	i := x.home(t.hash)
	for ; x.slots[i] != nil; i = x.next(i) {
		if o := x.slots[i]; o.hash == t.hash && o.ID == t.ID {
			x.slots[i] = t
			return
		}
	}
	x.slots[i] = t
	x.n++
}

// Remove deletes t. It does nothing if the table holds a different task with the same ID.
func (x *Table) Remove(t *Task) {
	if x.Get(t.ID) != t {
		return
	}
	i := x.home(t.hash)
	for x.slots[i] != t {
		i = x.next(i)
	}
	for j := x.next(i); x.slots[j] != nil; j = x.next(j) { // shift later entries into the gap, but not before their home slot
		if home := x.home(x.slots[j].hash); (j-home)&x.mask() >= (j-i)&x.mask() {
			x.slots[i], i = x.slots[j], j
		}
	}
	x.slots[i] = nil
	x.n--
}

// All iterates over the tasks in no particular order.
func (x *Table) All(yield func(*Task) bool) {
	for _, t := range x.slots {
		if t != nil && !yield(t) {
			return
		}
	}
}

// Sorted returns a new slice of the tasks, sorted by ID.
func (x *Table) Sorted() []*Task {
	return slices.SortedFunc(x.All, func(a, b *Task) int { return strings.Compare(a.ID, b.ID) })
}

func (x *Table) grow() {
	old := x.slots
	if len(old) == 0 {
		x.seed = maphash.MakeSeed()
	}
	x.slots = make([]*Task, max(8, 2*len(old)))
	for _, t := range old {
		if t == nil {
			continue
		}
		i := x.home(t.hash)
		for x.slots[i] != nil {
			i = x.next(i)
		}
		x.slots[i] = t
	}
}

func (x *Table) hash(id string) uint32 { return uint32(maphash.String(x.seed, id)) }

func (x *Table) mask() int { return len(x.slots) - 1 }

func (x *Table) home(hash uint32) int { return int(hash) & x.mask() }

func (x *Table) next(i int) int { return (i + 1) & x.mask() }
