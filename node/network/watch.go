package network

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/time/rate"

	"muster/node/frameworks/services"
	"muster/node/netmap/exposed"
	"muster/node/network/backends"
	"muster/offers/acl"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// startBurst is the number of events of starting tasks that each cause a build, before further ones are batched.
const startBurst = 100

// ObserveCommit invalidates the map if a committed operation may have changed one of its inputs. When a
// new CA starts issuing, it has the entries of the followers signed again.
func (l *Leader) ObserveCommit(op *registry.Op) {
	if op.GetStoreVariable() != nil || op.GetExpungeVariable() != nil {
		return
	}
	if op.GetIssueAnew() != nil {
		l.wakeFollowers()
	}
	switch entries := op.UpdatedEntries(); {
	case op.GetAdmitMember() != nil || op.GetAdmitAgent() != nil || op.GetUpdateAgent() != nil:
		l.invalidateLater()
	case len(entries) == 0 || slices.ContainsFunc(entries, isMapInput):
		l.Invalidate()
	}
}

func isMapInput(e *registry.Entry) bool {
	if e.GetStore() == services.Store {
		return strings.HasPrefix(e.GetKey(), services.DefinitionKeyPrefix)
	}
	return slices.Contains([]string{exposed.Store, tenant.Store, acl.UsersStore}, e.GetStore())
}

func (l *Leader) wakeFollowers() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.followers {
		notify(f.wake)
	}
}

// watchTasks invalidates the map whenever a change of the leader's view may affect it, until ctx is done.
func (l *Leader) watchTasks(ctx context.Context) {
	starts := rate.NewLimiter(rate.Every(maxBatchInterval), startBurst)
	for ctx.Err() == nil {
		// Ignore the error and retry. A watch fails only when it has fallen behind or the leadership term has ended.
		if w, done, err := l.cluster.Views.Watch(ctx); err == nil {
			w.Snapshot = nil // the watch lasts for the whole term
			l.Invalidate()   // changes may have been missed before the watch began
			registered := map[string]bool{}
			for e, err := w.Next(ctx); err == nil; e, err = w.Next(ctx) {
				switch affects := affectsMap(e, registered); {
				case affects && e.GetAgent() != nil,
					affects && !l.hasNodePorts.Load() && backends.IsStartingOrReady(e.GetTask().GetTask()) && !starts.Allow():
					l.invalidateLater()
				case affects || l.hasNodePorts.Load() && affectsHostPorts(e):
					l.Invalidate()
				}
			}
			done()
		}
		sleep(ctx, minBuildPause)
	}
}

// affectsMap reports whether a view event may change the backends in the network map. An agent event is published for
// every resource allocation, but only the agent's first event matters. The set `registered` records the agents that
// have already been seen.
func affectsMap(e *protocol.ViewEvent, registered map[string]bool) bool {
	switch e := e.GetEvent().(type) {
	case *protocol.ViewEvent_Task:
		return e.Task.GetTask().GetDiscovery() != nil
	case *protocol.ViewEvent_TaskRemoved_:
		// Removing a completed task changes nothing, because its terminal status has already updated the map.
		return !e.TaskRemoved.GetCompleted()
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

// affectsHostPorts reports whether a view event may change which node ports are closed.
func affectsHostPorts(e *protocol.ViewEvent) bool {
	return e.GetExecutorRemoved() != nil || slices.ContainsFunc(e.GetTask().GetTask().GetResources(), isPorts) ||
		slices.ContainsFunc(e.GetExecutor().GetExecutorInfo().GetResources(), isPorts)
}
