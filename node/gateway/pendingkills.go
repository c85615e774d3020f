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

// wantedEnds are a framework's tasks and executors that a leader said it would end, and of whose end the framework
// has not heard: the leader may have died before their agents were told, or while these were away. So each next leader
// is asked again. To end something twice does no harm, but an ID may be used again.
type wantedEnds struct {
	calls recent.Map[wantedEnd, wanted]
	ended recent.Set[string] // tasks
}

// wantedEnd is a task, or an executor on an agent.
type wantedEnd struct{ task, executor, agent string }

type wanted struct {
	call   *scheduler.Call
	number uint64 // of the gateway's calls
	since  time.Time
}

const (
	endsWanted = 10_000 // that are remembered at least
	endsHeard  = 1000   // the same of tasks that have ended, and that a framework may want to end before it reads so
)

func (w *wantedEnds) want(call *scheduler.Call, number uint64) {
	end := wantedEnd{task: call.GetKill().GetTaskId().GetValue()}
	if s := call.GetShutdown(); s != nil {
		end = wantedEnd{executor: s.GetExecutorId().GetValue(), agent: s.GetAgentId().GetValue()}
	} else if w.ended.Has(end.task) {
		return
	}
	w.calls.Put(end, wanted{call, number, time.Now()}, endsWanted)
}

// launched forgets what an accepted call begins anew. What is to end since is what it began: it may have been
// heard of before the call was answered.
func (w *wantedEnds) launched(accept *scheduler.Call_Accept, number uint64) {
	forget := func(end wantedEnd) {
		if before, ok := w.calls.Get(end); ok && before.number <= number {
			w.calls.Remove(end)
		}
	}
	for _, op := range accept.GetOperations() {
		for _, t := range op.Launched() {
			id, executor := t.GetTaskId().GetValue(), cmp.Or(op.GetLaunchGroup().GetExecutor(), t.GetExecutor())
			w.ended.Remove(id)
			forget(wantedEnd{task: id})
			forget(wantedEnd{executor: cmp.Or(executor.GetExecutorId().GetValue(), id), agent: t.GetAgentId().GetValue()})
		}
	}
}

// heard takes in what the framework is told: a status of a task, or the end of an executor.
func (w *wantedEnds) heard(e *scheduler.Event) {
	if f := e.GetFailure(); f != nil {
		w.calls.Remove(wantedEnd{executor: f.GetExecutorId().GetValue(), agent: f.GetAgentId().GetValue()})
		return
	}
	s := e.GetUpdate().GetStatus()
	id, state := s.GetTaskId().GetValue(), s.GetState()
	if state.Terminal() {
		w.ended.Add(id, endsHeard)
	} else {
		w.ended.Remove(id)
	}
	if state.Terminal() || state == mesos.TaskState_TASK_KILLING || state == mesos.TaskState_TASK_UNKNOWN {
		w.calls.Remove(wantedEnd{task: id})
	}
}

// repeatedAtOnce is how many calls of a session are repeated before the first is answered: a leader
// lets some wait until it has the session, and refuses the others.
const repeatedAtOnce = 100

// repeatEnds asks a new leader to end what the last one said it would. Of an executor that was not there nobody
// hears, so only what was said of one shortly before is said again.
func (g *Gateway) repeatEnds() {
	for _, s := range g.sessions {
		s.repeats = nil
		for end, w := range s.ends.calls.All() {
			if end.executor == "" || time.Since(w.since) <= pendingFor {
				s.repeats = append(s.repeats, end)
			}
		}
		for range repeatedAtOnce {
			g.repeat(s)
		}
	}
}

// repeat sends the next of the calls that s repeats, if there is one that is wanted still.
func (g *Gateway) repeat(s *Session) {
	for len(s.repeats) > 0 {
		w, wanted := s.ends.calls.Get(s.repeats[0])
		if s.repeats = s.repeats[1:]; !wanted {
			continue
		}
		g.lastCall++
		g.repeated[g.lastCall] = s
		g.tell(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
			CallId: proto.Uint64(g.lastCall), SessionId: &s.ID, Principal: optional(s.principal), Call: w.call, Known: proto.Bool(true), Repeated: proto.Bool(true),
		}}})
		return
	}
}
