package agent

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/checkpoint"
	"muster/node/agent/executorstream"
	"muster/node/agent/loop"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	executorv1 "muster/offers/mesos/executor"
	"muster/offers/protocol"
)

// Why a call of an executor is refused.
var (
	ErrUnknownFramework = errors.New("Framework cannot be found")  //lint:ignore ST1005 Mesos's words, which clients are told
	ErrUnknownExecutor  = errors.New("Executor cannot be found")   //lint:ignore ST1005 likewise
	ErrNotSubscribed    = errors.New("Executor is not subscribed") //lint:ignore ST1005 likewise
	ErrOtherExecutor    = errors.New("the token is another executor's")
	ErrUnheard          = errors.New("too many updates of the task wait to be acknowledged by its framework")
)

// Subscribe begins the event stream of an executor. token is what it authenticated
// itself by, "" if nobody need do so. Whoever gets the stream ends it by Unsubscribe.
func (a *Agent) Subscribe(ctx context.Context, token string, call *executorv1.Call) (*executorstream.Stream, error) {
	return loop.Ask(ctx, a.loop, func(answer func(*executorstream.Stream, error)) {
		if ctx.Err() != nil {
			return // what the executor is given now would be lost
		}
		c, err := a.caller(token, call)
		if err != nil {
			answer(nil, err)
			return
		}
		answer(c.subscribe(call.GetSubscribe()), nil)
	})
}

// Unsubscribe: the connection of a stream has ended.
func (a *Agent) Unsubscribe(call *executorv1.Call, events *executorstream.Stream) {
	events.Close()
	a.loop.Post(func() {
		if c, err := a.custom(call); err == nil && c.events == events {
			c.events = nil
		}
	})
}

// Call takes an UPDATE or a MESSAGE of an executor. An update is acknowledged in the
// executor's stream when it is on disk.
func (a *Agent) Call(ctx context.Context, token string, call *executorv1.Call) error {
	_, err := loop.Ask(ctx, a.loop, func(answer func(struct{}, error)) { answer(struct{}{}, a.called(token, call)) })
	if err != nil && call.GetType() == executorv1.Call_UPDATE {
		a.counts.InvalidUpdates.Add(1)
	}
	return err
}

// called does what an executor's call asks for.
func (a *Agent) called(token string, call *executorv1.Call) error {
	c, err := a.caller(token, call)
	switch {
	case err != nil:
		return err
	case !c.session.mayCall():
		return ErrNotSubscribed
	case call.GetType() == executorv1.Call_UPDATE:
		return c.update(call.GetUpdate().GetStatus())
	case call.GetType() == executorv1.Call_MESSAGE:
		c.forward(call.GetMessage().GetData())
	}
	return nil
}

// custom finds the executor that a call is of.
func (a *Agent) custom(call *executorv1.Call) (*custom, error) {
	f := a.work.Frameworks[call.GetFrameworkId().GetValue()]
	if f == nil {
		return nil, ErrUnknownFramework
	}
	e := f.Executors[call.GetExecutorId().GetValue()]
	if e == nil {
		return nil, ErrUnknownExecutor
	}
	c, ok := e.Runner.(*custom)
	if !ok {
		return nil, ErrUnknownExecutor
	}
	return c, nil
}

// caller is custom for whoever shows the executor's token, where one is needed.
func (a *Agent) caller(token string, call *executorv1.Call) (*custom, error) {
	c, err := a.custom(call)
	if err == nil && a.cfg.Authenticate && c.e.Launch.GetToken() != token {
		if owner, _ := a.TokenOwner(token); owner != c.e.Launch.GetContainerId() {
			return nil, ErrOtherExecutor
		}
	}
	return c, err
}

// Tokens are made by a key that others have too, who can name an executor by them.
type Tokens interface {
	Make(framework, executor, container string) (string, error)
	ExecutorOf(token string) (framework, executor, container string, ok bool)
}

// TokenOwner returns the container of the executor that token was given to, or that it names, if it is here.
func (a *Agent) TokenOwner(token string) (container string, known bool) {
	if container, known = a.published.TokenOwner(token); known || a.cfg.Tokens == nil {
		return container, known
	}
	framework, executor, container, ok := a.cfg.Tokens.ExecutorOf(token)
	if f, e, here := a.published.ExecutorIn(container); !ok || !here || f != framework || e != executor {
		return "", false
	}
	return container, true
}

