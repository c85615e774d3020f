package taskclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
	"uuid"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/resolve"
	"muster/isolate/session"
	"muster/node/api/taskfilter"
	"muster/node/client"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
)

// Container is the container of a running task.
type Container struct {
	agent *client.Client
	id    *mesos.ContainerID
}

// FindContainer returns the container of a running task.
func FindContainer(c *cobra.Command, nodes *client.Client, task string) (Container, error) {
	return newFinder(c, nodes).Container(task)
}

// ContainerOf returns the container that a task's status update reports.
func ContainerOf(c *cobra.Command, nodes *client.Client, status *mesos.TaskStatus) (Container, error) {
	id := status.GetContainerStatus().GetContainerId()
	if id == nil {
		return Container{}, fmt.Errorf("task %s has not reported a container ID", status.GetTaskId().GetValue())
	}
	agent, err := resolve.AgentClient(c, nodes, status.GetAgentId().GetValue())
	return Container{agent, id}, err
}

// ContainerFinder returns a FindContainer for the task IDs of one framework. It lists the tasks only once.
func ContainerFinder(
	c *cobra.Command, nodes *client.Client, framework string,
) (func(task string) (Container, error), error) {
	all, _, err := Select(c.Context(), nodes, taskfilter.Filter{Frameworks: []string{framework}, OmitCompleted: true})
	if err != nil {
		return nil, err
	}
	running, agents := map[string]*mesos.Task{}, resolve.NewAgentClients(c, nodes)
	for _, t := range all.GetTasks() {
		if t.GetFrameworkId().GetValue() == framework && t.GetState() == mesos.TaskState_TASK_RUNNING {
			running[t.GetTaskId().GetValue()] = t
		}
	}
	return func(task string) (Container, error) {
		id := reportedContainer(running[task])
		if id == nil {
			return Container{}, errors.New("the instance is not running")
		}
		agent, err := agents.Get(running[task].GetAgentId().GetValue())
		return Container{agent, id}, err
	}, nil
}

// Session is a command to run in a Container.
type Session struct {
	BuiltIn  string // a command of package session; if empty, Args[0] is the executable
	Args     []string
	User     string
	Env      []string // NAME=value
	Terminal bool

	Stdin          io.Reader // may be nil
	Stdout, Stderr io.Writer

	GracePeriod time.Duration // between SIGTERM and SIGKILL when the context is canceled [none]
}

func (s Session) command() *mesos.CommandInfo {
	command := &mesos.CommandInfo{Shell: new(false), Value: &s.Args[0], Arguments: s.Args}
	if s.BuiltIn != "" {
		command.Value = &s.BuiltIn
	}
	if s.User != "" {
		command.User = &s.User
	}
	if kind := os.Getenv("TERM"); kind != "" && s.Terminal {
		s.Env = append([]string{"TERM=" + kind}, s.Env...)
	}
	for _, v := range s.Env {
		name, value, _ := strings.Cut(v, "=")
		variable := &mesos.Environment_Variable{Name: &name, Value: &value}
		command.Environment = &mesos.Environment{Variables: append(command.Environment.GetVariables(), variable)}
	}
	return command
}

func (c Container) newSessionID() *mesos.ContainerID {
	return &mesos.ContainerID{Value: new(uuid.New().String()), Parent: c.id}
}

// InterruptGrace is how long an interrupted one-off command gets to exit.
const InterruptGrace = 10 * time.Second

// RunOneOff runs the session for which the container was created, and returns the result of ExitStatus. A lease keeps
// a container with session.InitMode running until the exit status has been read.
func (c Container) RunOneOff(ctx context.Context, s Session) error {
	helper := Session{BuiltIn: session.Helper, Args: []string{session.Lease}}
	lease, err := c.agent.Exec(context.WithoutCancel(ctx), c.newSessionID(), helper.command(), nil)
	if err != nil {
		return err
	}
	defer lease.Close()

	s.GracePeriod = InterruptGrace
	return ExitStatus(c.Run(ctx, s))
}

// Run runs a session, and returns its exit status as an error. See ExitStatus.
func (c Container) Run(interrupt context.Context, s Session) (err error) {
	ctx, abort := context.WithCancelCause(context.WithoutCancel(interrupt))
	cancel := func() { abort(nil) }
	defer cancel()
	id, name := c.newSessionID(), s.Args[0]
	if s.BuiltIn != "" {
		name = "the command"
	}
	defer context.AfterFunc(interrupt, func() {
		if time.AfterFunc(s.GracePeriod, cancel); s.GracePeriod > 0 && c.terminate(ctx, id) != nil {
			cancel()
		}
	})()
	var info *mesos.ContainerInfo
	if s.Terminal {
		var restore func()
		if info, restore, err = makeRawTerminal(); err != nil {
			return err
		}
		defer restore()
	} else if s.Stdin == nil {
		s.Stdin = http.NoBody // a command that reads its input gets EOF instead of blocking
	}
	out, err := c.agent.Exec(ctx, id, s.command(), info)
	if err != nil {
		return explainStartError(err, c.agent)
	}
	defer out.Close()
	input := inputForwarder{agent: c.agent, id: id, terminal: s.Terminal, from: s.Stdin}
	input.onClose = func(err error) {
		if cli.IsNodeLost(err) { // even if the node returns, the command would wait forever for the rest of its input
			abort(err)
		}
	}
	if err := input.start(ctx); err != nil {
		return err
	}
	err = out.Copy(s.Stdout, s.Stderr)
	switch {
	case interrupt.Err() != nil:
		return Interrupted(fmt.Errorf("interrupted: %s was killed", name))
	case err != nil:
		return fmt.Errorf("failed to read the output of %s: %w", name, explainStreamError(interrupt, c.agent, err))
	}
	return waitSession(ctx, c.agent, id, name)
}

func (c Container) terminate(ctx context.Context, id *mesos.ContainerID) error {
	const sigterm int32 = 15
	_, err := c.agent.Agent(ctx, &agentv1.Call{
		Type:                agentv1.Call_KILL_NESTED_CONTAINER.Enum(),
		KillNestedContainer: &agentv1.Call_KillNestedContainer{ContainerId: id, Signal: new(sigterm)},
	})
	return err
}

var errExited = errors.New("exited with status")

// ExitStatus converts the error of a command that has exited by itself to a cli.ExitStatus. It keeps other errors.
func ExitStatus(err error) error {
	if e, ok := errors.AsType[cli.ExitError](err); ok && errors.Is(e, errExited) {
		return cli.ExitStatus(e.Code)
	}
	return err
}
