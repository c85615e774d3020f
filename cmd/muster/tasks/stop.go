package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/api/taskfilter"
	"muster/node/client"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/agent"
	"muster/offers/mesos/master"
)

// stopped is the output of `muster task stop` for one task.
type stopped struct {
	Task          string `json:"task_id"`
	Name          string `json:"name,omitempty"`
	Framework     string `json:"framework_id"`
	FrameworkName string `json:"framework,omitempty"`
	Agent         string `json:"agent_id"`
	Hostname      string `json:"hostname,omitempty"`
	Node          string `json:"node,omitempty"`
	Address       string `json:"address,omitempty"` // an IP address of the agent's machine
	State         string `json:"state"`             // final state, or "stopping", "restarting" or "restarted"
	Message       string `json:"message,omitempty"`

	machine   string
	ofService bool

	// Frameworks may reuse task IDs. These fields distinguish the stopped task from other tasks with the same ID.
	container string  // "" if the task had not started
	earlier   float64 // last status timestamp of the previous task with the same ID
}

// stopping is the state that is shown with --wait=false.
const stopping = "stopping"

func stopCommand() *cobra.Command {
	var f taskclient.Finder
	c := cli.Command("stop TASK…", "Stop tasks of any framework", cli.AtLeastOneArg("TASK"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		on, err := resolve.Select(c, nodes)
		if err != nil {
			return err
		}
		list, err := tasksToStop(c.Context(), nodes, on, f.Framework, args)
		switch {
		case cli.HasStatus(err, http.StatusServiceUnavailable):
			f.Cmd, f.Nodes, f.On = c, nodes, on
			list, err = restartLocalTasks(&f, args, err)
		case err == nil:
			err = stopTasks(c, nodes, list)
		}
		if err != nil {
			return err
		}
		return output.Show(c, list, func(out *output.Printer) {
			for _, s := range list {
				out.Line("%s %s%s", s.Task, s.State, map[bool]string{true: ": " + s.Message}[s.Message != ""])
			}
		})
	})
	c.Example = `  muster task stop web.5c0878e6
  muster task stop retail/till --node shop1
  muster task stop --framework spark --wait=false 17 18`
	c.Long = `Stops tasks of any framework, on any node, and prints their final states. TASK is a task ID, a
unique ID suffix, a unique task name, or a service with one instance. If any TASK is not found, no
task is stopped.

The task's framework is notified and may start a replacement. To stop a service permanently, use
"muster service rm". To stop all tasks of a framework, use "muster framework rm".

Stopping one task of a pod stops the whole pod. A task on an unreachable agent is stopped when the
agent reconnects.

Without a leader, root on a node can use this command for that node's service instances. The node
then restarts them in place, because nothing could replace them. Of a pod, only TASK is restarted.`
	f.AddFrameworkFlag(c)
	resolve.AddSelectors(c)
	cli.AddWaitFlag(c, true)
	return cli.MarkDestructive(c)
}

// stopTasks asks the leader to kill the tasks, and records their final states unless the command does not wait.
func stopTasks(c *cobra.Command, nodes *client.Client, list []*stopped) error {
	if err := approveTasks(c, "stop", list); err != nil {
		return err
	}

	for _, s := range list {
		if err := s.requestKill(c.Context(), nodes); err != nil {
			return fmt.Errorf("task %s: %w", s.Task, err)
		}
		output.Notef(c, "stopping %s", s)
	}
	if !cli.Waits(c) {
		return nil
	}
	for _, s := range list {
		if err := s.wait(c, nodes); err != nil {
			return err
		}
	}
	return nil
}

func approveTasks(c *cobra.Command, verb string, list []*stopped) error {
	var effects []string
	for _, s := range list {
		effects = append(effects, fmt.Sprintf("%s the task %s", verb, s))
	}
	return cli.ApproveEffects(c, effects...)
}

