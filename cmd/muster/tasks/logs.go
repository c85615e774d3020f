package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/logs"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/agent"
	"muster/offers/mesos/master"
)

func logsCommand() *cobra.Command {
	var f finder
	var o logs.Options
	c := &cobra.Command{
		Use: "logs TASK", Short: "Print the output of a task", Args: cli.ExactlyOneArg("TASK"),
		Example: `  muster task logs web.5c0878e6
  muster task logs --follow --stderr web.5c0878e6`,
		Long: `Prints a task's standard output, starting with the oldest rotated file that its agent still has. The
output of a finished task is available until its sandbox is deleted. After that, or if its node is
lost, the cluster still has the end of a failed task's output; see "muster task list --failed".

TASK is a task ID, a unique ID suffix, or a unique task name.`,
	}
	o.AddFlags(c)
	f.addFrameworkFlag(c)
	return f.command(c, func(args []string) error { return cli.DescribeError(f.printLog(o, args[0]), f.nodes) })
}

// printLog prints a task's output. With Follow, it keeps printing until the task terminates.
func (f *finder) printLog(o logs.Options, text string) error {
	t, s, err := f.findOutput(text)
	if err != nil {
		return err
	}
	noteKubernetesPod(f.cmd, t)
	p, first := logs.NewPrinter(f.cmd, f.nodes, o), true
	err = p.Run(func() ([]logs.Source, bool, error) {
		if !first {
			t = f.refresh(t)
			s.Done = t.GetState().Terminal()
		}
		if o.Follow && !s.Done && (first || t.GetState() == mesos.TaskState_TASK_UNREACHABLE) {
			_, s.Err = resolve.AgentClient(f.cmd, f.nodes, s.Agent)
			s.Done = s.Err != nil // a task on a lost node may never terminate
		}
		first = false
		return []logs.Source{s}, !s.Done, nil
	})
	if err != nil || f.cmd.Context().Err() != nil {
		return err
	}
	if err := p.Failures()[s.Task]; err != nil || p.HasOutput() || t.GetState() == mesos.TaskState_TASK_FINISHED {
		return err
	}
	output.Notef(f.cmd, "%s", describeEmptyLog(t, o.Stream()))
	return nil
}

// FindOutput returns the source of a task's output.
func FindOutput(c *cobra.Command, nodes *client.Client, task string) (logs.Source, error) {
	_, s, err := newFinder(c, nodes).findOutput(task)
	return s, err
}

// findOutput also searches the agents. The task is nil if they do not know it either, but its output may be kept.
func (f *finder) findOutput(text string) (*mesos.Task, logs.Source, error) {
	t, err := f.find(text)
	if errors.Is(err, errNoTask) {
		unknown := logs.Source{Task: text, Name: text, Done: true, Err: err, Kept: func(k apitypes.TaskFailure) bool {
			return abbreviates(text, k.Task) && strings.Contains(k.Framework, f.framework) && f.on.IncludesNode(k.Node)
		}}
		if t, err = f.findOnAgents(text); errors.Is(err, errNoTask) {
			return nil, unknown, nil
		} else if err == nil {
			err = rejectNameCollision(f.cmd.Context(), f.nodes, text, t)
		}
	}
	return t, SourceOf(t), err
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

// SourceOf locates a task's output. A task without its own sandbox uses that of its executor.
func SourceOf(t *mesos.Task) logs.Source {
	id, framework := t.GetTaskId().GetValue(), t.GetFrameworkId().GetValue()
	s := logs.Source{
		Task: id, Name: id, Agent: t.GetAgentId().GetValue(), Done: t.GetState().Terminal(),
		Sandbox: logs.SandboxPath(framework, cmp.Or(t.GetExecutorId().GetValue(), id)),
		Kept:    func(k apitypes.TaskFailure) bool { return k.Task == id && k.Framework == framework },
	}
	if id := reportedContainer(t); id.GetParent() != nil { // the task is part of a pod
		s.Sandbox = strings.TrimSuffix(s.Sandbox, "latest") + id.GetParent().GetValue() + "/containers/" + id.GetValue()
	}
	return s
}

// refresh returns the latest known state of a task. It asks the agent as well as the leader, because a newly elected
// leader does not know about tasks that terminated before the election.
func (f *finder) refresh(t *mesos.Task) *mesos.Task {
	framework, id := t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()
	if r, err := f.nodes.Get(f.cmd.Context(), master.Call_GET_TASKS); err == nil {
		if now, err := pickTask(r.GetGetTasks(), framework, id); err == nil {
			return now
		}
	}
	ended := &master.Response_GetTasks{CompletedTasks: terminatedOn(f.cmd, f.nodes, agentsOf(t))}
	now, _ := pickTask(ended, framework, id) // nil while it runs
	return cmp.Or(now, t)
}

// terminatedTasks returns the terminated tasks that an agent still knows.
func terminatedTasks(ctx context.Context, a *client.Client) ([]*mesos.Task, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := a.Agent(ctx, &agent.Call{Type: agent.Call_GET_TASKS.Enum()})
	return slices.Concat(r.GetGetTasks().GetTerminatedTasks(), r.GetGetTasks().GetCompletedTasks()), err
}

// findOnAgents asks all agents for a task that terminated before the current leader was elected.
func (f *finder) findOnAgents(id string) (*mesos.Task, error) {
	c, nodes, framework := f.cmd, f.nodes, f.framework
	r, err := nodes.Get(c.Context(), master.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	var agents []string
	for _, a := range r.GetGetAgents().GetAgents() {
		if agent := a.GetAgentInfo().GetId().GetValue(); f.on.Includes(agent) {
			agents = append(agents, agent)
		}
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
		if _, _, err := agent.ReadFile(c.Context(), SourceOf(t).Sandbox+"/stdout", 0, 0); err != nil {
			return nil, err
		}
		return []*mesos.Task{t}, nil
	})
	if len(onDisk) != 1 {
		return nil, err
	}
	return onDisk[0], nil
}
