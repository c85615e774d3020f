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

	"muster/isolate/lib/backoff"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// schedulerDriver implements org.apache.mesos.MesosSchedulerDriver. Java threads queue calls, and one goroutine sends
// them. Each event from client.Run is delivered as a Java callback, and the next event waits until that callback has
// returned.
type schedulerDriver struct {
	lifecycle
	log        *slog.Logger
	info       *mesos.FrameworkInfo
	initErr    error // error in the constructor's arguments
	master     string
	credential *mesos.Credential
	suppressed []string
	explicit   bool // the framework acknowledges status updates itself
	old        bool // the framework's jar predates TASK_ERROR

	queue      chan *job
	session    atomic.Pointer[client.Session] // nil while disconnected
	registered atomic.Bool
	held       offers
}

// job is a call that is queued for sending. A job without a call is a barrier, which completes when all earlier jobs
// have completed.
type job struct {
	call *scheduler.Call
	done chan struct{} // closed when the call was sent or dropped
}

const (
	maxJobs      = 1024             // maximum number of queued calls; further calls block the Java thread
	callTimeout  = 30 * time.Second // must exceed the time that a node waits for a leader
	flushTimeout = 5 * time.Second  // how long stop waits for pending calls and the teardown
)

func newScheduler(fields Parameters) *schedulerDriver {
	info, bad := message(fields, 0, &mesos.FrameworkInfo{})
	credential, worse := message(fields, 2, &mesos.Credential{})
	fillDefaults(info)
	return &schedulerDriver{
		lifecycle: newLifecycle(), log: logger(slog.LevelInfo), info: info, initErr: errors.Join(bad, worse), master: fields.string(1), credential: credential,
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
	if status := d.currentStatus(); status != Running {
		return status
	}
	call, err := schedulerCall(method, p)
	if err != nil {
		return d.abort(d.failure(err))
	}
	if call.Type == nil {
		return Running // nothing to send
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
	if was, turned := d.transition(Running, NotStarted); !turned {
		return was
	}
	nodes, err := clients(d.master, d.credential)
	if err = errors.Join(d.initErr, err); err != nil {
		return d.abort(d.failure(err))
	}
	go d.send()
	go func() {
		err := client.Run(d.ctx, client.Framework{
			Info: d.info, Handle: d.handle, Suppressed: d.suppressed, Learn: true, Patience: math.MaxInt64, Lost: d.onDisconnect, Log: logger(slog.LevelWarn),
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

// stop stops the driver, and tears down the framework unless failover is set. It waits for the teardown, because many
// programs exit immediately afterwards.
func (d *schedulerDriver) stop(failover bool) Status {
	was, turned := d.transition(Stopped, Running, Aborted)
	if !turned {
		return was
	}
	last := &job{done: make(chan struct{})}
	if !failover {
		last.call = &scheduler.Call{Type: scheduler.Call_TEARDOWN.Enum()}
	}
	if d.registered.Load() && !d.flush(last) {
		d.log.Warn("cluster did not respond; the framework and its tasks may remain until its failover timeout")
	}
	d.Close()
	if was == Aborted {
		return Aborted
	}
	return Stopped
}

// flush adds a final job to the queue, and waits up to flushTimeout for the queue to drain. It reports whether all jobs
// completed.
func (d *schedulerDriver) flush(last *job) bool {
	ctx, cancel := context.WithTimeout(d.ctx, flushTimeout)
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

// abort stops delivering callbacks. If last is not nil, it is delivered first. The session and the tasks remain until
// the driver is stopped. Offers are declined and suppressed, so that other frameworks can use the resources.
func (d *schedulerDriver) abort(last *callback) Status {
	if was, turned := d.transition(Aborted, Running); !turned {
		return was
	}
	d.callbacks.close(last)
	go func() { // use a goroutine, because the queue may be full
		d.put(&job{call: &scheduler.Call{Type: scheduler.Call_SUPPRESS.Enum()}})
		d.release()
	}()
	return Aborted
}

// release declines all offers that the framework still holds.
func (d *schedulerDriver) release() {
	if ids := d.held.removeAll(); len(ids) > 0 {
		d.put(&job{call: &scheduler.Call{Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{OfferIds: ids}}})
	}
}

// send sends the queued calls until the driver is stopped.
func (d *schedulerDriver) send() {
	var kept []*job // calls deferred until there is a session
	for {
		select {
		case <-d.ctx.Done():
			return
		case j := <-d.queue:
			jobs := append(kept, j)
			kept = nil
			for _, j := range jobs {
				if !d.deliver(j) {
					kept = appendUnique(kept, j)
				}
			}
		}
	}
}

// appendUnique appends j, and removes any earlier job with an identical call.
func appendUnique(kept []*job, j *job) []*job {
	return append(slices.DeleteFunc(kept, func(k *job) bool { return proto.Equal(k.call, j.call) }), j)
}

// deliver sends a call, and returns false if it must be deferred to the next session. Idempotent calls are retried
// while there is no leader.
func (d *schedulerDriver) deliver(j *job) bool {
	retry := backoff.Backoff{Min: 100 * time.Millisecond, Max: flushTimeout}
	for j.call != nil {
		session := d.session.Load()
		if session == nil && survivesReconnect(j.call) {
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
		backoff.Sleep(d.ctx, retry.Next())
	}
	if j.done != nil {
		close(j.done)
	}
	return true
}

// survivesReconnect reports whether a call that could not be sent should be sent after the driver has reconnected.
func survivesReconnect(call *scheduler.Call) bool {
	switch call.GetType() {
	case scheduler.Call_REVIVE, scheduler.Call_SUPPRESS, scheduler.Call_UPDATE_FRAMEWORK, scheduler.Call_KILL, scheduler.Call_TEARDOWN:
		return true
	}
	return false
}

func repeatable(call *scheduler.Call) bool {
	return call.GetType() != scheduler.Call_ACCEPT && call.GetType() != scheduler.Call_MESSAGE
}

// failed reports a failed call to the framework. If unclear is true, the cluster may have accepted the call anyway. The
// tasks that the call launches are then not reported as failed; client.Run reconciles their state instead.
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
		d.callbacks.enqueue(d.statusUpdate(&mesos.TaskStatus{
			TaskId: t.GetTaskId(), AgentId: t.GetAgentId(), State: &state, Source: mesos.TaskStatus_SOURCE_MASTER.Enum(),
			Reason: mesos.TaskStatus_REASON_MASTER_DISCONNECTED.Enum(), Message: new(err.Error()),
			Timestamp: new(float64(time.Now().UnixMilli()) / 1000),
		}))
	}
}
