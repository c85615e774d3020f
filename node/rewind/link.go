package rewind

import (
	"errors"
	"maps"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/link"
	"muster/offers/claim"
	"muster/offers/protocol"
)

var errAgentAhead = errors.New("the agent has seen writes that this leader lacks")

// Open accepts an agent's link. An agent that is ahead fails the handshake, so it keeps restarting its own tasks.
func (d *Detector) Open(
	peer string, down link.Sender[*protocol.MasterToAgent],
) (number uint64, _ link.Receiver[*protocol.AgentToMaster], err error) {
	t := d.term.Load()
	if t == nil {
		return 0, nil, link.ErrNotLeading
	}
	if t.hasEvidence(peer) {
		return 0, nil, errAgentAhead
	}
	l := &agentLink{Sender: down, term: t, peer: peer}
	if number, l.up, err = d.cfg.Next.Open(peer, l); err != nil {
		return 0, nil, err
	}
	if number != t.Number {
		l.up.Closed(link.ErrNotLeading)
		return 0, nil, link.ErrNotLeading
	}
	return number, l, nil
}

func (t *term) hasEvidence(peer string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, found := t.evidence[peer]
	return found
}

// agentLink is the master's Sender and the agent's Receiver.
type agentLink struct {
	link.Sender[*protocol.MasterToAgent]
	term       *term
	peer       string
	up         link.Receiver[*protocol.AgentToMaster]
	registered bool // guarded by term.mu

	mu     sync.Mutex
	last   receipt
	signed []byte // last, with its signature
}

// Send adds a receipt to the messages that change what an agent runs or holds. After the number of voters has changed,
// the next heartbeat has a receipt too, so that an idle agent can prove that the issuer was not the only voter.
func (l *agentLink) Send(m *protocol.MasterToAgent) error {
	changesAgent := m.GetRegistered() != nil || m.GetRunTask() != nil || m.GetKillTask() != nil ||
		m.GetApplyOperation() != nil
	reportsVoters := m.GetHeartbeat() != nil && l.votersChanged()
	if !changesAgent && !reportsVoters {
		return l.Sender.Send(m)
	}
	signed := l.currentReceipt()
	if signed == nil {
		return l.Sender.Send(m)
	}
	proofs := map[string][]byte{claim.ReceiptName: signed}
	maps.Copy(proofs, m.Proofs)
	return l.Sender.Send(&protocol.MasterToAgent{Term: m.Term, Message: m.Message, Proofs: proofs})
}

// votersChanged reports whether the number of voters differs from that in the link's last receipt.
func (l *agentLink) votersChanged() bool {
	voters := uint64(l.term.cfg.Applied().Voters)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last.Voters != voters
}

// currentReceipt returns nil until the leadership is recorded, because a later leader could not account for it.
func (l *agentLink) currentReceipt() []byte {
	t := l.term
	select {
	case <-t.recorded:
	default:
		return nil
	}
	at := t.cfg.Applied()
	r := receipt{
		Epoch: t.history.Epoch, Term: t.Number, Leadership: t.id, Index: at.Index,
		Issuer: fingerprint(t.cfg.Self), Voters: uint64(at.Voters),
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if r != l.last && at.Term == t.Number { // a deposed leader may already be applying the writes of its successor
		l.last = r
		l.signed = r.sign(t.receiptKey())
	}
	return l.signed
}

// Receive keeps the registration of an agent that is ahead from the schedulers, which would kill its newer tasks.
func (l *agentLink) Receive(m *protocol.AgentToMaster) error {
	if m.GetRegister() == nil {
		return l.up.Receive(m)
	}
	t := l.term
	if !t.examine(l.peer, m.Proofs...) {
		return errAgentAhead
	}
	select {
	case <-t.recorded:
	case <-time.After(recordWait - time.Since(t.began)):
	}

	t.mu.Lock()
	if !l.registered {
		l.registered = true
		t.links[l.peer]++
	}
	t.checked[l.peer] = true
	delete(t.ahead, l.peer)
	t.mu.Unlock()
	return l.up.Receive(m)
}

// Closed implements link.Receiver.
func (l *agentLink) Closed(cause error) {
	t := l.term
	t.mu.Lock()
	if l.registered {
		t.links[l.peer]--
		if t.links[l.peer] == 0 {
			delete(t.links, l.peer)
			t.closed[l.peer] = true
		}
		backoff.Wake(t.unlinked)
	}
	t.mu.Unlock()
	l.up.Closed(cause)
}
