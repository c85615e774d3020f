package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/agent"
	"muster/offers/mesos/master"
)

const (
	followEvery = 200 * time.Millisecond // polling interval for a followed file
	wholeFile   = 0
)

func logsCommand() *cobra.Command {
	var follow, stderr bool
	var framework string
	c := &cobra.Command{
		Use: "logs TASK", Short: "Print the output of a task", Args: cli.ExactlyOneArg("TASK"),
		Example: `  muster task logs web.5c0878e6
  muster task logs --follow --stderr web.5c0878e6`,
		Long: `Prints a task's standard output, starting with the oldest rotated file that its agent still has. The
output of a finished task is available until its sandbox is deleted. After that, or if its node is
lost, the cluster still has the end of a failed task's output; see "muster task failures".

TASK is a task ID, a unique ID suffix, or a unique task name.`,
		RunE: func(c *cobra.Command, args []string) error {
			nodes, err := cli.Connect(c)
			if err != nil {
				return err
			}
			name := "stdout"
			if stderr {
				name = "stderr"
			}
			err = PrintLog(c, nodes, framework, args[0], name, follow)
			if follow && c.Context().Err() != nil { // Ctrl-C is the normal way to stop following
				return nil
			}
			return cli.DescribeError(err, nodes)
		},
	}
	c.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new output until the task exits")
	cli.AddSinceFlag(c)
	cli.AddGrepFlag(c)
	c.Flags().BoolVar(&stderr, "stderr", false, "print standard error instead of standard output")
	c.Flags().StringVar(&framework, "framework", "", "framework of the task: an ID, ID prefix or suffix, or name (default: any)")
	cli.AddFlags(c)
	return c
}

// PrintLog prints a file from a task's sandbox. If follow is set, it keeps printing until the task terminates.
func PrintLog(c *cobra.Command, nodes *client.Client, framework, id, name string, follow bool) error {
	t, err := findNamedOrLocal(c, nodes, framework, id)
	if errors.Is(err, errNoTask) {
		if t, err = findOnAgents(c, nodes, framework, id); err == nil {
			err = rejectNameCollision(c.Context(), nodes, id, t)
		}
	}
	orKeptOutput := func(cause error) error {
		if cli.PrintKeptOutput(c, nodes, name, func(f apitypes.TaskFailure) bool {
			if t != nil {
				return f.Task == t.GetTaskId().GetValue() && f.Framework == t.GetFrameworkId().GetValue()
			}
			return abbreviates(id, f.Task) && strings.Contains(f.Framework, framework)
		}) {
			return nil
		}
		return cause
	}
	if errors.Is(err, errNoTask) {
		return orKeptOutput(err)
	}
	if err != nil {
		return err
	}
	agent, err := resolve.AgentClient(c, nodes, t.GetAgentId().GetValue())
	if err != nil {
		return orKeptOutput(err)
	}
	noteKubernetesPod(c, t)
	done := make(chan struct{})
	if !follow || t.GetState().Terminal() {
		close(done)
	} else {
		go waitTerminated(c.Context(), nodes, agent, t, done)
	}
	n, err := cli.FollowOutput(c, agent, sandboxFile(t, name), c.OutOrStdout(), followEvery, done)
	if status, ok := errors.AsType[*client.StatusError](err); ok && status.Code == http.StatusNotFound && t.GetState().Terminal() {
		return orKeptOutput(fmt.Errorf("the output of task %s has been deleted: agents remove the sandboxes of finished tasks after gc_delay, or sooner when the disk fills up", t.GetTaskId().GetValue()))
	}
	if err != nil || n > 0 {
		return err
	}
	if now, err := findTask(c.Context(), nodes, t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()); err == nil && now.GetState() != mesos.TaskState_TASK_FINISHED {
		output.Notef(c, "%s", describeEmptyLog(now, name))
	}
	return nil
}

