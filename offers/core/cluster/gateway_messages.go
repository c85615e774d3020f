package cluster

import (
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

func (c *Cluster) SendToGateway(id Link, msg *protocol.MasterToGateway) {
	msg.Term = new(c.Config.Term)
	c.Emit(ToGateway{Link: id, Message: msg})
}

func (c *Cluster) Reply(l Link, id uint64, code uint32, message string) {
	r := &protocol.Reply{CallId: new(id), Code: new(code)}
	if message != "" {
		r.Message = new(message)
	}
	c.SendToGateway(l, &protocol.MasterToGateway{Message: &protocol.MasterToGateway_Reply{Reply: r}})
}

// HTTP status codes for replies.
const (
	StatusOK             = 200
	StatusAccepted       = 202
	StatusBadRequest     = 400
	StatusForbidden      = 403
	StatusNotFound       = 404
	StatusConflict       = 409
	statusTooMany        = 429
	StatusNotImplemented = 501
	StatusUnavailable    = 503
)

// ThrottleCall rejects a call with status 429 and a retry delay of wait, rounded up to whole seconds.
func (c *Cluster) ThrottleCall(l Link, id uint64, why string, wait time.Duration) {
	seconds := uint32(math.Ceil(wait.Seconds()))
	c.SendToGateway(l, &protocol.MasterToGateway{Message: &protocol.MasterToGateway_Reply{Reply: &protocol.Reply{
		CallId: new(id), Code: proto.Uint32(statusTooMany), RetryAfter: new(seconds),
		Message: new(fmt.Sprintf("%s: try again in %d s", why, seconds)),
	}}})
}

func (c *Cluster) SendToSession(l Link, session string, e *scheduler.Event) {
	c.SendToGateway(l, &protocol.MasterToGateway{Message: &protocol.MasterToGateway_Event{
		Event: &protocol.Event{SessionId: new(session), Event: e},
	}})
}

func (c *Cluster) CloseStream(l Link, session string) {
	c.SendToGateway(l, &protocol.MasterToGateway{Message: &protocol.MasterToGateway_Closed{
		Closed: &protocol.Closed{SessionId: new(session)},
	}})
}

// RejectSubscription rejects a subscription: it sends reason in an ERROR event and closes the stream.
func (c *Cluster) RejectSubscription(l *Connection, session, reason string) {
	c.SendToSession(l.ID, session, ErrorEvent(reason))
	c.CloseStream(l.ID, session)
}

func ErrorEvent(message string) *scheduler.Event {
	return &scheduler.Event{
		Type:  scheduler.Event_ERROR.Enum(),
		Error: &scheduler.Event_Error{Message: new(message)},
	}
}

func (c *Cluster) NotifyGateway(s *Session, call *scheduler.Call) {
	c.SendToGateway(s.Link.ID, &protocol.MasterToGateway{Message: &protocol.MasterToGateway_Settled{
		Settled: &protocol.Settled{SessionId: new(s.ID), Call: call},
	}})
}
