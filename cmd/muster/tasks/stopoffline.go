package tasks

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/taskclient"
	"muster/node/client"
	"muster/offers/mesos/master"
)

// The states of a task that its node restarts in place.
const (
	restarting = "restarting"
	restarted  = "restarted"
)

// restartLocalTasks is `muster task stop` without a leader. noLeader is the error of the request that needed one.
func restartLocalTasks(f *taskclient.Finder, names []string, noLeader error) ([]*stopped, error) {
	const advice = "without a leader, `sudo muster task stop TASK` on a node restarts one of that node's own instances"
	list, err := findLocalTasks(f, names)
	if err != nil {
		return nil, fmt.Errorf("%w\n%s, but on this node: %w", noLeader, advice, err)
	}
	if err := approveTasks(f.Cmd, "restart", list); err != nil {
		return nil, err
	}

	for _, s := range list {
		output.Notef(f.Cmd, "no leader is reachable: asking this node to restart %s in place", s.Task)
		err := s.restart(f.Cmd, f.Nodes)
		if cli.HasStatus(err, http.StatusUnauthorized, http.StatusForbidden) {
			return nil, fmt.Errorf("%w\n%s, but this request was rejected: %w", noLeader, advice, err)
		}
		if err != nil {
			return nil, fmt.Errorf("task %s: %w", s.Task, err)
		}
	}
	return list, nil
}

// findLocalTasks resolves the task arguments among the connected node's tasks, and removes duplicates.
func findLocalTasks(f *taskclient.Finder, names []string) (list []*stopped, _ error) {
	ctx := f.Cmd.Context()
	local, err := taskclient.LocalTasks(ctx, f.Nodes)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		t, err := taskclient.PickSelected(&master.Response_GetTasks{Tasks: local.GetTasks()}, f.On, f.Framework, name)
		if taskclient.IsNoTask(err) {
			return nil, fmt.Errorf("no task %q is running: see `muster task list --local`", name)
		}
		if err == nil {
			err = taskclient.RejectNameCollision(ctx, f.Nodes, name, t)
		}
		if err != nil {
			return nil, err
		}
		s := &stopped{
			Task: t.GetTaskId().GetValue(), Name: t.GetName(), Framework: t.GetFrameworkId().GetValue(),
			Agent: t.GetAgentId().GetValue(), State: restarting, container: containerID(t),
		}
		if !slices.ContainsFunc(list, func(o *stopped) bool { return o.Task == s.Task && o.Framework == s.Framework }) {
			list = append(list, s)
		}
	}
	return list, nil
}

// restart asks the connected node to restart the task, and records the outcome unless the command does not wait.
func (s *stopped) restart(c *cobra.Command, nodes *client.Client) error {
	request := map[string]any{"framework_id": s.Framework, "task_id": s.Task, "wait": cli.Waits(c)}
	var response struct{ Restarted bool }
	err := nodes.SendJSON(c.Context(), http.MethodPost, "/muster/v1/restart-task", request, &response)
	if err != nil || !cli.Waits(c) {
		return err
	}
	if !response.Restarted { // a leader has returned, so the task has terminated as usual
		return s.wait(c, nodes)
	}
	s.State, s.Message = restarted, "it runs again with the same ID; the leader learns of this when the node reconnects"
	return nil
}
