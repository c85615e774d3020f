package operations

import (
	"fmt"
	"log/slog"
	"slices"
	"uuid"

	"muster/node/agent/checkpoint"
	"muster/node/agent/inventory"
	"muster/node/agent/leader"
	"muster/node/agent/loop"
	"muster/node/agent/state"
	"muster/node/agent/volume"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// operation is one offer operation on this agent. It changes the inventory's total immediately, because later messages
// depend on it. Its result is reported after it has been checkpointed. The status and the converted resources share one
// journal record, so that a crash cannot persist one without the other.
//
// CREATE makes the directory before the checkpoint, and fails if the directory already holds data. DESTROY waits until
// no task uses the volume, and is checkpointed before it deletes anything. A task waits for all pending operations on
// its volumes.
type operation struct {
	msg         *mesos.Operation // immutable; a change replaces the message
	conversions []resource.Conversion
	volumes     map[string]bool // keys of the volumes that the operation creates, changes or destroys
	begun       bool            // the operation's disk work or final journal write has started
	persisted   bool            // the operation is in the journal
	applied     bool            // the operation's effect on the resources is in the journal
	delivery    leader.Delivery
}

// Queue applies operations one at a time, in order. Only the event loop may use it.
type Queue struct {
	Config
	all     map[string]*operation
	waiting []*operation // pending operations, in the order received
}

// Config holds the dependencies that the agent provides to a Queue.
type Config struct {
	Loop      *loop.Loop
	Disks     *loop.Pool // runs volume I/O, one job at a time and in order
	Volumes   *volume.Store
	Journal   *checkpoint.Journal
	Inventory *inventory.Inventory
	Link      *leader.Link
	Published *state.Published
	Counts    *state.Counters
	Log       *slog.Logger
	WorkDir   string // the agent's work directory, which holds the volumes
	Changed   func() // called when the agent's resources have changed
}

// New returns an empty queue.
func New(cfg Config) *Queue {
	return &Queue{Config: cfg, all: make(map[string]*operation)}
}

// Affects reports whether a pending operation creates, changes or destroys one of the volumes.
func (q *Queue) Affects(volumes []volume.Volume) bool {
	if len(volumes) == 0 {
		return false
	}
	return slices.ContainsFunc(q.waiting, func(o *operation) bool {
		return slices.ContainsFunc(volumes, func(v volume.Volume) bool { return o.volumes[v.Key] })
	})
}

func (o *operation) uuid() string { return string(o.msg.GetUuid().GetValue()) }

// ended reports whether the operation has a terminal status that may be sent.
func (o *operation) ended() bool { return o.msg.GetLatestStatus().GetState().Terminal() }

// Apply queues an operation. It updates the inventory's total immediately, because later messages from the leader
// depend on the result. The disk is updated asynchronously.
func (q *Queue) Apply(m *protocol.ApplyOperation, agentID string, gone bool) {
	if known := q.all[string(m.GetOperationUuid())]; known != nil {
		q.deliver(known)
		return
	}
	o := &operation{msg: &mesos.Operation{
		FrameworkId: m.GetFrameworkId(), AgentId: &mesos.AgentID{Value: &agentID}, Info: m.GetInfo(),
		Uuid: &mesos.UUID{Value: m.GetOperationUuid()},
	}}
	o.setStatus(mesos.OperationState_OPERATION_PENDING, "")
	total, err := o.resolve(q.Inventory.Total)
	if err == nil && gone {
		err = fmt.Errorf("the agent was marked gone")
	}
	if err != nil {
		q.Log.Error("failed to apply operation", "operation", m.GetInfo().GetType().String(), "err", err)
		q.drop(m.GetOperationUuid(), err.Error())
		return
	}
	q.Inventory.Total = total
	q.all[o.uuid()] = o
	q.waiting = append(q.waiting, o)
	q.publish()
	q.StartNext()
	if !o.begun {
		q.persist(o)
	}
}

// persist checkpoints an operation that cannot start yet, so that a restarted agent still applies it. An operation may
// have to wait for earlier operations, or for a task that uses its volume. Mesos, by contrast, checkpoints every
// operation on receipt.
func (q *Queue) persist(o *operation) {
	o.persisted = true
	q.Journal.Append(nil, record(o.msg))
}

func record(msg *mesos.Operation) *checkpoint.Record {
	return &checkpoint.Record{Record: &checkpoint.Record_Operation{Operation: msg}}
}

// resolve computes the resource conversions of an operation, and returns the total resources with those conversions
// applied.
func (o *operation) resolve(total resource.Set) (resource.Set, error) {
	conversions, err := resource.Convert(o.msg.GetInfo())
	if err != nil {
		return resource.Set{}, err
	}
	o.volumes = map[string]bool{}
	for i, c := range conversions {
		conversions[i] = c.Unallocate()
		for _, r := range slices.Concat(c.Consumed.PersistentVolumes().Proto(), c.Converted.PersistentVolumes().Proto()) {
			o.volumes[volume.FromResource("", r).Key] = true
		}
	}
	o.conversions = conversions
	return total.Apply(conversions...)
}

// setStatus gives an operation a new status with the given state and message.
func (o *operation) setStatus(state mesos.OperationState, message string) {
	s := &mesos.OperationStatus{OperationId: o.msg.GetInfo().GetId(), State: state.Enum(), AgentId: o.msg.GetAgentId()}
	if message != "" {
		s.Message = &message
	}
	if state.Terminal() {
		id := uuid.New()
		s.Uuid = &mesos.UUID{Value: id[:]}
	}
	o.msg = &mesos.Operation{FrameworkId: o.msg.FrameworkId, AgentId: o.msg.AgentId, Info: o.msg.Info, LatestStatus: s, Uuid: o.msg.Uuid}
	if state.Terminal() {
		o.msg.Statuses = []*mesos.OperationStatus{s}
	}
}

// StartNext starts the oldest operation, unless it has already started or must wait.
func (q *Queue) StartNext() {
	if len(q.waiting) == 0 || q.waiting[0].begun {
		return
	}
	o := q.waiting[0]
	switch o.msg.GetInfo().GetType() {
	case mesos.Offer_Operation_CREATE:
		o.begun = true
		q.onVolumes(o, o.msg.GetInfo().GetCreate().GetVolumes(), q.Volumes.Create, func(err error) {
			if err != nil {
				q.fail(o, err)
				return
			}
			q.finish(o)
		})
	case mesos.Offer_Operation_DESTROY:
		if q.inUse(o.msg.GetInfo().GetDestroy().GetVolumes()) {
			return // the tasks of a removed framework may still be terminating
		}
		o.begun = true
		q.beginDestroy(o)
	default:
		o.begun = true
		q.finish(o)
	}
}

// onVolumes calls a function for each volume in a background job, and stops at the first error. It then calls done on
// the event loop.
func (q *Queue) onVolumes(o *operation, volumes []*mesos.Resource, do func(volume.Volume) error, done func(error)) {
	var list []volume.Volume
	for _, r := range volumes {
		list = append(list, volume.FromResource(q.WorkDir, r))
	}
	q.Disks.Do("", func() {
		var err error
		for _, v := range list {
			if err = do(v); err != nil {
				break
			}
		}
		if q.Loop.Context().Err() == nil {
			q.Loop.Post(func() { done(err) })
		}
	})
}

// finish checkpoints the success of the oldest operation and its effect on the resources.
func (q *Queue) finish(o *operation) {
	pending := o.msg
	o.setStatus(mesos.OperationState_OPERATION_FINISHED, "")
	finished := o.msg
	o.msg = pending // the operation stays pending until its journal record is written
	done := func(err error) {
		q.Loop.Post(func() {
			if err != nil {
				q.fail(o, err)
				return
			}
			o.msg = finished
			q.finished(o)
		})
	}
	if o.applied {
		q.Journal.Append(done, record(finished))
		return
	}
	q.Journal.TryAppend(done, q.resourcesRecord(o, finished))
}

// finished completes the oldest operation after its success has been checkpointed.
func (q *Queue) finished(o *operation) {
	q.forgetVolumes(o.msg.GetInfo().GetDestroy().GetVolumes())
	q.Inventory.Checkpointed = q.withApplied(o)
	o.applied = true
	q.waiting = q.waiting[1:]
	q.Counts.Operations.Add(1)
	q.Log.Info("operation applied", "operation", o.msg.GetInfo().GetType().String(), "operation_id", o.msg.GetInfo().GetId().GetValue(),
		"framework_id", o.msg.GetFrameworkId().GetValue())
	q.publish()
	q.deliver(o)
	q.Changed()
	q.StartNext()
}

// fail fails the oldest operation, and all later operations that depend on its result.
func (q *Queue) fail(o *operation, err error) {
	q.Log.Error("operation failed", "operation", o.msg.GetInfo().GetType().String(), "operation_id", o.msg.GetInfo().GetId().GetValue(), "err", err)
	q.forgetVolumes(o.msg.GetInfo().GetCreate().GetVolumes())
	q.reportFailure(o, err.Error())
	q.dropOldest("an earlier operation failed: ")
}

// dropOldest removes the oldest operation, and fails the later ones that no longer apply. why begins their message.
func (q *Queue) dropOldest(why string) {
	queue := q.waiting
	q.waiting = nil
	q.Inventory.Total = q.Inventory.Checkpointed
	for _, next := range queue[1:] {
		q.enqueue(next, why)
	}
	q.publish()
	q.Changed()
	q.StartNext()
}

// enqueue appends an operation to the queue. If the operation cannot be applied, it is marked as failed. The argument
// why is the start of the failure message.
func (q *Queue) enqueue(o *operation, why string) {
	total, err := o.resolve(q.Inventory.Total)
	if err != nil {
		q.reportFailure(o, why+err.Error())
		return
	}
	q.Inventory.Total = total
	q.waiting = append(q.waiting, o)
}

// reportFailure reports that an operation has failed. If the operation was checkpointed, the failure must be
// checkpointed first, or a restarted agent would apply the operation. If it was not checkpointed, no record is needed.
// A restarted agent then reports the operation as unknown, which has the same effect as a failure.
func (q *Queue) reportFailure(o *operation, message string) {
	pending := o.msg
	o.setStatus(mesos.OperationState_OPERATION_FAILED, message)
	if !o.persisted {
		q.deliver(o)
		return
	}
	failed := o.msg
	o.msg = pending // the operation stays pending until its journal record is written
	q.Journal.Append(q.Loop.Callback(func() {
		o.msg = failed
		q.publish()
		q.deliver(o)
	}), record(failed))
}

// withApplied returns the agent's checkpointed resources with an operation applied. The operation must be the oldest in
// the queue.
func (q *Queue) withApplied(o *operation) resource.Set {
	total, err := q.Inventory.Checkpointed.Apply(o.conversions...)
	if err != nil {
		return q.Inventory.Checkpointed // cannot happen: the operation was validated against these resources
	}
	return total
}

// resourcesRecord returns a journal record that holds all reservations and volumes after an operation, and msg as the
// operation's state.
func (q *Queue) resourcesRecord(o *operation, msg *mesos.Operation) *checkpoint.Record {
	return &checkpoint.Record{Record: &checkpoint.Record_Resources{Resources: &checkpoint.Resources{
		Made: q.withApplied(o).Converted().Proto(), Operation: msg,
	}}}
}

// Restore loads the checkpointed operations. These can be finished operations whose status was not acknowledged, a
// DESTROY that was interrupted, and operations that were still waiting.
func (q *Queue) Restore(list []*mesos.Operation) {
	for _, msg := range list {
		o := &operation{msg: msg, persisted: true}
		q.all[o.uuid()] = o
		switch {
		case o.ended():
			o.applied = true
		case len(q.waiting) == 0 && q.isInterruptedDestroy(o):
			// The resources in the journal already include the operation's effect. Undo that effect in
			// Inventory.Checkpointed until the operation has finished.
			o.applied = true
			for _, c := range o.conversions {
				q.Inventory.Checkpointed = q.Inventory.Checkpointed.Sub(c.Converted).Add(c.Consumed)
			}
			q.waiting = append(q.waiting, o)
		default:
			q.enqueue(o, "the agent's resources have changed: ")
		}
	}
	q.publish()
}

// isInterruptedDestroy reports whether an operation is a DESTROY that was interrupted. In that case, its volume is
// already missing from the checkpointed resources.
func (q *Queue) isInterruptedDestroy(o *operation) bool {
	if o.msg.GetInfo().GetType() != mesos.Offer_Operation_DESTROY {
		return false
	}
	_, err := o.resolve(q.Inventory.Checkpointed)
	return err != nil
}

// inUse reports whether a task or an executor uses one of the volumes.
func (q *Queue) inUse(volumes []*mesos.Resource) bool {
	return slices.ContainsFunc(volumes, func(r *mesos.Resource) bool {
		return q.Inventory.InUse(volume.FromResource(q.WorkDir, r))
	})
}