// tasksToStop resolves the task arguments and removes duplicates.
func tasksToStop(
	ctx context.Context, nodes *client.Client, on *resolve.Selection, framework string, names []string,
) ([]*stopped, error) {
	frameworks, err := nodes.Get(ctx, master.Call_GET_FRAMEWORKS)
	if err != nil {
		return nil, err
	}
	if framework != "" {
		f, err := taskclient.FindFramework(frameworks.GetGetFrameworks(), framework, false)
		if err != nil {
			return nil, err
		}
		framework = f.GetFrameworkInfo().GetId().GetValue()
	}
	live, err := taskclient.LiveTasks(ctx, nodes, names...)
	if err != nil {
		return nil, err
	}
	agents, err := resolve.Agents(ctx, nodes)
	if err != nil {
		return nil, err
	}
	var out []*stopped
	for _, name := range names {
		name, err := taskclient.ExpandName(ctx, nodes, &master.Response_GetTasks{Tasks: live}, name)
		if err != nil {
			return nil, err
		}
		t, err := taskclient.PickSelected(&master.Response_GetTasks{Tasks: live}, on, framework, name)
		if err == nil {
			err = taskclient.RejectNameCollision(ctx, nodes, name, t)
		}
		if err != nil {
			return nil, err
		}
		s := &stopped{Task: t.GetTaskId().GetValue(), Name: t.GetName(), Framework: t.GetFrameworkId().GetValue(), Agent: t.GetAgentId().GetValue(), State: stopping}
		if s.container = containerID(t); s.container == "" {
			all, _, err := taskclient.Select(ctx, nodes, s.filter())
			if err != nil {
				return nil, err
			}
			s.earlier = taskclient.LastStatus(s.findTerminated(all.GetCompletedTasks())).GetTimestamp()
		}
		if slices.ContainsFunc(out, func(o *stopped) bool { return o.Task == s.Task && o.Framework == s.Framework }) {
			continue
		}
		for _, f := range frameworks.GetGetFrameworks().GetFrameworks() {
			if f.GetFrameworkInfo().GetId().GetValue() == s.Framework {
				s.FrameworkName = f.GetFrameworkInfo().GetName()
				s.ofService = s.FrameworkName == "marathon" && f.GetFrameworkInfo().GetPrincipal() == acl.BuiltInPrincipal
			}
		}
		for _, a := range agents {
			if a.ID == s.Agent {
				s.Hostname, s.Node, s.Address, s.machine = a.Hostname, a.Node, a.Address, a.Machine()
			}
		}
		out = append(out, s)
	}
	return out, nil
}

// String describes the task, its framework and its machine.
func (s *stopped) String() string {
	text := s.Task
	if s.Name != "" && s.Name != s.Task {
		text += " (" + s.Name + ")"
	}
	text += " of framework " + s.Framework
	if s.FrameworkName != "" {
		text += " (" + s.FrameworkName + ")"
	}
	return text + ": " + cmp.Or(s.machine, "agent "+s.Agent)
}

// requestKill asks the leader to kill the task. It retries while the leader does not know the task, because a new
// leader learns of a task only when the task's agent re-registers.
func (s *stopped) requestKill(ctx context.Context, nodes *client.Client) error {
	type id struct {
		Value string `json:"value"`
	}
	return cli.Retry(ctx, resolve.ReconnectTimeout, func() (bool, error) {
		err := nodes.SendJSON(ctx, http.MethodPost, "/muster/v1/kill", map[string]id{"framework_id": {s.Framework}, "task_id": {s.Task}}, nil)
		if s.ofService && cli.HasStatus(err, http.StatusForbidden) { // a deployer may ask the service's scheduler
			kill := map[string][]string{"ids": {s.Task}}
			return false, cli.FormatAPIError(nodes.SendJSON(ctx, http.MethodPost, "/v2/tasks/delete", kill, nil))
		}
		if !cli.HasStatus(err, http.StatusNotFound) {
			return false, err
		}
		if live, err := taskclient.LiveTasks(ctx, nodes, s.Task); err == nil && !s.isActive(live) {
			return false, nil // the task has already terminated
		}
		return true, err
	})
}

// containerID returns the ID of a task's container, or "" if no status has reported one.
func containerID(t *mesos.Task) string {
	for _, status := range t.GetStatuses() {
		if id := status.GetContainerStatus().GetContainerId().GetValue(); id != "" {
			return id
		}
	}
	return ""
}

