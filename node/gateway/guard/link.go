package guard

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"

	"muster/node/feature"
	"muster/node/link"
	"muster/offers/core/cluster"
	"muster/offers/protocol"
)

// errSecured closes a link whose streams were opened without verification. The gateway resumes them on a new link.
var errSecured = errors.New("the cluster has been secured since the link was opened")

// errWithheld closes the link of a gateway that has credentials but has not sent them. Rejecting its streams instead
// would terminate their frameworks.
var errWithheld = errors.New("the member does not know yet that the cluster is secured")

// guardedLink sits between one gateway and the master, in both directions.
type guardedLink struct {
	link.Sender[*protocol.MasterToGateway]
	guard          *Guard
	peer           string
	peerIsConfined func() bool
	unverified     atomic.Bool // a stream was opened before the peer was confined

	receiving sync.Mutex                               // serializes the calls to master, which may block
	master    link.Receiver[*protocol.GatewayToMaster] // nil after Closed

	mu       sync.Mutex
	sessions map[string]func() // the streams with valid credentials; each function stops watching them
}

// Receive handles a message from the gateway.
func (l *guardedLink) Receive(m *protocol.GatewayToMaster) error {
	l.receiving.Lock()
	defer l.receiving.Unlock()
	authorization, present := m.GetAuthorization(), m.Authorization != nil
	m.Authorization, m.VerifiedPrincipal = nil, nil // the master may record its inputs
	switch {
	case !l.peerIsConfined():
		if m.GetSubscribe() != nil {
			l.unverified.Store(true)
		}
		return l.master.Receive(m)
	case l.unverified.Load():
		return errSecured
	case present && authorization == "":
		return errWithheld
	}
	return l.receiveConfined(m, authorization)
}

func (l *guardedLink) receiveConfined(m *protocol.GatewayToMaster, authorization string) (err error) {
	var principal string
	if needsUser(m) || authorization != "" {
		principal, err = l.guard.authorize(l.peer, authorization, m)
	} else if m.GetOperate() != nil {
		err = l.guard.nodeCalls.Allow(l.peer)
	}
	if err != nil {
		return l.reject(m, err)
	}
	if m.VerifiedPrincipal = &principal; principal != "" {
		l.guard.auditCall(l.peer, authorization, m)
	}
	switch msg := m.GetMessage().(type) {
	case *protocol.GatewayToMaster_Subscribe:
		msg.Subscribe.Principal = &principal
		if err := l.addSession(msg.Subscribe.GetSessionId(), principal, authorization); err != nil {
			return err
		}
	case *protocol.GatewayToMaster_Call:
		msg.Call.Principal = &principal
	case *protocol.GatewayToMaster_Operate:
		msg.Operate.Principal = &principal
	case *protocol.GatewayToMaster_Explain:
		msg.Explain.Principal = &principal
	case *protocol.GatewayToMaster_Closed:
		l.removeSession(msg.Closed.GetSessionId())
	}
	return l.master.Receive(m)
}

// needsUser returns false for the messages that the master limits to the member's own streams and agent.
func needsUser(m *protocol.GatewayToMaster) bool {
	return m.GetOperate() == nil && m.GetClosed() == nil && m.GetProgress() == nil && m.GetHeartbeat() == nil
}

// reject responds to a message, if the gateway expects a response.
func (l *guardedLink) reject(m *protocol.GatewayToMaster, why error) error {
	reply := &protocol.Reply{Code: new(uint32(feature.Status(why))), Message: new(why.Error())}
	switch msg := m.GetMessage().(type) {
	case *protocol.GatewayToMaster_Subscribe:
		return l.rejectSubscription(msg.Subscribe, why)
	case *protocol.GatewayToMaster_Call:
		reply.CallId = msg.Call.CallId
	case *protocol.GatewayToMaster_Operate:
		reply.CallId = msg.Operate.CallId
	case *protocol.GatewayToMaster_Explain:
		reply.CallId = msg.Explain.CallId
	default:
		return nil
	}
	return l.Sender.Send(&protocol.MasterToGateway{Message: &protocol.MasterToGateway_Reply{Reply: reply}})
}

// rejectSubscription closes a stream. An ERROR event terminates a framework, so none is sent if subscribing again,
// perhaps with a newer token, may succeed.
func (l *guardedLink) rejectSubscription(s *protocol.Subscribe, why error) (err error) {
	if !s.GetResume() && feature.Status(why) < http.StatusInternalServerError {
		event := &protocol.Event{SessionId: s.SessionId, Event: cluster.ErrorEvent(why.Error())}
		err = l.Sender.Send(&protocol.MasterToGateway{Message: &protocol.MasterToGateway_Event{Event: event}})
	}
	return errors.Join(err, l.closeStream(s.GetSessionId()))
}

func (l *guardedLink) closeStream(id string) error {
	closed := &protocol.Closed{SessionId: &id}
	return l.Sender.Send(&protocol.MasterToGateway{Message: &protocol.MasterToGateway_Closed{Closed: closed}})
}

// Send handles a message from the master. It drops the events of streams that have no valid credentials.
func (l *guardedLink) Send(m *protocol.MasterToGateway) error {
	switch {
	case !l.peerIsConfined():
	case l.unverified.Load():
		l.Close(errSecured)
		return link.ErrClosed
	case m.GetClosed() != nil:
		l.removeSession(m.GetClosed().GetSessionId())
	case m.GetEvent() != nil && !l.hasSession(m.GetEvent().GetSessionId()),
		m.GetSettled() != nil && !l.hasSession(m.GetSettled().GetSessionId()):
		return nil
	}
	return l.Sender.Send(m)
}

// Closed implements link.Receiver.
func (l *guardedLink) Closed(cause error) {
	l.receiving.Lock()
	defer l.receiving.Unlock()
	l.master.Closed(cause)
	l.master = nil
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, stop := range l.sessions {
		stop()
	}
	clear(l.sessions)
}

func (l *guardedLink) addSession(id, principal, authorization string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sessions[id] != nil {
		return fmt.Errorf("stream %.64q is already open on this link", id)
	}
	l.sessions[id] = l.guard.watch(principal, authorization, func() { l.revokeSession(id) })
	return nil
}

func (l *guardedLink) hasSession(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sessions[id] != nil
}

func (l *guardedLink) removeSession(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if stop := l.sessions[id]; stop != nil {
		stop()
		delete(l.sessions, id)
	}
}

// revokeSession closes a stream at both ends.
func (l *guardedLink) revokeSession(id string) {
	l.removeSession(id)
	l.receiving.Lock()
	defer l.receiving.Unlock()
	if l.master == nil {
		return
	}
	closed := &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Closed{Closed: &protocol.Closed{SessionId: &id}}}
	if err := errors.Join(l.receiveConfined(closed, ""), l.closeStream(id)); err != nil {
		l.Close(err)
	}
}