// ExecutorIn returns the custom executor that runs in a container.
func (a *Agent) ExecutorIn(container string) (framework, executor string, known bool) {
	return a.published.ExecutorIn(container)
}

// newToken is what an executor authenticates itself by.
func (a *Agent) newToken(e *workload.Executor) string {
	if a.cfg.Tokens != nil {
		if token, err := a.cfg.Tokens.Make(e.Key().Framework, e.Key().Executor, e.Launch.GetContainerId()); err == nil { // else one that nobody else can make does
			return token
		}
	}
	return rand.Text() + rand.Text()
}

// subscribe begins the executor's stream, which takes the place of any other. What the
// executor was not told yet, or may have missed, comes first.
// Mesos: src/slave/slave.cpp, Slave::subscribe.
func (c *custom) subscribe(call *executorv1.Call_Subscribe) *executorstream.Stream {
	a, e := c.a, c.e
	events := executorstream.New()
	c.hangUp()
	switch c.session {
	case unsubscribed:
		c.session = subscribing
	case resumable:
		c.session = serving
	}
	if e.Stop != nil || e.Exited() || e.Framework.Shutdown {
		events.Shutdown()
		if e.Exited() {
			events.Close()
			return events
		}
		c.events = events
		return events
	}
	stopTimer(c.timer)
	c.events = events
	c.dropMissed(call)
	if c.stopIfIdle() {
		events.Shutdown()
		return events
	}
	c.events.Subscribed(&executorv1.Event_Subscribed{
		ExecutorInfo: e.Info(), FrameworkInfo: e.Framework.Info, AgentInfo: a.info(),
		ContainerId: &mesos.ContainerID{Value: e.Launch.ContainerId},
	})
	for _, u := range call.GetUnacknowledgedUpdates() {
		if s := u.GetStatus(); len(s.GetUuid()) == 16 && s.GetState() != mesos.TaskState_TASK_STAGING {
			_ = c.update(s) // what is refused stays the executor's to say again
		}
	}
	for _, t := range e.Sorted() {
		if t.Kill != nil && t.Phase == workload.Running {
			c.events.Kill(t.Info().GetTaskId(), t.Kill.Policy) // again: it may not have heard it
		}
	}
	a.published.PutExecutor(e.Key(), e.View())
	c.begin()
	return events
}

// begin gives the executor its tasks once it is on disk that it may have them.
func (c *custom) begin() {
	if c.session.persisted() {
		c.deliver()
		return
	}
	change := c.e.Change()
	change.Subscribed = proto.Bool(true)
	c.a.journal.Append(c.a.loop.Then(func() {
		c.session = max(c.session, idle)
		c.deliver()
	}), workload.ChangeRecord(change))
}

// dropMissed ends the tasks that were given to the executor and did not reach it: it
// names all of which none of its updates was acknowledged. To give them again could run them twice.
func (c *custom) dropMissed(call *executorv1.Call_Subscribe) {
	has := make(map[string]bool)
	for _, t := range call.GetUnacknowledgedTasks() {
		has[t.GetTaskId().GetValue()] = true
	}
	for _, u := range call.GetUnacknowledgedUpdates() {
		has[u.GetStatus().GetTaskId().GetValue()] = true
	}
	for _, t := range c.e.Sorted() {
		if t.Phase == workload.Running && len(t.Updates) == 0 && !has[t.Key.Task] {
			c.a.end(t, verdict.ByAgent(verdict.Dropped(t.Framework.Info), mesos.TaskStatus_REASON_AGENT_RESTARTED,
				"Task launched during agent restart"))
		}
	}
}

