package operations

import (
	"maps"
	"slices"

	"muster/node/agent/checkpoint"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// drop reports OPERATION_DROPPED for an operation that is unknown or cannot be applied. The operation had no effect, so
// nothing is checkpointed.
func (q *Queue) drop(id []byte, why string) {
	q.Link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_UpdateOperation{UpdateOperation: &protocol.UpdateOperation{
		OperationUuid: id,
		Status:        &mesos.OperationStatus{State: mesos.OperationState_OPERATION_DROPPED.Enum(), Message: new(why)},
	}}})
}

// deliver sends an operation's terminal status, and resends it until it is acknowledged. Deleting volumes is slow, so
// for a DESTROY it also sends an early update without a status, as soon as the operation can no longer fail. Other
// operations get no early update, because they can fail for lack of resources or disk space until they finish.
func (q *Queue) deliver(o *operation) {
	if !q.Link.Registered || o.delivery.Acknowledged || q.all[o.uuid()] != o {
		return
	}
	if !o.ended() {
		if o.applied {
			q.Link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_UpdateOperation{UpdateOperation: &protocol.UpdateOperation{
				FrameworkId: o.msg.GetFrameworkId(), OperationUuid: o.msg.GetUuid().GetValue(),
			}}})
		}
		return
	}
	s := o.msg.GetLatestStatus()
	q.Link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_UpdateOperation{UpdateOperation: &protocol.UpdateOperation{
		FrameworkId: o.msg.GetFrameworkId(), OperationUuid: o.msg.GetUuid().GetValue(), Status: s, LatestStatus: s,
	}}})
	q.Link.ScheduleRetry(&o.delivery, func() { q.deliver(o) })
}

// Acknowledge handles the acknowledgement of an operation's terminal status, and deletes the operation.
func (q *Queue) Acknowledge(m *protocol.AcknowledgeOperation) {
	o := q.all[string(m.GetOperationUuid())]
	if o == nil || !o.ended() || string(o.msg.GetLatestStatus().GetUuid().GetValue()) != string(m.GetStatusUuid()) {
		return
	}
	q.forget(o)
}

// forget deletes an operation that no longer needs to be reported.
func (q *Queue) forget(o *operation) {
	o.delivery.Stop()
	if !o.applied && !o.persisted {
		q.remove(o)
		return
	}
	if o.delivery.Acknowledged {
		return
	}
	o.delivery.Acknowledged = true
	q.Journal.Append(q.Loop.Callback(func() { q.remove(o) }), &checkpoint.Record{Record: &checkpoint.Record_OperationForgotten{OperationForgotten: &checkpoint.OperationForgotten{
		OperationUuid: o.msg.GetUuid().GetValue(),
	}}})
}

func (q *Queue) remove(o *operation) {
	delete(q.all, o.uuid())
	q.publish()
}

// Reconcile resends the status of each given operation. An unknown operation is reported as dropped.
func (q *Queue) Reconcile(ids [][]byte) {
	for _, id := range ids {
		if o := q.all[string(id)]; o != nil {
			q.deliver(o)
		} else {
			q.drop(id, "the agent does not know the operation")
		}
	}
}

// sorted returns the finished operations, followed by the pending operations in the order in which they were received.
func (q *Queue) sorted() []*operation {
	var list []*operation
	for _, id := range slices.Sorted(maps.Keys(q.all)) {
		if o := q.all[id]; o.ended() {
			list = append(list, o)
		}
	}
	return append(list, q.waiting...)
}

func (q *Queue) Messages() []*mesos.Operation {
	var list []*mesos.Operation
	for _, o := range q.sorted() {
		if o.msg != nil { // see Undelete
			list = append(list, o.msg)
		}
	}
	return list
}

// Unacknowledged returns the operations for a registration. A leader keeps each one until its status arrives, so this
// omits those whose acknowledgement is only waiting for its checkpoint.
func (q *Queue) Unacknowledged() []*mesos.Operation {
	return slices.DeleteFunc(q.Messages(), func(msg *mesos.Operation) bool {
		o := q.all[string(msg.GetUuid().GetValue())]
		return o != nil && o.delivery.Acknowledged
	})
}

func (q *Queue) publish() { q.Published.SetOperations(q.Messages()) }

// DiscardPending discards all operations, except for an operation that has already started. It is called when the agent
// has been marked gone. The frameworks need no update, because they already know that the agent is gone.
func (q *Queue) DiscardPending() {
	for _, o := range q.sorted() {
		if o.ended() {
			q.forget(o)
		} else {
			q.waiting = slices.DeleteFunc(q.waiting, func(p *operation) bool { return p == o && !p.begun })
			if !o.begun {
				q.forget(o)
			}
		}
	}
	q.Inventory.Total = q.Inventory.Checkpointed
	if len(q.waiting) > 0 { // only the operation that has started is left
		q.Inventory.Total = q.withApplied(q.waiting[0])
	}
}

// Resend immediately resends the terminal statuses of a framework's operations, or of all operations if framework is
// "".
func (q *Queue) Resend(framework string) {
	for _, o := range q.sorted() {
		if framework == "" || o.msg.GetFrameworkId().GetValue() == framework {
			o.delivery.ResetBackoff()
			q.deliver(o)
		}
	}
}
