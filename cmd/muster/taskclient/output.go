package taskclient

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/logs"
	"muster/node/api/logsource"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// FindOutput returns the source of a task's output.
func FindOutput(c *cobra.Command, nodes *client.Client, task string) (logs.Source, error) {
	_, s, err := newFinder(c, nodes).Output(task)
	return s, err
}

// Output also searches the agents. The task is nil if they do not know it either, but its output may be kept.
func (f *Finder) Output(text string) (*mesos.Task, logs.Source, error) {
	t, err := f.Find(text)
	if errors.Is(err, errNoTask) {
		unknown := logs.Source{Task: text, Name: text, Done: true, Err: err, Kept: func(k apitypes.TaskFailure) bool {
			return Abbreviates(text, k.Task) && strings.Contains(k.Framework, f.Framework) && f.On.IncludesNode(k.Node)
		}}
		if t, err = f.findOnAgents(text); errors.Is(err, errNoTask) {
			return nil, unknown, nil
		} else if err == nil {
			err = RejectNameCollision(f.Cmd.Context(), f.Nodes, text, t)
		}
	}
	return t, SourceOf(t), err
}

// SourceOf locates a task's output. A task without its own sandbox uses that of its executor.
func SourceOf(t *mesos.Task) logs.Source {
	id, framework := t.GetTaskId().GetValue(), t.GetFrameworkId().GetValue()
	s := logs.Source{
		Task: id, Name: id, Agent: t.GetAgentId().GetValue(), Done: t.GetState().Terminal(),
		Sandbox: logsource.SandboxPath(framework, cmp.Or(t.GetExecutorId().GetValue(), id)),
		Kept:    func(k apitypes.TaskFailure) bool { return k.Task == id && k.Framework == framework },
	}
	if id := reportedContainer(t); id.GetParent() != nil { // the task is part of a pod
		s.Sandbox = strings.TrimSuffix(s.Sandbox, "latest") + id.GetParent().GetValue() + "/containers/" + id.GetValue()
	}
	return s
}

// Refresh returns the latest known state of a task. It asks the agent as well as the leader, because a newly elected
// leader does not know about tasks that terminated before the election.
func (f *Finder) Refresh(t *mesos.Task) *mesos.Task {
	framework, id := t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()
	if candidates, _, err := Select(f.Cmd.Context(), f.Nodes, Candidates(id)); err == nil {
		if now, err := pickTask(candidates, framework, id); err == nil {
			return now
		}
	}
	ended := &master.Response_GetTasks{CompletedTasks: terminatedOn(f.Cmd, f.Nodes, AgentsOf(t))}
	now, _ := pickTask(ended, framework, id) // nil while it runs
	return cmp.Or(now, t)
}

// findOnAgents asks all agents for a task that terminated before the current leader was elected.
func (f *Finder) findOnAgents(id string) (*mesos.Task, error) {
	c, nodes, framework := f.Cmd, f.Nodes, f.Framework
	r, err := nodes.Get(c.Context(), master.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	var agents []string
	for _, a := range r.GetGetAgents().GetAgents() {
		if agent := a.GetAgentInfo().GetId().GetValue(); f.On.Includes(agent) {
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
