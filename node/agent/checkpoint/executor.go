package checkpoint

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/acl"
	"muster/offers/lib/recent"
	"muster/offers/mesos"
)

// Executor is the checkpointed state of a custom or default executor. Command tasks have no Executor.
type Executor struct {
	Launch *ExecutorLaunch
	Change *ExecutorChange // all changes since the launch, merged; nil if there are none
	order  uint64
}

// Key returns the key of the launched executor.
func (l *ExecutorLaunch) Key() ExecutorKey {
	return ExecutorKey{l.GetFrameworkId().GetValue(), l.GetInfo().GetExecutorId().GetValue()}
}

func (s *State) launchExecutor(l *ExecutorLaunch) {
	if s.Executors[l.Key()] != nil {
		return
	}
	s.launches++
	s.Executors[l.Key()] = &Executor{Launch: l, order: s.launches}
}

// changeExecutor applies the fields that are set in an ExecutorChange. It ignores a change with a different container
// ID, because that change belongs to another run of an executor with the same ID.
func (s *State) changeExecutor(c *ExecutorChange) {
	e := s.Executors[ExecutorKey{c.GetFrameworkId().GetValue(), c.GetExecutorId().GetValue()}]
	if e == nil || e.Launch.GetContainerId() != c.GetContainerId() {
		return
	}
	merged := &ExecutorChange{}
	proto.Merge(merged, e.Change)
	proto.Merge(merged, c)
	e.Change = merged
}

func (s *State) forgetExecutor(f *ExecutorForgotten) {
	key := ExecutorKey{f.GetFrameworkId().GetValue(), f.GetExecutorId().GetValue()}
	e := s.Executors[key]
	if e == nil || e.Launch.GetContainerId() != f.GetContainerId() {
		return
	}
	delete(s.Executors, key)
	s.CompletedExecutors = append(s.CompletedExecutors, e)
	s.CompletedExecutors = recent.Trim(s.CompletedExecutors, s.keep, func(e *Executor) string {
		return acl.ConsumerOfExecutor(s.frameworkInfo(e.Launch.Key().Framework), e.Launch.Key().Executor)
	})
	s.dropFrameworks()
}

// SortedExecutors returns all executors that have not completed, sorted by launch order.
func (s *State) SortedExecutors() []*Executor {
	return slices.SortedFunc(maps.Values(s.Executors), func(a, b *Executor) int { return cmp.Compare(a.order, b.order) })
}

func (e *Executor) records() []*Record {
	rs := []*Record{{Record: &Record_ExecutorLaunch{e.Launch}}}
	if e.Change != nil {
		rs = append(rs, &Record{Record: &Record_ExecutorChange{e.Change}})
	}
	return rs
}

func (e *Executor) forgotten() *ExecutorForgotten {
	return &ExecutorForgotten{
		FrameworkId: e.Launch.GetFrameworkId(), ExecutorId: &mesos.ExecutorID{Value: new(e.Launch.Key().Executor)},
		ContainerId: new(e.Launch.GetContainerId()),
	}
}
