package driver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
	"uuid"

	"google.golang.org/protobuf/encoding/protowire"

	"muster/isolate/lib/backoff"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/executor"
)

// executorDriver implements org.apache.mesos.MesosExecutorDriver. It reads its identity and its agent's address from
// the environment. It keeps each status update until the agent acknowledges it, across reconnections.
type executorDriver struct {
	lifecycle
	log       *slog.Logger
	getenv    func(string) string
	framework *mesos.FrameworkID
	id        *mesos.ExecutorID
	agent     *mesos.AgentID
	out       *outbox
}

const (
	executorSilence = time.Hour + 15*time.Minute // longer than two heartbeat intervals
	recoveryTimeout = 15 * time.Minute           // Mesos's default
)

func newExecutor(getenv func(string) string) *executorDriver {
	return &executorDriver{
		lifecycle: newLifecycle(), log: logger(slog.LevelInfo), getenv: getenv, out: newOutbox(),
		framework: &mesos.FrameworkID{Value: new(getenv("MESOS_FRAMEWORK_ID"))},
		id:        &mesos.ExecutorID{Value: new(getenv("MESOS_EXECUTOR_ID"))},
		agent:     &mesos.AgentID{Value: new(getenv("MESOS_SLAVE_ID"))},
	}
}

func (d *executorDriver) Call(method string, p Parameters) Status {
	switch method {
	case "start":
		return d.start()
	case "stop":
		return d.stop()
	case "abort":
		return d.abort(nil)
	case "join":
		return d.join()
	}
	if status := d.currentStatus(); status != Running {
		return status
	}
	if method == "sendFrameworkMessage" {
		d.out.add(&executor.Call{
			Type: executor.Call_MESSAGE.Enum(), FrameworkId: d.framework, ExecutorId: d.id, Message: &executor.Call_Message{Data: p.bytes(0)},
		})
		return Running
	}
	status, err := message(p, 0, &mesos.TaskStatus{})
	if err == nil && status.GetState() == mesos.TaskState_TASK_STAGING {
		err = errors.New("an executor must not send a TASK_STAGING status update")
	}
	if err != nil {
		return d.abort(d.failure(err))
	}
	d.fillStatus(status)
	d.out.add(&executor.Call{Type: executor.Call_UPDATE.Enum(), FrameworkId: d.framework, ExecutorId: d.id, Update: &executor.Call_Update{Status: status}})
	return Running
}

// fillStatus sets the fields that the agent requires in every status update.
func (d *executorDriver) fillStatus(status *mesos.TaskStatus) {
	id := uuid.New()
	status.Uuid = id[:]
	status.Timestamp = new(float64(time.Now().UnixMicro()) / 1e6)
	status.Source = mesos.TaskStatus_SOURCE_EXECUTOR.Enum()
	status.ExecutorId, status.AgentId = d.id, d.agent
}

func (d *executorDriver) start() Status {
	if was, turned := d.transition(Running, NotStarted); !turned {
		return was
	}
	endpoint := d.getenv("MESOS_AGENT_ENDPOINT")
	if _, old, ok := strings.Cut(d.getenv("MESOS_SLAVE_PID"), "@"); ok && endpoint == "" {
		endpoint = old
	}
	if endpoint == "" || d.id.GetValue() == "" || d.framework.GetValue() == "" {
		return d.abort(d.failure(errors.New("an executor must be started by its agent, which sets MESOS_AGENT_ENDPOINT, MESOS_FRAMEWORK_ID and MESOS_EXECUTOR_ID")))
	}
	agent, err := client.New(client.Config{Address: endpoint, Token: d.getenv("MESOS_EXECUTOR_AUTHENTICATION_TOKEN"), Silence: executorSilence})
	if err != nil {
		return d.abort(d.failure(err))
	}
	go d.run(agent)
	return Running
}

// stop waits until the agent has received all pending calls, because the process may exit immediately afterwards.
func (d *executorDriver) stop() Status {
	was, turned := d.transition(Stopped, Running, Aborted)
	if !turned {
		return was
	}
	ctx, cancel := context.WithTimeout(d.ctx, flushTimeout)
	defer cancel()
	d.out.waitEmpty(ctx)
	d.Close()
	if was == Aborted {
		return Aborted
	}
	return Stopped
}

func (d *executorDriver) abort(last *callback) Status {
	if was, turned := d.transition(Aborted, Running); !turned {
		return was
	}
	d.callbacks.close(last)
	return Aborted
}

