package jobs

import (
	"container/list"
	"iter"
	"math/bits"
	"slices"
)

// slotState is the state of a slot, which is one of a run's parallel tasks. It reflects the slot's latest attempt.
// States can be combined into a set with |.
type slotState uint8

const (
	slotEmpty   slotState = 1 << iota // no task has been launched
	slotActive                        // starting or running
	slotKilling                       // the task is active, and KILL has been sent
	slotSucceeded
	slotFailed
	slotLost
	slotLostKilling // the task is lost, and KILL was sent when its node returned

	slotAnyLost = slotLost | slotLostKilling
	slotStates  = 7 // number of slot states
)

// task is a Task plus the bookkeeping that a taskTable needs.
type task struct {
	Task
	position           *list.Element
	wasActive, wasLost bool // whether the table has counted the task as active or lost
	unsaved            bool // in run.changes
}

func (t *task) slotState() slotState {
	switch killed := !t.Killed.IsZero(); {
	case t.Status == Success:
		return slotSucceeded
	case t.Lost && killed:
		return slotLostKilling
	case t.Lost:
		return slotLost
	case t.Status == Failed:
		return slotFailed
	case killed:
		return slotKilling
	}
	return slotActive
}

// taskTable holds the tasks of a run. It keeps counts of their states, so that the cost of a status update does not
// depend on the number of tasks. Call recount after changing a task.
type taskTable struct {
	launched     list.List // in launch order; elements are *task
	byID         map[string]*task
	slots        []slot // by task number
	counts       [slotStates]int
	active, lost int // numbers of active and lost tasks, including replaced ones
}

// slot holds all attempts of one of a run's parallel tasks.
type slot struct {
	attempts []*task // oldest first
	state    slotState
}

// newTaskTable returns an empty table for a run that consists of count parallel tasks.
func newTaskTable(count int, tasks []Task) *taskTable {
	table := &taskTable{byID: make(map[string]*task, len(tasks))}
	table.grow(count)
	for _, t := range tasks {
		table.add(t)
	}
	return table
}

func (table *taskTable) grow(count int) {
	for len(table.slots) < count {
		table.slots = append(table.slots, slot{state: slotEmpty})
		table.counts[slotEmpty.index()]++
	}
}

func (s slotState) index() int { return bits.TrailingZeros8(uint8(s)) }

func (table *taskTable) add(launched Task) *task {
	t := &task{Task: launched}
	t.position, table.byID[t.ID] = table.launched.PushBack(t), t
	// Grow the table on demand. The number of parallel tasks may be unknown, because the original job definition of a
	// stored run is not always available.
	table.grow(t.Number + 1)
	table.slots[t.Number].attempts = append(table.slots[t.Number].attempts, t)
	table.recount(t)
	return t
}

func (table *taskTable) remove(t *task) {
	table.launched.Remove(t.position)
	delete(table.byID, t.ID)
	sl := &table.slots[t.Number]
	sl.attempts = slices.DeleteFunc(sl.attempts, func(other *task) bool { return other == t })
	table.setCounted(t, false, false)
}

func (table *taskTable) recount(t *task) { table.setCounted(t, t.active(), t.Lost) }

func (table *taskTable) setCounted(t *task, active, lost bool) {
	table.active += oneIf(active) - oneIf(t.wasActive)
	table.lost += oneIf(lost) - oneIf(t.wasLost)
	t.wasActive, t.wasLost = active, lost

	sl := &table.slots[t.Number]
	table.counts[sl.state.index()]--
	if sl.state = slotEmpty; len(sl.attempts) > 0 {
		sl.state = table.newest(t.Number).slotState()
	}
	table.counts[sl.state.index()]++
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

func (table *taskTable) len() int { return table.launched.Len() }

// all yields the tasks in launch order. The caller may remove the current task during the iteration.
func (table *taskTable) all() iter.Seq[*task] {
	return func(yield func(*task) bool) {
		for e := table.launched.Front(); e != nil; {
			t := e.Value.(*task)
			if e = e.Next(); !yield(t) {
				return
			}
		}
	}
}

// newest returns the latest attempt in the slot with the given number. The slot must not be empty.
func (table *taskTable) newest(number int) *task {
	attempts := table.slots[number].attempts
	return attempts[len(attempts)-1]
}

// replaced reports whether another task has been launched in the place of t.
func (table *taskTable) replaced(t *task) bool { return table.newest(t.Number) != t }

// count returns how many slots are in one of the states.
func (table *taskTable) count(states slotState) (n int) {
	for i, count := range table.counts {
		if states&(1<<i) != 0 {
			n += count
		}
	}
	return n
}

// numbers yields the numbers of the slots that are in one of the states, in ascending order.
func (table *taskTable) numbers(states slotState) iter.Seq[int] {
	return func(yield func(int) bool) {
		for number, left := 0, table.count(states); left > 0; number++ {
			if table.slots[number].state&states != 0 {
				if left--; !yield(number) {
					return
				}
			}
		}
	}
}
