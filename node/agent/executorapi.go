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
	"muster/node/lib/statuslimit"
	"muster/offers/mesos"
	executorv1 "muster/offers/mesos/executor"
	"muster/offers/protocol"
)

// Errors returned for executor calls.
var (
	ErrUnknownFramework = errors.New("Framework cannot be found")  //lint:ignore ST1005 clients expect this exact Mesos message
	ErrUnknownExecutor  = errors.New("Executor cannot be found")   //lint:ignore ST1005 likewise
	ErrNotSubscribed    = errors.New("Executor is not subscribed") //lint:ignore ST1005 likewise
	ErrOtherExecutor    = errors.New("the token belongs to another executor")
	ErrTooManyUpdates   = errors.New("too many status updates for the task are waiting for the framework's acknowledgement")
)

// Subscribe opens an executor's event stream. token is the executor's authentication token, or "" if authentication is
// off. The caller must close the stream with Unsubscribe.
func (a *Agent) Subscribe(ctx context.Context, token string, call *executorv1.Call) (*executorstream.Stream, error) {
	return loop.Query(ctx, a.loop, func(answer func(*executorstream.Stream, error)) {
		if ctx.Err() != nil {
			return // the caller has disconnected, so any events sent now would be lost
		}
		c, err := a.authenticateExecutor(token, call)
		if err != nil {
			answer(nil, err)
			return
		}
		answer(c.subscribe(call.GetSubscribe()), nil)
	})
}

// Unsubscribe closes an event stream whose connection has been closed.
func (a *Agent) Unsubscribe(call *executorv1.Call, events *executorstream.Stream) {
	events.Close()
	a.loop.Post(func() {
		if c, err := a.findCustomExecutor(call); err == nil && c.events == events {
			c.events = nil
		}
	})
}

// Call handles an UPDATE or MESSAGE call from an executor. An update is acknowledged on the executor's event stream
// after it has been checkpointed.
func (a *Agent) Call(ctx context.Context, token string, call *executorv1.Call) error {
	_, err := loop.Query(ctx, a.loop, func(answer func(struct{}, error)) { answer(struct{}{}, a.handleExecutorCall(token, call)) })
	if err != nil && call.GetType() == executorv1.Call_UPDATE {
		a.counts.InvalidUpdates.Add(1)
	}
	return err
}

// handleExecutorCall authenticates and dispatches an executor's call.
func (a *Agent) handleExecutorCall(token string, call *executorv1.Call) error {
	c, err := a.authenticateExecutor(token, call)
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

// findCustomExecutor returns the executor that a call names.
func (a *Agent) findCustomExecutor(call *executorv1.Call) (*customExecutor, error) {
	f := a.work.Frameworks[call.GetFrameworkId().GetValue()]
	if f == nil {
		return nil, ErrUnknownFramework
	}
	e := f.Executors[call.GetExecutorId().GetValue()]
	if e == nil {
		return nil, ErrUnknownExecutor
	}
	c, ok := e.Runner.(*customExecutor)
	if !ok {
		return nil, ErrUnknownExecutor
	}
	return c, nil
}

// authenticateExecutor returns the executor that a call names. If authentication is on, token must belong to that
// executor.
func (a *Agent) authenticateExecutor(token string, call *executorv1.Call) (*customExecutor, error) {
	c, err := a.findCustomExecutor(call)
	if err == nil && (a.cfg.Authenticate || token != "") && c.e.Launch.GetToken() != token {
		if owner, _ := a.TokenOwner(token); owner != c.e.Launch.GetContainerId() {
			return nil, ErrOtherExecutor
		}
	}
	return c, err
}

// Tokens issues and verifies the authentication tokens of executors. The signing key is shared, so anyone else who
// holds the key can also issue a token for an executor.
type Tokens interface {
	Issue(framework, executor, container string) (string, error)
	ExecutorOf(token string) (framework, executor, container string, ok bool)
}

// TokenOwner returns the container ID of the local executor that an authentication token belongs to.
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

// newToken returns an authentication token for an executor.
func (a *Agent) newToken(e *workload.Executor) string {
	if a.cfg.Tokens != nil {
		// If a signed token cannot be created, fall back to a random token.
		if token, err := a.cfg.Tokens.Issue(e.Key().Framework, e.Key().Executor, e.Launch.GetContainerId()); err == nil {
			return token
		}
	}
	return rand.Text() + rand.Text()
}

// subscribe opens a new event stream for the executor and closes any previous stream. The new stream starts with the
// events that the executor has not received yet or may have missed. Mesos: src/slave/slave.cpp, Slave::subscribe.
func (c *customExecutor) subscribe(call *executorv1.Call_Subscribe) *executorstream.Stream {
	a, e := c.a, c.e
	events := executorstream.New()
	c.closeStream()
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
			_ = c.update(s) // a rejected update stays unacknowledged, so the executor resends it
		}
	}
	for _, t := range e.SortedTasks() {
		if t.Kill != nil && t.Phase == workload.Running {
			c.events.Kill(t.Info().GetTaskId(), t.Kill.Policy) // the executor may have missed the earlier KILL
		}
	}
	a.published.PutExecutor(e.Key(), e.View())
	c.persistSubscription()
	return events
}

