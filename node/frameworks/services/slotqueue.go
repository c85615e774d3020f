package services

import (
	"cmp"
	"container/heap"
	"time"
)

// An order is a sequence in which an update handles outdated instances.
type order int

const (
	successionOrder order = iota // in which they get successors; see openSlots
	killOrder                    // see firstToKill
	orderCount
)

// queuedSlot is a slot outside the scope whose outdated instance waits for its turn.
type queuedSlot struct {
	index        int
	staged       time.Time // of the outdated instance
	hasSuccessor bool
	position     [orderCount]int // in each slotQueue
}

// slotQueue implements heap.Interface.
type slotQueue struct {
	slots       []*queuedSlot
	order       order
	oldestFirst bool // the service's killSelection
}

func (q *slotQueue) Len() int { return len(q.slots) }

func (q *slotQueue) Less(i, j int) bool {
	a, b := q.slots[i], q.slots[j]
	if q.order == successionOrder {
		return a.index < b.index
	}
	age := b.staged.Compare(a.staged)
	if q.oldestFirst {
		age = -age
	}
	return cmp.Or(compareBool(b.hasSuccessor, a.hasSuccessor), age, b.index-a.index) < 0
}

func (q *slotQueue) Swap(i, j int) {
	q.slots[i], q.slots[j] = q.slots[j], q.slots[i]
	q.slots[i].position[q.order] = i
	q.slots[j].position[q.order] = j
}

func (q *slotQueue) Push(x any) {
	sl := x.(*queuedSlot)
	sl.position[q.order] = len(q.slots)
	q.slots = append(q.slots, sl)
}

func (q *slotQueue) Pop() any {
	last := len(q.slots) - 1
	sl := q.slots[last]
	q.slots[last] = nil
	q.slots = q.slots[:last]
	return sl
}

func (q *slotQueue) remove(sl *queuedSlot) { heap.Remove(q, sl.position[q.order]) }
