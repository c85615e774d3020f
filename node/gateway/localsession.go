package gateway

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate/lib/backoff"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

const (
	// ackBatch is the number of acknowledgements that are sent before waiting for a response. The framework's other
	// calls queue behind them at the leader.
	ackBatch = 256

	maxThrottledAttempts = 5
)

// LocalSession is the subscription of a framework that runs in this process. Nothing is encoded or copied, so the
// framework shares its events and calls with the leader. It must never modify them, or anything that they point to.
type LocalSession struct {
	gateway   *Gateway
	session   *Session
	framework *mesos.FrameworkID // nil if the subscription was rejected
}

// SubscribeLocal is like Subscribe for a framework in this process, which is trusted to act as its principal.
func (g *Gateway) SubscribeLocal(ctx context.Context, info *mesos.FrameworkInfo) (*LocalSession, error) {
	s, err := g.Subscribe(ctx, info.GetPrincipal(), &scheduler.Call{
		Type: scheduler.Call_SUBSCRIBE.Enum(), FrameworkId: info.GetId(),
		Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: info},
	})
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return &LocalSession{gateway: g, session: s, framework: s.call.GetFrameworkId()}, nil
}

// Next waits for events. After the last one, it returns the error that ended the session.
func (l *LocalSession) Next(ctx context.Context) ([]*scheduler.Event, error) {
	l.gateway.ReportProgress(l.session)
	return l.session.Next(ctx, nil)
}

// Close closes the session.
func (l *LocalSession) Close(cause error) { l.gateway.Close(l.session, cause) }

// Call adds the framework's ID to a call, and sends it.
func (l *LocalSession) Call(ctx context.Context, call *scheduler.Call) error {
	if ctx.Err() != nil { // the session may already belong to the next leader
		return context.Cause(ctx)
	}
	call.FrameworkId = l.framework
	if info := call.GetUpdateFramework().GetFrameworkInfo(); info != nil {
		info.Id = l.framework
	}
	// An incomplete task could not be encoded for its agent, which would lose its link.
	if err := proto.CheckInitialized(call); err != nil {
		return err
	}
	return l.send(ctx, call)
}

// send waits for the response to a call. It repeats a call that exceeds a rate limit.
func (l *LocalSession) send(ctx context.Context, call *scheduler.Call) error {
	for attempt := 1; ; attempt++ {
		reply, err := l.gateway.Call(ctx, l.session.principal, &l.session.ID, call)
		if err != nil || reply.Code/100 == 2 {
			return err
		}
		if reply.Code != http.StatusTooManyRequests || attempt == maxThrottledAttempts {
			return fmt.Errorf("status %d: %s", reply.Code, reply.Message)
		}
		if !backoff.Sleep(ctx, time.Duration(reply.RetryAfter)*time.Second) {
			return context.Cause(ctx)
		}
	}
}

// Acknowledge acknowledges status updates. The leader handles a framework's calls in order, so it is enough to wait for
// the last one of each batch.
func (l *LocalSession) Acknowledge(ctx context.Context, statuses []*mesos.TaskStatus) error {
	callType := scheduler.Call_ACKNOWLEDGE.Enum()
	callFor := func(s *mesos.TaskStatus) *scheduler.Call {
		return &scheduler.Call{
			Type: callType, FrameworkId: l.framework,
			Acknowledge: &scheduler.Call_Acknowledge{AgentId: s.AgentId, TaskId: s.TaskId, Uuid: s.Uuid},
		}
	}
	for batch := range slices.Chunk(statuses, ackBatch) {
		last := len(batch) - 1
		for _, s := range batch[:last] {
			if err := l.post(ctx, callFor(s)); err != nil {
				return err
			}
		}
		if err := l.send(ctx, callFor(batch[last])); err != nil {
			return err
		}
	}
	return nil
}

// post sends a call without a call ID, and does not wait for a response.
func (l *LocalSession) post(ctx context.Context, call *scheduler.Call) error {
	m := &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
		SessionId: &l.session.ID, Principal: &l.session.principal, Call: call, Known: new(true),
	}}}
	return l.gateway.whenConnected(ctx, func() error {
		if err := l.gateway.up.Send(m); err != nil {
			return err
		}
		l.gateway.counts.Calls++
		return nil
	})
}
