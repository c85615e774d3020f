package task

import (
	"slices"
	"strings"
)

// Key identifies a task on an agent.
type Key struct{ Framework, Task string }

func (k Key) compare(o Key) int {
	if c := strings.Compare(k.Framework, o.Framework); c != 0 {
		return c
	}
	return strings.Compare(k.Task, o.Task)
}

// List holds the tasks of an agent, sorted by key. It is a slice because a map per agent would use ten times the
// memory.
type List []*Task

func (l List) find(k Key) (int, bool) {
	return slices.BinarySearchFunc(l, k, func(t *Task, k Key) int { return t.Key().compare(k) })
}

// Get returns the task with key k, or nil.
func (l List) Get(k Key) *Task {
	if i, found := l.find(k); found {
		return l[i]
	}
	return nil
}

// Put adds a task, replacing any task with the same key.
func (l *List) Put(t *Task) {
	i, found := l.find(t.Key())
	if found {
		(*l)[i] = t
		return
	}
	*l = slices.Insert(*l, i, t)
}

// Remove deletes the task with key k, if there is one.
func (l *List) Remove(k Key) {
	if i, found := l.find(k); found {
		*l = slices.Delete(*l, i, i+1)
	}
}
