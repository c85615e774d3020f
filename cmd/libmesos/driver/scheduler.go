package driver

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// schedulerDriver is org.apache.mesos.MesosSchedulerDriver. Java's threads put calls in a queue,
// from which one goroutine sends them; the events of client.Run become callbacks, and Run goes on
// when one has returned.
type schedulerDriver struct {
	life
	log        *slog.Logger
	info       *mesos.FrameworkInfo
	problem    error // in what the constructor was given
	master     string
	credential *mesos.Credential
	suppressed []string
	explicit   bool // the framework acknowledges by itself
	old        bool // its jar knows no TASK_ERROR

	queue      chan *job
	session    atomic.Pointer[client.Session] // nil while there is none
	registered atomic.Bool
	held       offers
}

// job is a call to be sent; without one it only says that those before it were.
type job struct {
	call *scheduler.Call
	done chan struct{} // closed when it was sent, or will not be
}

const (
	maxJobs     = 1024             // that wait, before Java does
	callTimeout = 30 * time.Second // longer than a node waits for a leader
	lastWords   = 5 * time.Second  // how long stop waits for what was said before, and the teardown
)

func newScheduler(fields Parameters) *schedulerDriver {
	info, bad := message(fields, 0, &mesos.FrameworkInfo{})
	credential, worse := message(fields, 2, &mesos.Credential{})
	complete(info)
	return &schedulerDriver{
		life: newLife(), log: logger(slog.LevelInfo), info: info, problem: errors.Join(bad, worse), master: fields.string(1), credential: credential,
		explicit: len(fields[3]) > 0 && !fields.bool(3), old: len(fields[3]) == 0, suppressed: fields.strings(4),
		queue: make(chan *job, maxJobs),
	}
}

func (d *schedulerDriver) Call(method string, p Parameters) Status {
	switch method {
	case "start":
		return d.start()
	case "stop":
		return d.stop(p.bool(0))
	case "abort":
		return d.abort(nil)
	case "join":
		return d.join()
	}
	if status := d.now(); status != Running {
		return status
	}
	call, err := schedulerCall(method, p)
	if err != nil {
		return d.abort(d.failure(err))
	}
	if call.Type == nil {
		return Running // nothing to say
	}
	d.held.answered(call)
	d.put(&job{call: call})
	return Running
}

func (d *schedulerDriver) put(j *job) {
	select {
	case d.queue <- j:
	case <-d.ctx.Done():
	}
}

func (d *schedulerDriver) start() Status {
	if was, turned := d.turn(Running, NotStarted); !turned {
		return was
	}
	nodes, err := clients(d.master, d.credential)
	if err = errors.Join(d.problem, err); err != nil {
		return d.abort(d.failure(err))
	}
	go d.send()
	go func() {
		err := client.Run(d.ctx, client.Framework{
			Info: d.info, Handle: d.handle, Suppressed: d.suppressed, Learn: true, Patience: math.MaxInt64, Lost: d.lost, Log: logger(slog.LevelWarn),
		}, nodes...)
		for _, n := range nodes {
			n.Close()
		}
		if d.ctx.Err() == nil {
			d.abort(d.failure(err))
		}
	}()
	return Running
}

// stop ends the driver, and its framework too unless another is to go on with it. It waits for that,
// for many programs end at once.
func (d *schedulerDriver) stop(failover bool) Status {
	was, turned := d.turn(Stopped, Running, Aborted)
	if !turned {
		return was
	}
	last := &job{done: make(chan struct{})}
	if !failover {
		last.call = &scheduler.Call{Type: scheduler.Call_TEARDOWN.Enum()}
	}
	if d.registered.Load() && !d.say(last) {
		d.log.Warn("cluster did not respond; the framework and its tasks may remain until its failover timeout")
	}
	d.Close()
	if was == Aborted {
		return Aborted
	}
	return Stopped
}

// say waits until a job, and all before it, was done, but not for ever.
func (d *schedulerDriver) say(last *job) bool {
	ctx, cancel := context.WithTimeout(d.ctx, lastWords)
	defer cancel()
	select {
	case d.queue <- last:
	case <-ctx.Done():
		return false
	}
	select {
	case <-last.done:
		return true
	case <-ctx.Done():
		return false
	}
}

