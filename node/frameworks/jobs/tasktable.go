package jobs

import (
	"bytes"
	"container/list"
	"iter"
	"math/bits"
	"slices"
	"time"

	"muster/offers/lib/timers"
)

// slotState is the state of a slot, which holds one item of a run. It reflects the item's latest attempt. States can be
// combined into a set with |. Slots that need a task get one in the order of these constants.
type slotState uint16

const (
	slotEmpty slotState = 1 << iota // no task has been launched
	slotLost
	slotLostKilling // the task is lost, and KILL was sent when its node returned
	slotFailed
	slotPostponed  // empty, and in its delay after a rejection or an eviction
	slotBackingOff // failed, and in its delay
	slotExhausted  // failed in its last attempt
	slotActive     // starting or running
	slotKilling    // the task is active, and KILL has been sent
	slotSucceeded
	slotStates = iota // number of slot states

	slotAnyLost   = slotLost | slotLostKilling
	slotAnyFailed = slotFailed | slotBackingOff | slotExhausted
	slotDelayed   = slotPostponed | slotBackingOff
)

func (s slotState) index() byte { return byte(bits.TrailingZeros16(uint16(s))) }

// task is a Task plus the bookkeeping that a taskTable needs.
type task struct {
	Task
	position *list.Element
	wasLost  bool // whether the table has counted the task as lost
	unsaved  bool // in run.changes
}

// taskTable holds the tasks of a run. It keeps counts of their states, so that the cost of a status update or a launch
// does not depend on the number of items. Call recount after changing a task.
type taskTable struct {
	maxAttempts int       // 0 means unlimited
	launched    list.List // in launch order; elements are *task
	byID        map[string]*task
	superseded  []*task // the replaced tasks, in the order of their replacement
	slots       []slot  // by item number
	states      []byte  // the index of each slot's state
	counts      [slotStates]int
	active      map[*task]bool // including replaced ones
	unreachable map[*task]bool // a subset of active
	lost        int            // including replaced ones
	delays      timers.Queue
}

// slot holds all attempts of one item.
type slot struct {
	attempts []*task       // oldest first
	failures int           // see Task.Failures
	setbacks int           // rejections and evictions; they lengthen the delay, but use up no attempt
	delay    *timers.Timer // set while the item may not be launched
}

func (sl *slot) state(maxAttempts int) slotState {
	if len(sl.attempts) == 0 && sl.delay != nil {
		return slotPostponed
	} else if len(sl.attempts) == 0 {
		return slotEmpty
	}
	t := sl.attempts[len(sl.attempts)-1]
	switch killed := !t.Killed.IsZero(); {
	case t.Status == Success:
		return slotSucceeded
	case t.Lost && sl.delay != nil: // its replacement was rejected
		return slotBackingOff
	case t.Lost && killed:
		return slotLostKilling
	case t.Lost:
		return slotLost
	case t.active() && killed:
		return slotKilling
	case t.active():
		return slotActive
	case maxAttempts > 0 && sl.failures >= maxAttempts:
		return slotExhausted
	case sl.delay != nil:
		return slotBackingOff
	}
	return slotFailed
}

// newTaskTable returns the table of a run that has launched the given tasks.
func newTaskTable(spec Spec, tasks []Task) *taskTable {
	table := &taskTable{
		maxAttempts: spec.Restart.Attempts, byID: make(map[string]*task, len(tasks)), active: map[*task]bool{},
		unreachable: map[*task]bool{},
	}
	table.grow(spec.count())
	for _, t := range tasks {
		table.add(t)
	}
	return table
}

func (table *taskTable) grow(count int) {
	for len(table.slots) < count {
		table.slots, table.states = append(table.slots, slot{}), append(table.states, slotEmpty.index())
		table.counts[slotEmpty.index()]++
	}
}

func (table *taskTable) add(launched Task) *task {
	t := &task{Task: launched}
	t.position, table.byID[t.ID] = table.launched.PushBack(t), t
	table.grow(t.Number + 1) // the original definition of a stored run is not always available
	sl := &table.slots[t.Number]
	if len(sl.attempts) > 0 {
		table.superseded = append(table.superseded, table.newest(t.Number))
	}
	sl.attempts, t.Failures = append(sl.attempts, t), max(t.Failures, sl.failures)
	table.recount(t)
	return t
}

func (table *taskTable) remove(t *task) {
	table.launched.Remove(t.position)
	delete(table.byID, t.ID)
	delete(table.active, t)
	delete(table.unreachable, t)
	table.lost -= oneIf(t.wasLost)
	sl := &table.slots[t.Number]
	sl.attempts = slices.DeleteFunc(sl.attempts, func(other *task) bool { return other == t })
	table.superseded = slices.DeleteFunc(table.superseded, func(other *task) bool {
		return other == t || other.Number == t.Number && !table.replaced(other)
	})
	table.updateState(t.Number)
}

func (table *taskTable) recount(t *task) {
	if t.active() {
		table.active[t] = true
	} else {
		delete(table.active, t)
	}
	if t.unreachable() {
		table.unreachable[t] = true
	} else {
		delete(table.unreachable, t)
	}
	table.lost += oneIf(t.Lost) - oneIf(t.wasLost)
	t.wasLost = t.Lost
	sl := &table.slots[t.Number]
	sl.failures = max(sl.failures, t.Failures)
	table.updateState(t.Number)
}

func (table *taskTable) updateState(number int) {
	table.counts[table.states[number]]--
	table.states[number] = table.slots[number].state(table.maxAttempts).index()
	table.counts[table.states[number]]++
}

// delay keeps an item from being launched before a time. The caller must fire the timers in delays.
func (table *taskTable) delay(number int, until time.Time) {
	table.delays.Stop(table.slots[number].delay)
	table.slots[number].delay = table.delays.Schedule(until, func() {
		table.slots[number].delay = nil
		table.updateState(number)
	})
	table.updateState(number)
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

// numbers yields the numbers of the slots that are in one of the states, by state and then in ascending order.
func (table *taskTable) numbers(states slotState) iter.Seq[int] {
	return func(yield func(int) bool) {
		for state := range byte(slotStates) {
			for next := 0; states&(1<<state) != 0 && table.counts[state] > 0; next++ {
				skipped := bytes.IndexByte(table.states[next:], state)
				if skipped < 0 {
					break
				}
				if next += skipped; !yield(next) {
					return
				}
			}
		}
	}
}
