package link

import (
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/protocol"
)

// This file avoids sending redundant agent heartbeats. An agent's heartbeat proves that its event loop is running, and
// carries data that rarely changes.
//
// If the data has not changed, the agent only sets a flag in the next heartbeat of the mesh. When the leader sees the
// flag, it replays the agent's previous heartbeat to the master. An idle worker therefore sends only mesh heartbeats.

// HeartbeatFilter runs on the agent's node. It forwards the agent's messages to the leader, except for heartbeats that
// are identical to the previous heartbeat.
type HeartbeatFilter struct {
	// Next sends a message on the link.
	Next func(*protocol.AgentToMaster) error
	// ReportAgentAlive uses the mesh's heartbeat to tell the leader that the agent is alive. It returns false if no
	// mesh heartbeat will be sent within the given time.
	ReportAgentAlive func(within time.Duration) bool

	mu     sync.Mutex
	last   *protocol.Heartbeat // the last heartbeat sent; nil if none has been sent since the agent registered
	lastAt time.Time
}

// Send sends m to the leader. It returns the same errors as Uplink.Send.
func (f *HeartbeatFilter) Send(m *protocol.AgentToMaster) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if m.GetRegister() != nil { // every link starts with a registration
		f.last = nil
	}
	if beat := m.GetHeartbeat(); beat != nil && !beat.GetProbe() {
		repeated, interval := f.last != nil && proto.Equal(beat, f.last), time.Since(f.lastAt)
		f.last, f.lastAt = beat, time.Now()
		if repeated && f.ReportAgentAlive(interval/2) {
			return nil
		}
	}
	return f.Next(m)
}

// HeartbeatRepeater runs on the leader and wraps the master's Acceptor for agents. It replays the heartbeats that a
// HeartbeatFilter has omitted.
type HeartbeatRepeater struct {
	Acceptor[*protocol.AgentToMaster, *protocol.MasterToAgent]

	mu sync.Mutex
	// links holds all open links of each peer, because a link that the agent has abandoned can arrive after its
	// successor. The slices are never modified.
	links map[string][]*repeatingLink
}

// Open accepts an agent's link.
func (r *HeartbeatRepeater) Open(
	peer string, down Sender[*protocol.MasterToAgent],
) (uint64, Receiver[*protocol.AgentToMaster], error) {
	l := &repeatingLink{down: &responseFilter{Sender: down}}
	term, up, err := r.Acceptor.Open(peer, l.down)
	if err != nil {
		return 0, nil, err
	}
	l.up, l.forget = up, func() { r.remove(peer, l) }
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.links == nil {
		r.links = map[string][]*repeatingLink{}
	}
	r.links[peer] = append(slices.Clone(r.links[peer]), l)
	return term, l, nil
}

func (r *HeartbeatRepeater) remove(peer string, l *repeatingLink) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.links[peer] = slices.DeleteFunc(slices.Clone(r.links[peer]), func(o *repeatingLink) bool { return o == l })
	if len(r.links[peer]) == 0 {
		delete(r.links, peer)
	}
}

// Repeat passes the latest heartbeat on a peer's link to the master again. It does nothing if there is none.
func (r *HeartbeatRepeater) Repeat(peer string) (err error) {
	r.mu.Lock()
	links := r.links[peer]
	r.mu.Unlock()
	for _, l := range links {
		err = errors.Join(err, l.repeat())
	}
	return err
}

// repeatingLink is a Receiver that remembers the latest heartbeat.
type repeatingLink struct {
	down   *responseFilter
	forget func()

	mu   sync.Mutex // serializes the delivery of messages to the wrapped Receiver
	up   Receiver[*protocol.AgentToMaster]
	last *protocol.AgentToMaster // nil before the first heartbeat, and after the link has closed
}

func (l *repeatingLink) Receive(m *protocol.AgentToMaster) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.GetHeartbeat().GetProbe() {
		l.down.passNext()
	} else if m.GetHeartbeat() != nil {
		l.last = m
	}
	return l.up.Receive(m)
}

func (l *repeatingLink) repeat() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last == nil {
		return nil
	}
	return l.up.Receive(l.last)
}

func (l *repeatingLink) Closed(cause error) {
	l.forget()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = nil
	l.up.Closed(cause)
}

// responseFilter is a Sender that drops a heartbeat response if it is identical to the previous response.
type responseFilter struct {
	Sender[*protocol.MasterToAgent]

	mu   sync.Mutex
	last *protocol.Heartbeat
}

// passNext lets the next response through even if it is a repetition.
func (f *responseFilter) passNext() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last = nil
}

func (f *responseFilter) Send(m *protocol.MasterToAgent) error {
	if beat := m.GetHeartbeat(); beat != nil {
		f.mu.Lock()
		repeated := f.last != nil && proto.Equal(beat, f.last)
		f.last = beat
		f.mu.Unlock()
		if repeated {
			return nil
		}
	}
	return f.Sender.Send(m)
}
