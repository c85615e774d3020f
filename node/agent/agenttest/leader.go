package agenttest

import (
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/protocol"
)

// Leader is a fake leader that records an agent's messages and responds to them. It can be reused across agent
// restarts.
type Leader struct {
	sync.Mutex // guards all fields below

	Term         uint64
	AutoAck      bool    // acknowledge every update
	Gone         bool    // reject the agent as marked gone
	History      *uint32 // number of completed tasks to request at registration
	RejectReason string  // if not empty, reject the agent temporarily
	Received     []*protocol.AgentToMaster
	done         int // number of messages in Received that the fake leader has answered
	ids          int
}

// Send records a message from the agent.
func (l *Leader) Send(m *protocol.AgentToMaster) error {
	l.Lock()
	defer l.Unlock()
	l.Received = append(l.Received, m)
	return nil
}

// PauseAcks(true) makes the leader stop acknowledging status updates. PauseAcks(false) resumes acknowledgements, and
// makes the leader answer all recorded messages again.
func (l *Leader) PauseAcks(on bool) {
	l.Lock()
	defer l.Unlock()
	if l.AutoAck = !on; l.AutoAck {
		l.done = 0
	}
}

// TakeResponses returns the responses to the messages received since the last call.
func (l *Leader) TakeResponses() []*protocol.MasterToAgent {
	l.Lock()
	defer l.Unlock()
	var out []*protocol.MasterToAgent
	for ; l.done < len(l.Received); l.done++ {
		switch m := l.Received[l.done].GetMessage().(type) {
		case *protocol.AgentToMaster_Register:
			out = append(out, l.register(m.Register))
		case *protocol.AgentToMaster_Heartbeat:
			if m.Heartbeat.GetProbe() {
				beat := &protocol.MasterToAgent_Heartbeat{Heartbeat: &protocol.Heartbeat{}}
				out = append(out, &protocol.MasterToAgent{Message: beat})
			}
		case *protocol.AgentToMaster_Update:
			if l.AutoAck {
				out = append(out, Ack(m.Update))
			}
		}
	}
	return out
}

func (l *Leader) register(m *protocol.Register) *protocol.MasterToAgent {
	if id := m.GetAgent().GetId(); l.RejectReason != "" || l.Gone && id != nil {
		return &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Refused{Refused: &protocol.Refused{
			Message: new("go away"), Gone: new(l.Gone),
		}}}
	}
	id := m.GetAgent().GetId()
	if id == nil {
		id = &mesos.AgentID{Value: new("S" + string(rune('0'+l.ids)))}
		l.ids++
	}
	return &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Registered{Registered: &protocol.Registered{
		AgentId: id, HeartbeatIntervalSeconds: proto.Float64(3600), History: l.History,
	}}}
}

// Ack returns the acknowledgement of an update.
func Ack(u *protocol.Update) *protocol.MasterToAgent {
	return &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Acknowledge{Acknowledge: &protocol.Acknowledge{
		FrameworkId: u.GetFrameworkId(), TaskId: u.GetStatus().GetTaskId(), Uuid: u.GetStatus().GetUuid(),
	}}}
}

// Updates returns the updates received for a task, including resent ones.
func (l *Leader) Updates(task string) []*protocol.Update {
	var us []*protocol.Update
	for _, u := range received(l, (*protocol.AgentToMaster).GetUpdate) {
		if u.GetStatus().GetTaskId().GetValue() == task {
			us = append(us, u)
		}
	}
	return us
}

// Statuses returns a task's distinct statuses in the order in which they first arrived.
func (l *Leader) Statuses(task string) []*mesos.TaskStatus {
	var out []*mesos.TaskStatus
	seen := make(map[string]bool)
	for _, u := range l.Updates(task) {
		if id := string(u.GetStatus().GetUuid()); !seen[id] {
			seen[id] = true
			out = append(out, u.GetStatus())
		}
	}
	return out
}

// received returns the received messages of one kind, in order.
func received[T comparable](l *Leader, kind func(*protocol.AgentToMaster) T) []T {
	l.Lock()
	defer l.Unlock()
	var none T
	var all []T
	for _, m := range l.Received {
		if one := kind(m); one != none {
			all = append(all, one)
		}
	}
	return all
}

// Registrations returns the registrations received.
func (l *Leader) Registrations() []*protocol.Register {
	return received(l, (*protocol.AgentToMaster).GetRegister)
}

// Reconciliations returns the reconciliation responses received.
func (l *Leader) Reconciliations() []*protocol.Reconciled {
	return received(l, (*protocol.AgentToMaster).GetReconciled)
}

// Histories returns the lists of completed tasks received.
func (l *Leader) Histories() []*protocol.History {
	return received(l, (*protocol.AgentToMaster).GetHistory)
}

// ExecutorExits returns the executor exit reports received.
func (l *Leader) ExecutorExits() []*protocol.ExecutorExited {
	return received(l, (*protocol.AgentToMaster).GetExecutorExited)
}

// Oversubscribed returns, for each report of revocable resources that the agent has sent, the names of the resources in
// it.
func (l *Leader) Oversubscribed() []string {
	var out []string
	for _, o := range received(l, (*protocol.AgentToMaster).GetOversubscribed) {
		text := ""
		for _, r := range o.GetTotal() {
			text += r.GetName() + " "
		}
		out = append(out, strings.TrimSpace(text))
	}
	return out
}

// Heartbeat returns the last heartbeat received, or nil.
func (l *Leader) Heartbeat() *protocol.Heartbeat {
	all := received(l, (*protocol.AgentToMaster).GetHeartbeat)
	if len(all) == 0 {
		return nil
	}
	return all[len(all)-1]
}