// run keeps the executor subscribed, including across agent restarts.
func (d *executorDriver) run(agent *client.Client) {
	defer agent.Close()
	timeout, ok := mesos.ParseDuration(d.getenv("MESOS_RECOVERY_TIMEOUT"))
	if !ok {
		timeout = recoveryTimeout
	}
	registered, connected := false, time.Now()
	retry := backoff.Backoff{Min: 100 * time.Millisecond, Max: 2 * time.Second}
	for {
		subscribed, err := d.subscribe(agent, registered)
		if d.ctx.Err() != nil {
			return
		}
		if subscribed {
			registered, connected = true, time.Now()
			retry.Reset()
			d.callbacks.enqueue(executorCallback("disconnected"))
		}
		switch {
		case !client.Temporary(err):
			d.abort(d.failure(err))
			return
		case time.Since(connected) > timeout:
			d.log.Warn("timed out waiting for the agent to reconnect", "patience", timeout, "err", err)
			d.shutdown()
			return
		}
		if !backoff.Sleep(d.ctx, retry.Next()) {
			return
		}
	}
}

func (d *executorDriver) shutdown() {
	d.callbacks.enqueue(executorCallback("shutdown")).wait(d.ctx)
	d.abort(nil)
}

// subscribe handles one event stream until it ends, and reports whether the subscription succeeded.
func (d *executorDriver) subscribe(agent *client.Client, again bool) (subscribed bool, err error) {
	ctx, cancel := context.WithCancel(d.ctx)
	defer cancel()
	events, err := agent.SubscribeExecutor(ctx, &executor.Call{
		Type: executor.Call_SUBSCRIBE.Enum(), FrameworkId: d.framework, ExecutorId: d.id, Subscribe: d.out.unacknowledged(),
	})
	if err != nil {
		return false, err
	}
	defer events.Close()
	var sending sync.WaitGroup
	defer func() { cancel(); sending.Wait() }()
	for {
		e, err := events.Next()
		if err != nil {
			return subscribed, err
		}
		if e.GetType() == executor.Event_SUBSCRIBED && !subscribed {
			subscribed = true
			d.agent = e.GetSubscribed().GetAgentInfo().GetId()
			sending.Go(func() { d.send(ctx, agent) })
		}
		if err := d.handle(e, again); err != nil {
			return subscribed, err
		}
	}
}

// send sends the executor's calls in order until the stream ends.
func (d *executorDriver) send(ctx context.Context, agent *client.Client) {
	for {
		call := d.out.next(ctx)
		if call == nil {
			return
		}
		err := agent.Executor(ctx, call)
		retry := backoff.Backoff{Min: 100 * time.Millisecond, Max: 2 * time.Second}
		for client.Temporary(err) && ctx.Err() == nil {
			if !backoff.Sleep(ctx, retry.Next()) {
				return // a status update is resent with the next subscription
			}
			err = agent.Executor(ctx, call)
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			d.log.Error("agent rejected call", "call", call.GetType(), "err", err)
		}
		d.out.markSent(call, err != nil)
	}
}

// executorCallback returns a callback to a method of org.apache.mesos.Executor.
func executorCallback(method string) *callback {
	return &callback{field: "executor", holder: "org.apache.mesos.Executor", method: method, as: "org.apache.mesos.ExecutorDriver"}
}

func (d *executorDriver) failure(err error) *callback {
	return executorCallback("error").string(err.Error())
}

func (d *executorDriver) handle(e *executor.Event, again bool) error {
	var c *callback
	switch e.GetType() {
	case executor.Event_SUBSCRIBED:
		s := e.GetSubscribed()
		c = executorCallback("registered").message(protos+"ExecutorInfo", s.GetExecutorInfo()).message(protos+"FrameworkInfo", s.GetFrameworkInfo())
		if again {
			c = executorCallback("reregistered")
		}
		// Old Mesos jars require the webui_hostname field, which has since been removed.
		agent := protowire.AppendBytes(protowire.AppendTag(nil, 2, protowire.BytesType), nil)
		s.GetAgentInfo().ProtoReflect().SetUnknown(append(s.GetAgentInfo().ProtoReflect().GetUnknown(), agent...))
		c.message(protos+"SlaveInfo", s.GetAgentInfo())
	case executor.Event_LAUNCH:
		d.out.launched(e.GetLaunch().GetTask())
		c = executorCallback("launchTask").message(protos+"TaskInfo", e.GetLaunch().GetTask())
	case executor.Event_KILL:
		c = executorCallback("killTask").message(protos+"TaskID", e.GetKill().GetTaskId())
	case executor.Event_ACKNOWLEDGED:
		d.out.acknowledged(e.GetAcknowledged())
		return nil
	case executor.Event_MESSAGE:
		c = executorCallback("frameworkMessage").bytes(e.GetMessage().GetData())
	case executor.Event_SHUTDOWN:
		d.shutdown()
		return nil
	case executor.Event_ERROR:
		return fmt.Errorf("agent reported an error: %s", e.GetError().GetMessage())
	default:
		return nil
	}
	if !d.callbacks.enqueue(c).wait(d.ctx) && d.ctx.Err() == nil {
		d.abort(nil)
	}
	return nil
}
