package operations

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/google/uuid"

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

// operation converts resources of this agent, one after the other. The total is converted at once, for what
// comes behind counts on it; its end is told when that is on disk, with what it has made in the same record,
// for a crash may keep one record of two. CREATE makes the directory first, and only where nothing lies; DESTROY
// is written down first, and waits until no task uses the volume. A task starts when none is left that concerns its volumes.
type operation struct {
	msg         *mesos.Operation // replaced, never modified
	conversions []resource.Conversion
	volumes     map[string]bool // that these name, by their keys
	begun       bool            // the work on its volumes or its end is under way
	persisted   bool            // it is in the journal
	applied     bool            // so is what it makes of the resources
	delivery    leader.Delivery
}

// Queue does operations one after the other. It belongs to its loop's goroutine.
type Queue struct {
	Config
	all     map[string]*operation
	waiting []*operation // not ended yet, in the order in which they were given
}

// Config is what a Queue needs of its agent.
type Config struct {
	Loop      *loop.Loop
	Disks     *loop.Pool // does the work on volumes: one at a time, in order
	Volumes   *volume.Store
	Journal   *checkpoint.Journal
	Inventory *inventory.Inventory
	Link      *leader.Link
	Published *state.Published
	Counts    *state.Counters
	Log       *slog.Logger
	Work      string // directory, in which volumes lie
	Changed   func() // called when the agent has other resources than before
}

// New returns a queue without operations.
func New(cfg Config) *Queue {
	return &Queue{Config: cfg, all: make(map[string]*operation)}
}

// Concern tells whether operations that have not ended make, change or destroy one of the volumes.
func (q *Queue) Concern(volumes []volume.Volume) bool {
	if len(volumes) == 0 {
		return false
	}
	return slices.ContainsFunc(q.waiting, func(o *operation) bool {
		return slices.ContainsFunc(volumes, func(v volume.Volume) bool { return o.volumes[v.Key] })
	})
}

func (o *operation) uuid() string { return string(o.msg.GetUuid().GetValue()) }

// ended tells whether its last status is decided, and may be told.
func (o *operation) ended() bool { return o.msg.GetLatestStatus().GetState().Terminal() }

// Apply takes up an operation. What comes later on the link counts on it:
// the total is what it makes of it from now on, the disk follows.
func (q *Queue) Apply(m *protocol.ApplyOperation, agentID string, gone bool) {
	if known := q.all[string(m.GetOperationUuid())]; known != nil {
		q.deliver(known)
		return
	}
	o := &operation{msg: &mesos.Operation{
		FrameworkId: m.GetFrameworkId(), AgentId: &mesos.AgentID{Value: &agentID}, Info: m.GetInfo(),
		Uuid: &mesos.UUID{Value: m.GetOperationUuid()},
	}}
	o.set(mesos.OperationState_OPERATION_PENDING, "")
	total, err := o.resolve(q.Inventory.Total)
	if err == nil && gone {
		err = fmt.Errorf("the agent was marked gone")
	}
	if err != nil {
		q.Log.Error("operation cannot be applied", "operation", m.GetInfo().GetType().String(), "err", err)
		q.drop(m.GetOperationUuid(), err.Error())
		return
	}
	q.Inventory.Total = total
	q.all[o.uuid()] = o
	q.waiting = append(q.waiting, o)
	q.publish()
	q.Next()
	if !o.begun {
		q.persist(o)
	}
}

// persist writes down an operation that has to wait, be it for those before it
// or for a task that uses its volume: should the agent die meanwhile, the next one
// does it. Mesos has it on disk from the start.
func (q *Queue) persist(o *operation) {
	o.persisted = true
	q.Journal.Append(nil, record(o.msg))
}

func record(msg *mesos.Operation) *checkpoint.Record {
	return &checkpoint.Record{Record: &checkpoint.Record_Operation{Operation: msg}}
}

// resolve finds out what o does, and returns what it makes of the total.
func (o *operation) resolve(total resource.Set) (resource.Set, error) {
	conversions, err := resource.Convert(o.msg.GetInfo())
	if err != nil {
		return resource.Set{}, err
	}
	o.volumes = map[string]bool{}
	for i, c := range conversions {
		conversions[i] = c.Unallocate()
		for _, r := range slices.Concat(c.Consumed.PersistentVolumes().Proto(), c.Converted.PersistentVolumes().Proto()) {
			o.volumes[volume.Of("", r).Key] = true
		}
	}
	o.conversions = conversions
	return total.Apply(conversions...)
}

// set gives o a status of its own making.
func (o *operation) set(state mesos.OperationState, message string) {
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

// Next begins the oldest operation, unless it is under way or has to wait.
func (q *Queue) Next() {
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
			return // the tasks of a framework that was removed may still be ending
		}
		o.begun = true
		q.beginDestroy(o)
	default:
		o.begun = true
		q.finish(o)
	}
}

