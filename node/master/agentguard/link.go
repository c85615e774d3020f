package agentguard

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/node/link"
	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// killTimeout is how long a killed task keeps its names and traffic if its agent does not confirm the kill.
const killTimeout = 10 * time.Second

// agentLink is the master's Sender and the agent's Receiver.
type agentLink struct {
	link.Sender[*protocol.MasterToAgent]
	signer   // without a key if the link is older than the securing of the cluster
	term     *term
	sequence uint64  // orders the links of a term
	ledger   *ledger // nil unless the node is confined

	acceptedProofs atomic.Pointer[map[string][]byte] // for the next Registered message

	mu         sync.Mutex // serializes the calls to up
	up         link.Receiver[*protocol.AgentToMaster]
	registered bool                // the master has seen the latest registration, and the link is open
	capacity   resource.Quantities // of the latest registration, as accepted
}

// Send adds proofs to a message from the master.
func (l *agentLink) Send(m *protocol.MasterToAgent) error {
	if l.key == nil {
		return l.Sender.Send(m)
	}
	if l.ledger != nil && l.ledger.recordCommand(l, m) {
		kill := m.GetKillTask()
		time.AfterFunc(killTimeout, func() { l.enforceKill(kill) })
	}
	if claims := claim.Assigned(m); len(claims) > 0 {
		m = &protocol.MasterToAgent{Term: m.Term, Message: m.Message, Proofs: l.sign(claims)}
	}
	if m.GetRegistered() != nil {
		if proofs := l.acceptedProofs.Swap(nil); proofs != nil {
			maps.Copy(m.Proofs, *proofs)
		}
	}
	if run := m.GetRunTask(); run != nil && l.ledger != nil {
		l.ledger.stampLaunches(l.signer, run.GetFramework().GetId().GetValue(), m.Proofs)
	}
	return l.Sender.Send(m)
}

// reply sends a message of the guard's own.
func (l *agentLink) reply(m *protocol.MasterToAgent) error {
	m.Term = &l.term.Number
	return l.Sender.Send(m)
}

func (l *agentLink) enforceKill(k *protocol.KillTask) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.registered || !l.ledger.ignoresKill(idOf(k.GetFrameworkId(), k.GetTaskId())) {
		return
	}
	err := l.forwardVerified(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{
		FrameworkId: k.GetFrameworkId(),
		Status: &mesos.TaskStatus{
			TaskId: k.GetTaskId(), State: mesos.TaskState_TASK_KILLING.Enum(),
			Message: new("The agent has not confirmed the kill"),
		},
	}}})
	if err != nil {
		l.Close(err)
	}
}

// Receive passes the verified part of an agent's message to the master. It may modify a confined node's message.
func (l *agentLink) Receive(m *protocol.AgentToMaster) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.key == nil && l.term.secured():
		return errRegisterAgain
	case l.key != nil && l.ledger == nil && l.term.confined(l.peer): // the node was demoted
		return errRegisterAgain
	case l.key != nil && m.GetRegister() != nil:
		return l.register(m)
	case l.ledger == nil:
		return l.forward(m)
	case !l.registered:
		return errors.New("an agent's first message must be register")
	}
	if err := limitReport(m); err != nil {
		return err
	}
	return l.forwardVerified(m)
}

// forward removes the proofs, so that they do not appear in the master's recordings.
func (l *agentLink) forward(m *protocol.AgentToMaster) error {
	if m.Proofs != nil {
		m = &protocol.AgentToMaster{Message: m.Message}
	}
	return l.up.Receive(m)
}

func (l *agentLink) forwardVerified(m *protocol.AgentToMaster) error {
	switch {
	case m.GetHistory() != nil:
		stored, _, err := l.term.table.Get(l.peer)
		if err != nil {
			return err
		}
		filterHistory(m.GetHistory(), l.verifier(append(m.Proofs, stored.Accepted)...))
	case m.GetHeartbeat() != nil: // its margin offsets would change how far other nodes oversubscribe
		m = &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{
			Heartbeat: &protocol.Heartbeat{Probe: m.GetHeartbeat().Probe},
		}}
	case m.GetOversubscribed() != nil:
		o := m.GetOversubscribed()
		o.Total = limitRevocable(slices.DeleteFunc(o.Total, l.verifier().rejectsResource), l.capacity)
	case !l.ledger.admitReport(m):
		return l.discard(m.GetUpdate())
	}
	return l.forward(m)
}

// discard acknowledges an update, which may be nil, because an agent that has missed an acknowledgement repeats it.
func (l *agentLink) discard(u *protocol.Update) error {
	s := u.GetStatus()
	if len(s.GetUuid()) == 0 {
		return nil
	}
	return l.reply(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Acknowledge{
		Acknowledge: &protocol.Acknowledge{FrameworkId: u.GetFrameworkId(), TaskId: s.GetTaskId(), Uuid: s.GetUuid()},
	}})
}

func filterHistory(h *protocol.History, v verifier) {
	h.Tasks = slices.DeleteFunc(h.Tasks, func(t *mesos.Task) bool {
		return !t.GetState().Terminal() || !v.admitTask(t)
	})
	for _, t := range h.Tasks {
		bindStatuses(t)
	}
}

func bindStatuses(t *mesos.Task) {
	for _, s := range t.GetStatuses() {
		bindStatus(s, t.GetTaskId(), t.GetExecutorId(), t.GetAgentId())
	}
}

// Closed implements link.Receiver.
func (l *agentLink) Closed(cause error) {
	l.term.mu.Lock()
	delete(l.term.links, l)
	l.term.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.registered = false
	l.up.Closed(cause)
}