// persistSubscription checkpoints the subscription if necessary, and then delivers the waiting tasks.
func (c *customExecutor) persistSubscription() {
	if c.session.persisted() {
		c.deliver()
		return
	}
	change := c.e.NewChange()
	change.Subscribed = new(true)
	c.a.journal.Append(c.a.loop.Callback(func() {
		c.session = max(c.session, idle)
		c.deliver()
	}), workload.ChangeRecord(change))
}

// dropMissed terminates the tasks that were sent to the executor but never arrived. An executor's SUBSCRIBE call lists
// all of its tasks that have no acknowledged update. If a task has no updates and is not listed, it was therefore lost.
// Such a task is not sent again, because it might then run twice.
func (c *customExecutor) dropMissed(call *executorv1.Call_Subscribe) {
	has := make(map[string]bool)
	for _, t := range call.GetUnacknowledgedTasks() {
		has[t.GetTaskId().GetValue()] = true
	}
	for _, u := range call.GetUnacknowledgedUpdates() {
		has[u.GetStatus().GetTaskId().GetValue()] = true
	}
	for _, t := range c.e.SortedTasks() {
		if t.Phase == workload.Running && len(t.Updates) == 0 && !has[t.Key.Task] {
			c.a.finishTask(t, verdict.ByAgent(verdict.DroppedState(t.Framework.Info), mesos.TaskStatus_REASON_AGENT_RESTARTED,
				"Task launched during agent restart"))
		}
	}
}

// update handles a status update from the executor. The update is acknowledged after it has been checkpointed, or
// immediately if it is a duplicate or obsolete. It returns ErrTooManyUpdates if the task has too many unacknowledged
// updates.
// Mesos: src/slave/slave.cpp, Slave::statusUpdate.
func (c *customExecutor) update(s *mesos.TaskStatus) error {
	a := c.a
	t := c.e.Tasks[checkpoint.Key{Framework: c.e.Framework.ID, Task: s.GetTaskId().GetValue()}]
	if t == nil {
		a.log.Debug("ignoring status update for a task that has finished or does not belong to the executor",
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
		a.log.Warn("ignoring status update for a task that has terminated or was not delivered to the executor", "framework_id", c.e.Framework.ID,
			"executor_id", c.e.ID, "task_id", t.Key.Task, "state", s.GetState().String())
		c.events.Acknowledge(s)
		return nil
	}
	if !s.GetState().Terminal() && t.UpdateQueueFull() {
		return ErrTooManyUpdates
	}
	if s = c.fillStatus(t, s); s.GetState().Terminal() {
		t.SetPhase(workload.Terminated)
		a.releaseClaim(t.Claim)
	}
	a.reportThen(t, s, func() { c.events.Acknowledge(s) })
	c.updateChecks(t, false)
	if t.Phase == workload.Terminated {
		a.published.PutTask(t.Key, a.work.View(t))
		a.admitWaiting()
		c.deliver()
	}
	return nil
}

// forward sends the framework a message. Delivery is best effort.
func (c *customExecutor) forward(data []byte) {
	if !c.a.link.Registered || c.e.Framework.Shutdown {
		c.a.log.Debug("dropping message from executor", "framework_id", c.e.Framework.ID, "executor_id", c.e.ID)
		return
	}
	c.a.link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_ExecutorMessage{ExecutorMessage: &protocol.ExecutorMessage{
		FrameworkId: c.e.Launch.GetFrameworkId(), ExecutorId: c.e.Info().GetExecutorId(), Data: data,
	}}})
}

// maxStatus is the maximum size of an executor's status update in bytes. An update must fit in one journal record.
const maxStatus = 3 << 20

// fillStatus returns a copy of an executor's status update, completed with the fields that the agent provides. A status
// that is larger than maxStatus is reduced to its essential fields.
func (c *customExecutor) fillStatus(t *workload.Task, s *mesos.TaskStatus) *mesos.TaskStatus {
	if size := proto.Size(s); size > maxStatus {
		s = &mesos.TaskStatus{TaskId: s.TaskId, State: s.State, Uuid: s.Uuid, Timestamp: s.Timestamp, Reason: s.Reason, Healthy: s.Healthy,
			Message: new(fmt.Sprintf("The executor's update was %d bytes, over the agent's limit of %d: its data, message and labels were dropped", size, maxStatus))}
	} else {
		s = statuslimit.Shorten(proto.CloneOf(s))
	}
	statuslimit.RemoveInvalidNumbers(s)
	own := c.a.work.Status(t, s.GetState(), mesos.TaskStatus_SOURCE_EXECUTOR)
	s.Source, s.AgentId, s.ExecutorId = own.Source, own.AgentId, own.ExecutorId
	markPreempted(t, s)
	if t.Info().GetAgentRunsChecks() {
		t.Checks.AddToStatus(t.Info(), s)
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

// closeStream closes the executor's event stream, if it has one.
func (c *customExecutor) closeStream() {
	c.events.Close()
	c.events = nil
}

// Message forwards a framework message to the executor. The message is dropped if the executor is disconnected.
func (c *customExecutor) Message(data []byte) {
	if c.events == nil || c.e.Stop != nil {
		c.a.log.Debug("dropping message to disconnected executor", "framework_id", c.e.Framework.ID, "executor_id", c.e.ID)
		return
	}
	c.events.Message(data)
}