// update takes what the executor says of a task. It is acknowledged when it is on disk,
// and at once if it says nothing new. Errors: ErrUnheard.
// Mesos: src/slave/slave.cpp, Slave::statusUpdate.
func (c *custom) update(s *mesos.TaskStatus) error {
	a := c.a
	t := c.e.Tasks[checkpoint.Key{Framework: c.e.Framework.ID, Task: s.GetTaskId().GetValue()}]
	if t == nil {
		a.log.Debug("status of a task that is over, or never was the executor's, ignored",
			"framework_id", c.e.Framework.ID, "executor_id", c.e.ID, "task_id", s.GetTaskId().GetValue())
		c.events.Acknowledge(s)
		return nil
	}
	for _, u := range t.Updates {
		if bytes.Equal(u.Status.GetUuid(), s.GetUuid()) {
			if u.Durable {
				c.events.Acknowledge(s)
			}
			return nil
		}
	}
	if slices.ContainsFunc(t.Replaced, func(id []byte) bool { return bytes.Equal(id, s.GetUuid()) }) {
		c.events.Acknowledge(s)
		return nil
	}
	if t.Phase != workload.Running {
		a.log.Warn("status of a task that has ended, or was not given to the executor, ignored", "framework_id", c.e.Framework.ID,
			"executor_id", c.e.ID, "task_id", t.Key.Task, "state", s.GetState().String())
		c.events.Acknowledge(s)
		return nil
	}
	if !s.GetState().Terminal() && t.Full() {
		return ErrUnheard
	}
	if s = c.complete(t, s); s.GetState().Terminal() {
		t.Enter(workload.Ended)
		a.release(t.Claim)
	}
	a.reportThen(t, s, func() { c.events.Acknowledge(s) })
	c.updateChecks(t, false)
	if t.Phase == workload.Ended {
		a.published.PutTask(t.Key, a.work.View(t))
		a.admitWaiting()
		c.deliver()
	}
	return nil
}

// forward sends the framework a message. Delivery is best effort.
func (c *custom) forward(data []byte) {
	if !c.a.link.Registered || c.e.Framework.Shutdown {
		c.a.log.Debug("message of an executor dropped", "framework_id", c.e.Framework.ID, "executor_id", c.e.ID)
		return
	}
	c.a.link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_ExecutorMessage{ExecutorMessage: &protocol.ExecutorMessage{
		FrameworkId: c.e.Launch.GetFrameworkId(), ExecutorId: c.e.Info().GetExecutorId(), Data: data,
	}}})
}

// maxStatus is the most that an executor may say in an update, in bytes: it must fit into one record on disk.
const maxStatus = 3 << 20

// complete adds what the agent knows to a status of t. Of one that is too large it keeps what
// matters to all.
func (c *custom) complete(t *workload.Task, s *mesos.TaskStatus) *mesos.TaskStatus {
	if size := proto.Size(s); size > maxStatus {
		s = &mesos.TaskStatus{TaskId: s.TaskId, State: s.State, Uuid: s.Uuid, Timestamp: s.Timestamp, Reason: s.Reason, Healthy: s.Healthy,
			Message: proto.String(fmt.Sprintf("The executor's update had %d bytes, and an agent takes %d: its data, message and labels are left out", size, maxStatus))}
	} else {
		s = proto.CloneOf(s)
	}
	own := c.a.work.Status(t, s.GetState(), mesos.TaskStatus_SOURCE_EXECUTOR)
	s.Source, s.AgentId, s.ExecutorId = own.Source, own.AgentId, own.ExecutorId
	if t.Info().GetAgentRunsChecks() {
		t.Checks.Describe(t.Info(), s)
	}
	if s.Timestamp == nil {
		s.Timestamp = own.Timestamp
	}
	switch where := s.ContainerStatus; {
	case where == nil:
		s.ContainerStatus = own.ContainerStatus
	default:
		if where.ContainerId == nil {
			where.ContainerId = own.ContainerStatus.ContainerId
		}
		if where.ExecutorPid == nil {
			where.ExecutorPid = own.ContainerStatus.ExecutorPid
		}
		if len(where.NetworkInfos) == 0 {
			where.NetworkInfos = own.ContainerStatus.NetworkInfos
		}
	}
	return s
}

// hangUp ends the connection, if there is one.
func (c *custom) hangUp() {
	c.events.Close()
	c.events = nil
}

// Message hands over what the framework sends; an executor that is not connected
// misses it.
func (c *custom) Message(data []byte) {
	if c.events == nil || c.e.Stop != nil {
		c.a.log.Debug("message to an executor that is not connected dropped", "framework_id", c.e.Framework.ID, "executor_id", c.e.ID)
		return
	}
	c.events.Message(data)
}