// filter selects the tasks that may be the stopped task.
func (s *stopped) filter() taskfilter.Filter {
	return taskfilter.Filter{Frameworks: []string{s.Framework}, IDSuffixes: []string{s.Task}}
}

// mayBe reports whether t could be the task that was stopped. It must have the same ID, and must not be known to be a
// different task that reuses the ID.
func (s *stopped) mayBe(t *mesos.Task) bool {
	container := containerID(t)
	return t.GetTaskId().GetValue() == s.Task && t.GetFrameworkId().GetValue() == s.Framework &&
		t.GetAgentId().GetValue() == s.Agent && (s.container == "" || container == "" || container == s.container)
}

// wait blocks until the task has terminated, and records its final state.
func (s *stopped) wait(c *cobra.Command, nodes *client.Client) error {
	reported := false
	err := cli.AwaitForever(c.Context(), func() (bool, error) {
		t, away := s.findFinalState(c, nodes)
		if t != nil {
			s.State, s.Message = taskState(t), statusMessage(t)
		} else if errors.Is(away, client.ErrDisconnected) { // the connected node is at fault, not the agent
			return false, away
		} else if away != nil && !reported && c.Context().Err() == nil {
			output.Notef(c, "%s will be stopped when its agent reconnects: %v", s.Task, away)
			reported = true
		}
		return t != nil, nil
	})
	if err != nil && c.Context().Err() != nil {
		return fmt.Errorf("interrupted: task %s has not stopped yet, but the request stays in effect", s.Task)
	}
	return err
}

// findFinalState returns the task if it has terminated. It queries the agent first, which works without a leader, and
// then the leader. The returned error explains why the agent did not respond.
func (s *stopped) findFinalState(c *cobra.Command, nodes *client.Client) (*mesos.Task, error) {
	var known []*mesos.Task
	a, away := resolve.AgentClient(c, nodes, s.Agent)
	if away == nil {
		var r *agent.Response
		r, away = a.Agent(c.Context(), &agent.Call{Type: agent.Call_GET_TASKS.Enum()})
		has := r.GetGetTasks()
		known = slices.Concat(has.GetLaunchedTasks(), has.GetQueuedTasks(), has.GetTerminatedTasks(), has.GetCompletedTasks())
		if t := s.outcome(known); s.container != "" && (t != nil || s.isActive(known)) {
			return t, nil
		}
	}
	// Ask the leader too, because a task that had not started may never have reached its agent.
	all, _, err := taskclient.Select(c.Context(), nodes, s.filter())
	known = slices.Concat(known, all.GetTasks(), all.GetUnreachableTasks(), all.GetCompletedTasks())
	t := s.outcome(known)
	if t == nil && err == nil && away == nil && !s.isActive(known) {
		status := &mesos.TaskStatus{Message: new("it has stopped, but its final status is no longer known")}
		t = &mesos.Task{State: mesos.TaskState_TASK_UNKNOWN.Enum(), Statuses: []*mesos.TaskStatus{status}}
	}
	return t, away
}

// outcome looks for the stopped task in list, and returns it if it has terminated. Otherwise it returns nil.
func (s *stopped) outcome(list []*mesos.Task) *mesos.Task {
	t := s.findTerminated(list)
	sameContainer := s.container != "" && containerID(t) == s.container
	if sameContainer || !s.isActive(list) || s.container == "" && taskclient.LastStatus(t).GetTimestamp() > s.earlier {
		return t
	}
	return nil
}

func (s *stopped) isActive(list []*mesos.Task) bool {
	return slices.ContainsFunc(list, func(t *mesos.Task) bool { return s.mayBe(t) && !t.GetState().Terminal() })
}

// findTerminated looks for the stopped task among the terminated tasks in list. It prefers a task with the same
// container ID, and otherwise returns the latest task that could be the stopped task.
func (s *stopped) findTerminated(list []*mesos.Task) (latest *mesos.Task) {
	for _, t := range list {
		if !s.mayBe(t) || !t.GetState().Terminal() {
			continue
		}
		if s.container != "" && containerID(t) == s.container {
			return t
		}
		if latest == nil || taskclient.LastStatus(t).GetTimestamp() >= taskclient.LastStatus(latest).GetTimestamp() {
			latest = t
		}
	}
	return latest
}
