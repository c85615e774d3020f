package gateway

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/recent"
)

// pendingKills tracks the KILL and SHUTDOWN calls that a leader has accepted, until the framework learns that the task
// or executor has terminated. The leader may fail before it reaches the agent, or while the agent is disconnected, so
// the calls are replayed to each new leader. Killing something twice is harmless, unless its ID has been reused in the
// meantime.
type pendingKills struct {
	calls recent.Map[killTarget, pendingKill]
	ended recent.Set[string] // IDs of recently terminated tasks
}

// killTarget identifies a task, or an executor on an agent.
type killTarget struct{ task, executor, agent string }

type pendingKill struct {
	call   *scheduler.Call
	number uint64 // the gateway's sequence number for the call
	since  time.Time
}

const (
	pendingKillsKept    = 10_000 // minimum number of pending kills that are tracked
	terminatedTasksKept = 1000   // minimum number of terminated tasks tracked, to recognize late kills
)

func (w *pendingKills) add(call *scheduler.Call, number uint64) {
	end := killTarget{task: call.GetKill().GetTaskId().GetValue()}
	if s := call.GetShutdown(); s != nil {
		end = killTarget{executor: s.GetExecutorId().GetValue(), agent: s.GetAgentId().GetValue()}
	} else if w.ended.Has(end.task) {
		return
	}
	w.calls.Put(end, pendingKill{call, number, time.Now()}, pendingKillsKept)
}

// launched drops the pending kills for task and executor IDs that an accepted launch reuses. It keeps kills that were
// sent after the launch, because those target the new tasks. A framework can send such a kill before the launch's
// response arrives, if it has already received a status.
func (w *pendingKills) launched(accept *scheduler.Call_Accept, number uint64) {
	forget := func(end killTarget) {
		if before, ok := w.calls.Get(end); ok && before.number <= number {
			w.calls.Remove(end)
		}
	}
	for _, op := range accept.GetOperations() {
		for _, t := range op.Launched() {
			id, executor := t.GetTaskId().GetValue(), cmp.Or(op.GetLaunchGroup().GetExecutor(), t.GetExecutor())
			w.ended.Remove(id)
			forget(killTarget{task: id})
			forget(killTarget{executor: cmp.Or(executor.GetExecutorId().GetValue(), id), agent: t.GetAgentId().GetValue()})
		}
	}
}

// observe updates the pending kills from a task status or executor failure that is sent to the framework.
func (w *pendingKills) observe(e *scheduler.Event) {
	if f := e.GetFailure(); f != nil {
		w.calls.Remove(killTarget{executor: f.GetExecutorId().GetValue(), agent: f.GetAgentId().GetValue()})
		return
	}
	s := e.GetUpdate().GetStatus()
	id, state := s.GetTaskId().GetValue(), s.GetState()
	if state.Terminal() {
		w.ended.Add(id, terminatedTasksKept)
	} else {
		w.ended.Remove(id)
	}
	if state.Terminal() || state == mesos.TaskState_TASK_KILLING || state == mesos.TaskState_TASK_UNKNOWN {
		w.calls.Remove(killTarget{task: id})
	}
}

// maxReplaysInFlight is the number of replayed calls per session that may be waiting for a response. The leader buffers
// only a limited number of calls until it has restored the session, and rejects the rest.
const maxReplaysInFlight = 100

// replayKills resends the pending kills to a new leader. Shutting down a nonexistent executor produces no event, so
// such a call would stay pending forever. Therefore only recent SHUTDOWN calls are replayed.
func (g *Gateway) replayKills() {
	for _, s := range g.sessions {
		s.replays = nil
		for end, w := range s.kills.calls.All() {
			if end.executor == "" || time.Since(w.since) <= pendingFor {
				s.replays = append(s.replays, end)
			}
		}
		for range maxReplaysInFlight {
			g.replayNext(s)
		}
	}
}

// replayNext sends the session's next queued replay, skipping kills that are no longer pending.
func (g *Gateway) replayNext(s *Session) {
	for len(s.replays) > 0 {
		w, wanted := s.kills.calls.Get(s.replays[0])
		if s.replays = s.replays[1:]; !wanted {
			continue
		}
		g.lastCall++
		g.replayed[g.lastCall] = s
		g.notifyLeader(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
			CallId: proto.Uint64(g.lastCall), SessionId: &s.ID, Principal: optional(s.principal), Call: w.call, Known: proto.Bool(true), Repeated: proto.Bool(true),
		}}})
		return
	}
}
