package gateway

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"muster/node/link"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// This file implements link.Handler for the gateway.

// Connected is called when a connection to the leader is established. It resubscribes all sessions before any other
// call is sent.
func (g *Gateway) Connected(term uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.observe(link.Position{Term: term}) // reset the position, because the count of published events may restart
	same := term == g.term
	g.connected, g.term = true, term
	for _, s := range g.sessions {
		switch {
		case s.subscribed:
			g.notifyLeader(s.resume())
		case same:
			// The leader may have accepted this subscription, but its SUBSCRIBED event may have been lost with the old
			// connection. Close the session so that the client subscribes again.
			g.drop(s, ErrLeaderLost)
			g.notifyClosed(s.ID, ErrLeaderLost)
		default:
			g.notifyLeader(s.open()) // the session ID lets the new leader recognize the retry
		}
	}
	if !same {
		g.replayKills()
	}
	for _, p := range g.pendingByFramework() {
		g.notifyLeader(p)
	}
	g.notifyWaiters()
	g.log.Debug("gateway connected", "term", term, "sessions", len(g.sessions))
}

// notifyWaiters wakes the calls that are waiting in whenConnected.
func (g *Gateway) notifyWaiters() {
	close(g.connectionChanged)
	g.connectionChanged = make(chan struct{})
}

// Disconnected fails the calls in flight and rescinds all offers, which are invalid once the link is lost.
func (g *Gateway) Disconnected() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.connected = false
	g.counts.LeadersLost++
	g.expire(time.Now())
	clear(g.replayed)
	for id, c := range g.calls {
		delete(g.calls, id)
		g.limits.release(c.limit, c.permits)
		c.reply <- result{err: ErrLeaderLost}
	}
	for _, s := range g.sessions {
		s.rescind()
	}
	g.notifyWaiters()
}

// Receive handles one message from the leader.
func (g *Gateway) Receive(m *protocol.MasterToGateway) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.observe(link.Position{Term: g.term, Published: m.GetPublished()})
	switch m := m.GetMessage().(type) {
	case *protocol.MasterToGateway_Event:
		g.handleEvent(m.Event)
	case *protocol.MasterToGateway_Reply:
		g.handleReply(m.Reply)
	case *protocol.MasterToGateway_Closed:
		if s := g.sessions[m.Closed.GetSessionId()]; s != nil {
			g.drop(s, errSessionClosed)
		}
	case *protocol.MasterToGateway_Settled:
		if s := g.sessions[m.Settled.GetSessionId()]; s != nil {
			s.applyCall(m.Settled.GetCall(), g.lastCall)
		}
	case *protocol.MasterToGateway_Heartbeat, nil: // nil is a message type from a newer version
	default:
		return fmt.Errorf("unknown message type %T from the leader", m)
	}
	return nil
}

func (g *Gateway) handleEvent(e *protocol.Event) {
	s := g.sessions[e.GetSessionId()]
	if s == nil {
		g.notifyClosed(e.GetSessionId(), nil)
		return
	}
	if u := e.GetEvent().GetUpdate(); u != nil {
		g.confirmTask(s.framework(), u.GetStatus().GetTaskId().GetValue())
	}
	s.received++
	g.deliver(s, e.GetEvent())
}

// ReportProgress tells the leader how many events the client has read, which the leader needs for flow control. It
// sends a report only after the client has read reportEvery more events.
func (g *Gateway) ReportProgress(s *Session) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.connected || g.sessions[s.ID] != s {
		return
	}
	if read, due := s.progress(); due {
		g.notifyLeader(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Progress{
			Progress: &protocol.Progress{SessionId: &s.ID, Read: &read},
		}})
	}
}

// deliver queues events for the session's client, and closes the session if the client is too slow.
func (g *Gateway) deliver(s *Session, events ...*scheduler.Event) {
	for _, e := range events {
		s.observe(e)
		if err := s.push(e); err != nil {
			g.log.Warn("event stream dropped", "framework_id", s.framework(), "err", err)
			if errors.Is(err, ErrSlowClient) {
				g.counts.SlowClients++
			}
			s.discard()
			g.drop(s, err)
			g.notifyClosed(s.ID, err)
			return
		}
	}
}

func (g *Gateway) handleReply(r *protocol.Reply) {
	if s := g.replayed[r.GetCallId()]; s != nil {
		delete(g.replayed, r.GetCallId())
		g.replayNext(s)
		return
	}
	c := g.calls[r.GetCallId()]
	if c == nil {
		return // the call was sent on an earlier connection and has already failed
	}
	delete(g.calls, r.GetCallId())
	g.limits.release(c.limit, c.permits)
	code := int(r.GetCode())
	if code == http.StatusTooManyRequests && c.call != nil {
		g.counts.Throttled++
	}
	if code != http.StatusAccepted && code != http.StatusServiceUnavailable { // on 202 or 503 the tasks may have been launched
		g.untrackTasks(r.GetCallId(), c.call)
	}
	g.markVerified(c, code)
	if code/100 == 2 {
		g.applyCall(c, r.GetCallId())
	}
	c.reply <- result{reply: Reply{Code: code, Message: r.GetMessage(), Operator: r.GetResponse(), Scheduler: r.GetSchedulerResponse(), Explanation: r.GetExplanation(), RetryAfter: r.GetRetryAfter()}}
}

// applyCall updates the framework's session after the leader has accepted a call. If the session is on another node,
// the leader notifies that node's gateway instead.
func (g *Gateway) applyCall(c *inflight, number uint64) {
	if s := g.sessions[c.session]; s != nil && c.call != nil && s.framework() == c.call.GetFrameworkId().GetValue() {
		s.applyCall(c.call, number)
	}
}
