package taskclient

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
	"muster/offers/mesos/master"
)

// History returns the running and terminated tasks that the leader knows. A new leader does not know the earlier ones,
// so History adds those of the agents in wanted, which maps task IDs to agent IDs. It searches all agents for a task
// whose agent ID is empty, and assumes the given framework for any other that is no longer known.
func History(c *cobra.Command, nodes *client.Client, framework string, wanted map[string]string) ([]*mesos.Task, error) {
	r, err := nodes.Get(c.Context(), master.Call_GET_TASKS)
	if err != nil {
		return nil, err
	}
	known := r.GetGetTasks()
	fromAgents := terminatedOn(c, nodes, slices.Compact(slices.Sorted(maps.Values(wanted))))
	byID := map[[2]string]*mesos.Task{}
	for id, agent := range wanted {
		if agent != "" {
			byID[[2]string{framework, id}] = &mesos.Task{
				TaskId: &mesos.TaskID{Value: &id}, AgentId: &mesos.AgentID{Value: &agent},
				FrameworkId: &mesos.FrameworkID{Value: &framework}, Statuses: []*mesos.TaskStatus{{}},
			}
		} else if _, err := pickTask(known, "", id); errors.Is(err, errNoTask) {
			if t, err := newFinder(c, nodes).findOnAgents(id); err == nil { // the caller reports a missing task
				fromAgents = append(fromAgents, t)
			}
		}
	}
	// The leader's tasks come last, so that an agent cannot replace those of another node.
	for _, t := range slices.Concat(fromAgents, known.GetCompletedTasks(), known.GetUnreachableTasks(), known.GetTasks()) {
		byID[[2]string{t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()}] = t
	}
	return slices.Collect(maps.Values(byID)), nil
}

// terminatedOn returns the terminated tasks of agents.
func terminatedOn(c *cobra.Command, nodes *client.Client, agents []string) []*mesos.Task {
	return queryAgents(c, nodes, agents, func(_ string, agent *client.Client) ([]*mesos.Task, error) {
		ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
		defer cancel()
		r, err := agent.Agent(ctx, &agentv1.Call{Type: agentv1.Call_GET_TASKS.Enum()})
		return slices.Concat(r.GetGetTasks().GetTerminatedTasks(), r.GetGetTasks().GetCompletedTasks()), err
	})
}

// queryAgents collects tasks from agents. It skips unreachable agents, which could not serve a log either.
func queryAgents(
	c *cobra.Command, nodes *client.Client, agents []string, query func(string, *client.Client) ([]*mesos.Task, error),
) (all []*mesos.Task) {
	var mu sync.Mutex
	var queries errgroup.Group
	queries.SetLimit(32)
	for _, id := range slices.DeleteFunc(agents, func(id string) bool { return id == "" }) {
		queries.Go(func() error {
			agent, err := resolve.AgentClient(c, nodes, id)
			if err != nil {
				return err
			}
			list, err := query(id, agent)
			mu.Lock()
			defer mu.Unlock()
			all = append(all, list...)
			return err
		})
	}
	_ = queries.Wait()
	return all
}