// describeEmptyLog returns a note with the state of a task whose log is empty.
func describeEmptyLog(t *mesos.Task, name string) string {
	text := fmt.Sprintf("%s is empty; the task is %s", name, taskState(t))
	if why := statusMessage(t); why != "" {
		text += ": " + why
	}
	if name == "stdout" {
		text += " (try --stderr)"
	}
	return text
}

// sandboxFile returns the path of a file in a task's sandbox for the agent's files API. A task without its own sandbox
// uses that of its executor.
func sandboxFile(t *mesos.Task, name string) string {
	executor := cmp.Or(t.GetExecutorId().GetValue(), t.GetTaskId().GetValue())
	run := "latest"
	for _, s := range t.GetStatuses() {
		if id := s.GetContainerStatus().GetContainerId(); id.GetParent() != nil { // the task is part of a pod
			run = id.GetParent().GetValue() + "/containers/" + id.GetValue()
		}
	}
	return fmt.Sprintf("/frameworks/%s/executors/%s/runs/%s/%s", t.GetFrameworkId().GetValue(), executor, run, name)
}

// waitTerminated closes done when the task has terminated. It asks the agent as well as the leader, because a newly
// elected leader does not know about tasks that terminated before the election.
func waitTerminated(ctx context.Context, nodes, agent *client.Client, t *mesos.Task, done chan struct{}) {
	defer close(done)
	wait := cli.Wait{Interval: time.Second}
	_ = wait.Await(ctx, func() (bool, error) { // it fails only if ctx is done
		now, err := findTask(ctx, nodes, t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue())
		if !errors.Is(err, errNoTask) && !cli.HasStatus(err, http.StatusServiceUnavailable) {
			return err == nil && now.GetState().Terminal(), nil
		}
		ended, err := terminatedTasks(ctx, agent)
		return err == nil && slices.ContainsFunc(ended, func(o *mesos.Task) bool {
			return o.GetTaskId().GetValue() == t.GetTaskId().GetValue() && o.GetFrameworkId().GetValue() == t.GetFrameworkId().GetValue()
		}), nil
	})
}

// terminatedTasks returns the terminated tasks that an agent still knows.
func terminatedTasks(ctx context.Context, a *client.Client) ([]*mesos.Task, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := a.Agent(ctx, &agent.Call{Type: agent.Call_GET_TASKS.Enum()})
	return slices.Concat(r.GetGetTasks().GetTerminatedTasks(), r.GetGetTasks().GetCompletedTasks()), err
}

// findOnAgents asks all agents for a task that terminated before the current leader was elected.
func findOnAgents(c *cobra.Command, nodes *client.Client, framework, id string) (*mesos.Task, error) {
	r, err := nodes.Get(c.Context(), master.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	var agents []string
	for _, a := range r.GetGetAgents().GetAgents() {
		agents = append(agents, a.GetAgentInfo().GetId().GetValue())
	}
	t, err := pickTask(&master.Response_GetTasks{CompletedTasks: terminatedOn(c, nodes, agents)}, framework, id)
	if !errors.Is(err, errNoTask) {
		return t, err
	}
	// Agents list only their latest tasks, but find any sandbox by its full ID.
	onDisk := queryAgents(c, nodes, agents, func(agentID string, agent *client.Client) ([]*mesos.Task, error) {
		t := &mesos.Task{
			TaskId: &mesos.TaskID{Value: &id}, AgentId: &mesos.AgentID{Value: &agentID},
			FrameworkId: &mesos.FrameworkID{Value: new(cmp.Or(framework, "*"))}, State: mesos.TaskState_TASK_GONE.Enum(),
		}
		if _, _, err := agent.ReadFile(c.Context(), sandboxFile(t, "stdout"), 0, 0); err != nil {
			return nil, err
		}
		return []*mesos.Task{t}, nil
	})
	if len(onDisk) != 1 {
		return nil, err
	}
	return onDisk[0], nil
}
