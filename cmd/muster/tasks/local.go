package tasks

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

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

// localTasks returns the tasks of the connected node. It needs no leader.
func localTasks(ctx context.Context, nodes *client.Client) (*master.Response_GetTasks, error) {
	view, err := resolve.Nodes(ctx, nodes)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(view.Nodes, func(n apitypes.NodeView) bool { return n.Self })
	if i < 0 {
		return nil, fmt.Errorf("%s does not list itself as a node", nodes.Address())
	}
	r, err := nodes.AgentOf(string(view.Nodes[i].Peer)).Agent(ctx, &agent.Call{Type: agent.Call_GET_TASKS.Enum()})
	own := r.GetGetTasks()
	return &master.Response_GetTasks{
		Tasks:          slices.Concat(own.GetLaunchedTasks(), own.GetQueuedTasks()),
		CompletedTasks: slices.Concat(own.GetTerminatedTasks(), own.GetCompletedTasks()),
	}, err
}

func listLocalTasks(c *cobra.Command, nodes *client.Client, all bool) error {
	tasks, err := localTasks(c.Context(), nodes)
	if err != nil {
		return err
	}
	return output.ShowMessage(c, tasks, func(out *output.Printer) {
		list := tasks.GetTasks()
		if all {
			list = append(list, tasks.GetCompletedTasks()...)
		}
		var rows [][]string
		for _, t := range list {
			rows = append(rows, []string{
				t.GetTaskId().GetValue(), taskState(t), output.FormatResources(t.GetResources()), lastTime(t), statusMessage(t),
			})
		}
		out.SetOptionalColumns("RESOURCES")
		out.Table([]string{"TASK", "STATE", "RESOURCES", "SINCE", "REASON"}, rows)
	})
}

// find resolves a TASK argument. It searches the tasks of the connected node if there is no leader.
func (f *finder) find(text string) (*mesos.Task, error) {
	ctx := f.cmd.Context()
	t, err := f.findInCluster(text)
	if addHosts(ctx, f.nodes, err); cli.HasStatus(err, http.StatusServiceUnavailable) {
		clusterErr := err
		tasks, localErr := localTasks(ctx, f.nodes)
		if localErr != nil {
			return nil, errors.Join(clusterErr, localErr)
		}
		if t, err = pickSelected(tasks, f.on, f.framework, text); errors.Is(err, errNoTask) {
			return nil, clusterErr
		}
		output.Notef(f.cmd, "no leader is reachable: searched only this node's tasks")
	}
	if err != nil {
		return nil, err
	}
	return t, rejectNameCollision(ctx, f.nodes, text, t)
}
