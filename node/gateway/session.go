package gateway

import (
	"slices"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// Session is one framework's event stream. The gateway's lock guards all fields except the queue.
type Session struct {
	ID string // the Mesos-Stream-Id

	authorization string // the client's credentials, which each new leader verifies

	principal  string
	call       *scheduler.Call  // SUBSCRIBE, with the framework's ID once it is known
	requests   []*mesos.Request // from the framework's latest REQUEST call
	subscribed bool             // SUBSCRIBED has been received
	offers     outstanding
	inverse    outstanding
	kills      pendingKills
	replays    []killTarget // kills that still have to be resent to the new leader
	received   uint64       // number of events received from the current leader
	reported   uint64       // number of events that were reported to the leader as read

	answered chan struct{} // closed when the first event arrives
	eventQueue
}

// reportEvery is the number of events that a client reads between progress reports to the leader.
const reportEvery = 1024

func newSession(id, principal string, call *scheduler.Call, memory *atomic.Int64) *Session {
	return &Session{
		ID: id, principal: principal, call: proto.CloneOf(call), answered: make(chan struct{}),
		memory: memory, ended: make(chan struct{}), more: make(chan struct{}, 1),
	}
}

func (s *Session) framework() string { return s.call.GetFrameworkId().GetValue() }

// progress returns how many of the leader's events the client has read, and whether a report is due.
func (s *Session) progress() (read uint64, due bool) {
	read = s.received - min(s.length(), s.received)
	if read < s.reported+reportEvery {
		return read, false
	}
	s.reported = read
	return read, true
}

// rescind rescinds all of the session's offers after the leader has been lost. This never overflows the queue,
// regardless of the number of offers.
func (s *Session) rescind() {
	s.pushRescinds(s.offers.all(), rescindEvent)
	s.pushRescinds(s.inverse.all(), rescindInverseEvent)
	s.offers, s.inverse = outstanding{}, outstanding{}
}

func rescindEvent(id string) *scheduler.Event {
	return &scheduler.Event{
		Type:    scheduler.Event_RESCIND.Enum(),
		Rescind: &scheduler.Event_Rescind{OfferId: &mesos.OfferID{Value: new(id)}},
	}
}

func rescindInverseEvent(id string) *scheduler.Event {
	return &scheduler.Event{
		Type:                scheduler.Event_RESCIND_INVERSE_OFFER.Enum(),
		RescindInverseOffer: &scheduler.Event_RescindInverseOffer{InverseOfferId: &mesos.OfferID{Value: new(id)}},
	}
}

// observe updates the session's state from an event.
func (s *Session) observe(e *scheduler.Event) {
	select {
	case <-s.answered:
	default:
		defer close(s.answered)
	}
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		id := e.GetSubscribed().GetFrameworkId()
		s.subscribed = true
		s.call.FrameworkId = id
		s.call.GetSubscribe().GetFrameworkInfo().Id = id
	case scheduler.Event_OFFERS:
		for _, o := range e.GetOffers().GetOffers() {
			s.offers.add(o.GetId().GetValue())
		}
	case scheduler.Event_RESCIND:
		s.offers.remove(e.GetRescind().GetOfferId().GetValue())
	case scheduler.Event_INVERSE_OFFERS:
		for _, o := range e.GetInverseOffers().GetInverseOffers() {
			s.inverse.add(o.GetId().GetValue())
		}
	case scheduler.Event_RESCIND_INVERSE_OFFER:
		s.inverse.remove(e.GetRescindInverseOffer().GetInverseOfferId().GetValue())
	case scheduler.Event_UPDATE, scheduler.Event_FAILURE:
		s.kills.observe(e)
	}
}

// open returns the message that subscribes s as a new session, to which the leader responds with SUBSCRIBED.
func (s *Session) open() *protocol.GatewayToMaster { return s.subscribe(nil) }

// resume returns the message that restores an established session on a new connection to a leader.
func (s *Session) resume() *protocol.GatewayToMaster { return s.subscribe(new(true)) }

func (s *Session) subscribe(resume *bool) *protocol.GatewayToMaster {
	s.received, s.reported = 0, 0
	return &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: &protocol.Subscribe{
		Paced: new(true), SessionId: &s.ID, Principal: optional(s.principal), Call: proto.CloneOf(s.call), Resume: resume, Requests: s.requests,
	}}, Authorization: optional(s.authorization)}
}

// applyCall records the effects of an accepted call in the session, so that they can be restored on the next leader.
// number is the call's sequence number on this gateway. For a call made through another gateway, it is this gateway's
// latest sequence number.
func (s *Session) applyCall(call *scheduler.Call, number uint64) {
	sub := s.call.GetSubscribe()
	switch call.GetType() {
	case scheduler.Call_ACCEPT:
		s.offers.used(call.GetAccept().GetOfferIds())
		s.kills.launched(call.GetAccept(), number)
	case scheduler.Call_DECLINE:
		s.offers.used(call.GetDecline().GetOfferIds())
	case scheduler.Call_ACCEPT_INVERSE_OFFERS:
		s.inverse.used(call.GetAcceptInverseOffers().GetInverseOfferIds())
	case scheduler.Call_DECLINE_INVERSE_OFFERS:
		s.inverse.used(call.GetDeclineInverseOffers().GetInverseOfferIds())
	case scheduler.Call_KILL, scheduler.Call_SHUTDOWN:
		s.kills.add(call, number)
	case scheduler.Call_SUPPRESS:
		if roles := s.affectedRoles(call.GetSuppress().GetRoles()); len(roles) > 0 {
			all := append(slices.Clone(sub.SuppressedRoles), roles...)
			slices.Sort(all)
			sub.SuppressedRoles = slices.Compact(all)
			if len(sub.SuppressedRoles) == len(s.affectedRoles(nil)) {
				s.requests = nil
			}
		}
	case scheduler.Call_REQUEST:
		s.requests = call.GetRequest().GetRequests()
	case scheduler.Call_REVIVE:
		sub.SuppressedRoles = resource.RolesWithout(sub.SuppressedRoles, s.affectedRoles(call.GetRevive().GetRoles()))
	case scheduler.Call_UPDATE_FRAMEWORK:
		u := call.GetUpdateFramework()
		sub.FrameworkInfo = proto.CloneOf(u.GetFrameworkInfo())
		sub.SuppressedRoles = slices.Clone(u.GetSuppressedRoles())
		sub.OfferConstraints = proto.CloneOf(u.GetOfferConstraints())
	}
}

// affectedRoles returns the roles that a SUPPRESS or REVIVE call applies to. A call that names no roles applies to all
// of the framework's roles. A call that names a role that the framework does not have applies to no roles.
func (s *Session) affectedRoles(named []string) []string {
	info := s.call.GetSubscribe().GetFrameworkInfo()
	own := info.GetRoles()
	if len(own) == 0 {
		own = []string{info.GetRole()}
	}
	if len(named) == 0 {
		return own
	}
	if len(resource.RolesWithout(named, own)) > 0 {
		return nil
	}
	return named
}