// abort ends the callbacks, with last if it is given. The session stays, and with it the tasks, until
// the driver is stopped; but no offer is kept from others.
func (d *schedulerDriver) abort(last *callback) Status {
	if was, turned := d.turn(Aborted, Running); !turned {
		return was
	}
	d.callbacks.end(last)
	go func() { // the queue may be full
		d.put(&job{call: &scheduler.Call{Type: scheduler.Call_SUPPRESS.Enum()}})
		d.release()
	}()
	return Aborted
}

// release declines the offers that the framework has not answered.
func (d *schedulerDriver) release() {
	if ids := d.held.take(); len(ids) > 0 {
		d.put(&job{call: &scheduler.Call{Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{OfferIds: ids}}})
	}
}

// send sends what is put in the queue, until the driver is stopped.
func (d *schedulerDriver) send() {
	var kept []*job // until there is a session
	for {
		select {
		case <-d.ctx.Done():
			return
		case j := <-d.queue:
			jobs := append(kept, j)
			kept = nil
			for _, j := range jobs {
				if !d.deliver(j) {
					kept = keep(kept, j)
				}
			}
		}
	}
}

// keep adds a job in place of one that says the same.
func keep(kept []*job, j *job) []*job {
	return append(slices.DeleteFunc(kept, func(k *job) bool { return proto.Equal(k.call, j.call) }), j)
}

// deliver sends a call, unless it is to be kept for the next session. What may be said twice is
// repeated while there is no leader.
func (d *schedulerDriver) deliver(j *job) bool {
	for wait := 100 * time.Millisecond; j.call != nil; wait = min(2*wait, lastWords) {
		session := d.session.Load()
		if session == nil && lasting(j.call) {
			return false
		}
		err := errors.New("master disconnected")
		if session != nil {
			ctx, cancel := context.WithTimeout(d.ctx, callTimeout)
			err = session.Call(ctx, j.call)
			cancel()
		}
		if err == nil || d.ctx.Err() != nil {
			break
		}
		if !client.Temporary(err) || !repeatable(j.call) && !client.Untaken(err) {
			d.failed(j.call, err, session != nil && !client.Untaken(err))
			break
		}
		select {
		case <-d.ctx.Done():
		case <-time.After(wait):
		}
	}
	if j.done != nil {
		close(j.done)
	}
	return true
}

// lasting calls are still meant when there is a session again.
func lasting(call *scheduler.Call) bool {
	switch call.GetType() {
	case scheduler.Call_REVIVE, scheduler.Call_SUPPRESS, scheduler.Call_UPDATE_FRAMEWORK, scheduler.Call_KILL, scheduler.Call_TEARDOWN:
		return true
	}
	return false
}

func repeatable(call *scheduler.Call) bool {
	return call.GetType() != scheduler.Call_ACCEPT && call.GetType() != scheduler.Call_MESSAGE
}

// failed tells the framework of a call that came to nothing. If the cluster may have taken it after
// all, Run asks for its tasks.
func (d *schedulerDriver) failed(call *scheduler.Call, err error, unclear bool) {
	d.log.Warn("call failed", "call", call.GetType(), "err", err)
	if call.GetType() == scheduler.Call_UPDATE_FRAMEWORK {
		d.abort(d.failure(err))
	}
	if unclear {
		return
	}
	state := mesos.TaskState_TASK_LOST
	for _, c := range d.info.GetCapabilities() {
		if c.GetType() == mesos.FrameworkInfo_Capability_PARTITION_AWARE {
			state = mesos.TaskState_TASK_DROPPED
		}
	}
	for _, t := range launched(call) {
		d.callbacks.tell(d.statusUpdate(&mesos.TaskStatus{
			TaskId: t.GetTaskId(), AgentId: t.GetAgentId(), State: &state, Source: mesos.TaskStatus_SOURCE_MASTER.Enum(),
			Reason: mesos.TaskStatus_REASON_MASTER_DISCONNECTED.Enum(), Message: proto.String(err.Error()),
			Timestamp: proto.Float64(float64(time.Now().UnixMilli()) / 1000),
		}))
	}
}
