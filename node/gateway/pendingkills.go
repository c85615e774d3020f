package gateway

import (
	"cmp"
	"time"

	"muster/offers/lib/recent"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// pendingKills tracks accepted KILL and SHUTDOWN calls until the task or executor is reported as terminated. The calls
// are resent to each new leader, because the old leader may have failed before it forwarded them to the agent. A
// duplicate kill is harmless unless the task or executor ID has been reused.
type pendingKills struct {
	calls recent.Map[killTarget, pendingKill]
	ended recent.Hashes // IDs of recently terminated tasks
}

// killTarget identifies a task, or an executor on an agent.
type killTarget struct{ task, executor, agent string }

type pendingKill struct {
	call   *scheduler.Call
	number uint64 // the gateway's sequence number for the call
	since  time.Time
}

const (
	pendingKillsKept    = 10_000 // number of recent kills that are guaranteed to be remembered
	terminatedTasksKept = 1000   // number of terminated tasks that are remembered, to recognize late kills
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

// launched is called when a launch is accepted. It drops earlier pending kills that have the same task or executor IDs,
// so that they cannot hit the new tasks.
//
// Kills sent after the launch are kept, because they target the new tasks. Such a kill can already be pending if the
// task's first status arrived before the response to the launch.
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

// maxReplaysInFlight limits how many resent kill calls per session may await a response. While a new leader is
// restoring a session, it buffers a limited number of calls and rejects any more.
const maxReplaysInFlight = 100

// replayKills resends the pending KILL and SHUTDOWN calls to a new leader. Only recent SHUTDOWN calls are resent. A
// SHUTDOWN for a nonexistent executor is never confirmed, so it would otherwise be resent forever.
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

// replayNext resends the session's next queued kill call. It skips kills that have been confirmed in the meantime.
func (g *Gateway) replayNext(s *Session) {
	for len(s.replays) > 0 {
		w, wanted := s.kills.calls.Get(s.replays[0])
		if s.replays = s.replays[1:]; !wanted {
			continue
		}
		g.lastCall++
		g.replayed[g.lastCall] = s
		g.notifyLeader(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
			CallId: new(g.lastCall), SessionId: &s.ID, Principal: optional(s.principal), Call: w.call, Known: new(true), Repeated: new(true),
		}}, Authorization: optional(s.authorization)})
		return
	}
}
