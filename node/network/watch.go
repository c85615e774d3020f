package network

import (
	"context"

	"muster/node/frameworks/services"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// ObserveCommit invalidates the map if a committed operation may have changed the definition of a service.
func (l *Leader) ObserveCommit(op *registry.Op) {
	update := op.GetUpdateEntries().GetEntries()
	if len(update) == 0 || update[0].GetStore() == services.Store {
		l.Invalidate()
	}
}

// watchTasks invalidates the map whenever a change of the leader's view may affect it, until ctx is done.
func (l *Leader) watchTasks(ctx context.Context) {
	for ctx.Err() == nil {
		// A watch ends only when it has fallen behind or the term is over, so the error needs no other handling.
		if w, done, err := l.cluster.Views.Watch(ctx); err == nil {
			l.Invalidate() // changes may have been missed before the watch began
			registered := map[string]bool{}
			for e, err := w.Next(ctx); err == nil; e, err = w.Next(ctx) {
				if affectsMap(e, registered) {
					l.Invalidate()
				}
			}
			done()
		}
		sleep(ctx, minBuildPause)
	}
}

// affectsMap reports whether an event may change a backend. An agent has an event for each allocation, but only the
// first one matters, so affectsMap records the agents that it has seen in registered.
func affectsMap(e *protocol.ViewEvent, registered map[string]bool) bool {
	switch e := e.GetEvent().(type) {
	case *protocol.ViewEvent_Task:
		return e.Task.GetTask().GetDiscovery() != nil
	case *protocol.ViewEvent_TaskRemoved_:
		return !e.TaskRemoved.GetCompleted() // a completed task has already had an event with its terminal state
	case *protocol.ViewEvent_Agent:
		id := e.Agent.GetAgentInfo().GetId().GetValue()
		first := !registered[id]
		registered[id] = true
		return first
	case *protocol.ViewEvent_AgentRemoved_:
		delete(registered, e.AgentRemoved.GetAgentId().GetValue())
		return true
	case *protocol.ViewEvent_FrameworkRemoved_:
		return true
	}
	return false
}
