package driver

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// schedulerCallback returns a callback to a method of org.apache.mesos.Scheduler.
func schedulerCallback(method string) *callback {
	return &callback{field: "scheduler", holder: "org.apache.mesos.Scheduler", method: method, as: "org.apache.mesos.SchedulerDriver"}
}

// failure returns a call of the framework's error method for err. An error message from the cluster is passed on
// unchanged, because some frameworks match on its text.
func (d *schedulerDriver) failure(err error) *callback {
	if r := (*client.Refusal)(nil); errors.As(err, &r) {
		return schedulerCallback("error").string(r.Message)
	}
	return schedulerCallback("error").string(err.Error())
}

func (d *schedulerDriver) statusUpdate(status *mesos.TaskStatus) *callback {
	if d.old && status.GetState() == mesos.TaskState_TASK_ERROR {
		status = proto.Clone(status).(*mesos.TaskStatus)
		status.State = mesos.TaskState_TASK_LOST.Enum()
	}
	return schedulerCallback("statusUpdate").message(protos+"TaskStatus", status)
}

// onDisconnect handles the loss of the session. It is called repeatedly until the driver has reconnected.
func (d *schedulerDriver) onDisconnect(err error) {
	if d.session.Swap(nil) != nil {
		if d.currentStatus() == Running {
			d.log.Info("disconnected", "err", err)
		}
		d.held.removeAll()
		d.callbacks.enqueue(schedulerCallback("disconnected"))
	}
}

// handle delivers an event to Java and waits for the callback to return.
func (d *schedulerDriver) handle(ctx context.Context, s *client.Session, e *scheduler.Event) error {
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		d.session.Store(s)
		d.log.Info("subscribed", "framework_id", s.FrameworkID().GetValue(), "node", s.Node())
		d.notify(ctx, d.subscribed(e.GetSubscribed()))
		d.put(&job{}) // send the calls that were deferred while disconnected
	case scheduler.Event_OFFERS:
		offers := e.GetOffers().GetOffers()
		d.held.add(offers)
		if !d.notify(ctx, list(schedulerCallback("resourceOffers"), protos+"Offer", offers)) {
			d.release()
		}
	case scheduler.Event_RESCIND:
		d.held.remove(e.GetRescind().GetOfferId())
		d.notify(ctx, schedulerCallback("offerRescinded").message(protos+"OfferID", e.GetRescind().GetOfferId()))
	case scheduler.Event_UPDATE:
		if !d.notify(ctx, d.statusUpdate(e.GetUpdate().GetStatus())) || d.explicit {
			return client.ErrUnacknowledged
		}
	case scheduler.Event_MESSAGE:
		m := e.GetMessage()
		d.notify(ctx, schedulerCallback("frameworkMessage").message(protos+"ExecutorID", m.GetExecutorId()).message(protos+"SlaveID", m.GetAgentId()).bytes(m.GetData()))
	case scheduler.Event_FAILURE:
		if f := e.GetFailure(); f.GetExecutorId() != nil {
			d.notify(ctx, schedulerCallback("executorLost").message(protos+"ExecutorID", f.GetExecutorId()).message(protos+"SlaveID", f.GetAgentId()).int(f.GetStatus()))
		} else {
			d.notify(ctx, schedulerCallback("slaveLost").message(protos+"SlaveID", f.GetAgentId()))
		}
	}
	return nil
}

func (d *schedulerDriver) subscribed(s *scheduler.Event_Subscribed) *callback {
	if d.registered.Swap(true) {
		return schedulerCallback("reregistered").message(protos+"MasterInfo", s.GetMasterInfo())
	}
	return schedulerCallback("registered").message(protos+"FrameworkID", s.GetFrameworkId()).message(protos+"MasterInfo", s.GetMasterInfo())
}

// notify runs a callback and reports whether it succeeded and the driver is still running. An exception aborts the
// driver.
func (d *schedulerDriver) notify(ctx context.Context, c *callback) bool {
	if d.callbacks.enqueue(c).wait(ctx) {
		return d.currentStatus() == Running
	}
	if ctx.Err() == nil {
		d.abort(nil)
	}
	return false
}

// offers is the set of offers that the framework holds. It is safe for concurrent use.
type offers struct {
	mu   sync.Mutex
	held map[string]bool
}

func (o *offers) add(list []*mesos.Offer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.held == nil {
		o.held = map[string]bool{}
	}
	for _, offer := range list {
		o.held[offer.GetId().GetValue()] = true
	}
}

func (o *offers) remove(ids ...*mesos.OfferID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, id := range ids {
		delete(o.held, id.GetValue())
	}
}

func (o *offers) answered(call *scheduler.Call) {
	o.remove(call.GetAccept().GetOfferIds()...)
	o.remove(call.GetDecline().GetOfferIds()...)
}

// removeAll empties the set and returns the offer IDs.
func (o *offers) removeAll() (ids []*mesos.OfferID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for id := range o.held {
		ids = append(ids, &mesos.OfferID{Value: &id})
	}
	o.held = nil
	return ids
}