// onVolumes does something with the directory of each volume, as a job.
func (q *Queue) onVolumes(o *operation, volumes []*mesos.Resource, do func(volume.Volume) error, done func(error)) {
	var list []volume.Volume
	for _, r := range volumes {
		list = append(list, volume.Of(q.Work, r))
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

// beginDestroy verifies the volumes and checkpoints the operation before it deletes anything, so that the next daemon
// can resume after a crash. A volume that fails verification fails the operation and stays: waiting for its disk would
// block all later operations.
func (q *Queue) beginDestroy(o *operation) {
	volumes := o.msg.GetInfo().GetDestroy().GetVolumes()
	destroy := func() {
		q.onVolumes(o, volumes, q.Volumes.Destroy, func(err error) { q.destroyed(o, err) })
	}
	if o.applied {
		destroy()
		return
	}
	checkpointed := func(err error) {
		if err != nil {
			q.fail(o, err)
			return
		}
		o.applied = true
		q.deliver(o)
		destroy()
	}
	q.onVolumes(o, volumes, q.Volumes.CheckDestroy, func(err error) {
		if err != nil {
			q.fail(o, err)
			return
		}
		q.Journal.Try(func(err error) { q.Loop.Post(func() { checkpointed(err) }) }, q.madeRecord(o, o.msg))
	})
}

// forgetVolumes drops the records of volumes that were destroyed or could not be created.
func (q *Queue) forgetVolumes(volumes []*mesos.Resource) {
	for _, r := range volumes {
		q.Volumes.Forget(volume.Of(q.Work, r))
	}
}

// destroyed: the volumes are gone, or not yet. It is tried again: what is left of
// them is nobody's any more.
func (q *Queue) destroyed(o *operation, err error) {
	if err == nil {
		q.finish(o)
		return
	}
	q.Log.Error("volume cannot be removed yet", "operation_id", o.msg.GetInfo().GetId().GetValue(), "err", err)
	q.Loop.After(10*time.Second, func() {
		o.begun = false
		q.Next()
	})
}

// finish writes down the end of the oldest operation and what it has made.
func (q *Queue) finish(o *operation) {
	pending := o.msg
	o.set(mesos.OperationState_OPERATION_FINISHED, "")
	finished := o.msg
	o.msg = pending // until it is on disk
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
	q.Journal.Try(done, q.madeRecord(o, finished))
}

// finished: the oldest operation is on disk.
func (q *Queue) finished(o *operation) {
	q.forgetVolumes(o.msg.GetInfo().GetDestroy().GetVolumes())
	q.Inventory.Settled = q.withApplied(o)
	o.applied = true
	q.waiting = q.waiting[1:]
	q.Counts.Operations.Add(1)
	q.Log.Info("operation applied", "operation", o.msg.GetInfo().GetType().String(), "operation_id", o.msg.GetInfo().GetId().GetValue(),
		"framework_id", o.msg.GetFrameworkId().GetValue())
	q.publish()
	q.deliver(o)
	q.Changed()
	q.Next()
}

// fail gives up the oldest operation, and those after it that need what it
// would have made.
func (q *Queue) fail(o *operation, err error) {
	q.Log.Error("operation failed", "operation", o.msg.GetInfo().GetType().String(), "operation_id", o.msg.GetInfo().GetId().GetValue(), "err", err)
	q.forgetVolumes(o.msg.GetInfo().GetCreate().GetVolumes())
	queue := q.waiting
	q.waiting = nil
	q.Inventory.Total = q.Inventory.Settled
	q.failed(o, err.Error())
	for _, next := range queue[1:] {
		q.enqueue(next, "an operation before it failed: ")
	}
	q.publish()
	q.Changed()
	q.Next()
}

// enqueue puts o last, or has it fail, where it is not possible, for the reason why.
func (q *Queue) enqueue(o *operation, why string) {
	total, err := o.resolve(q.Inventory.Total)
	if err != nil {
		q.failed(o, why+err.Error())
		return
	}
	q.Inventory.Total = total
	q.waiting = append(q.waiting, o)
}

// failed tells that o has failed. Of one that is not on disk the next agent
// knows nothing and says so, which means the same; one that is would be done.
func (q *Queue) failed(o *operation, message string) {
	pending := o.msg
	o.set(mesos.OperationState_OPERATION_FAILED, message)
	if !o.persisted {
		q.deliver(o)
		return
	}
	failed := o.msg
	o.msg = pending // until it is on disk
	q.Journal.Append(q.Loop.Then(func() {
		o.msg = failed
		q.publish()
		q.deliver(o)
	}), record(failed))
}

// withApplied returns what is settled and the oldest operation together.
func (q *Queue) withApplied(o *operation) resource.Set {
	total, err := q.Inventory.Settled.Apply(o.conversions...)
	if err != nil {
		return q.Inventory.Settled // it was resolved on just this
	}
	return total
}

// madeRecord writes down what operations have made, o being the last of them.
func (q *Queue) madeRecord(o *operation, msg *mesos.Operation) *checkpoint.Record {
	return &checkpoint.Record{Record: &checkpoint.Record_Resources{Resources: &checkpoint.Resources{
		Made: q.withApplied(o).Converted().Proto(), Operation: msg,
	}}}
}

// Restore takes up the operations that the journal holds: those that ended
// and were not acknowledged, a DESTROY that was under way, and those that waited.
func (q *Queue) Restore(list []*mesos.Operation) {
	for _, msg := range list {
		o := &operation{msg: msg, persisted: true}
		q.all[o.uuid()] = o
		switch {
		case o.ended():
			o.applied = true
		case len(q.waiting) == 0 && q.underWay(o):
			// The journal has what it makes already; it is not told before it has ended.
			o.applied = true
			for _, c := range o.conversions {
				q.Inventory.Settled = q.Inventory.Settled.Sub(c.Converted).Add(c.Consumed)
			}
			q.waiting = append(q.waiting, o)
		default:
			q.enqueue(o, "the agent's resources have changed: ")
		}
	}
	q.publish()
}

// underWay tells whether o is a DESTROY that was begun: its volume is there no more.
func (q *Queue) underWay(o *operation) bool {
	if o.msg.GetInfo().GetType() != mesos.Offer_Operation_DESTROY {
		return false
	}
	_, err := o.resolve(q.Inventory.Settled)
	return err != nil
}

// inUse tells whether a task or an executor has one of the volumes.
func (q *Queue) inUse(volumes []*mesos.Resource) bool {
	return slices.ContainsFunc(volumes, func(r *mesos.Resource) bool { return q.Inventory.InUse(volume.Of(q.Work, r)) })
}
