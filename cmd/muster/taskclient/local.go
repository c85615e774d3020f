package taskclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/agent"
	"muster/offers/mesos/master"
)

// LocalTasks returns the tasks of the connected node. It needs no leader.
func LocalTasks(ctx context.Context, nodes *client.Client) (*master.Response_GetTasks, error) {
	view, err := resolve.Nodes(ctx, nodes)
	if err != nil {
		return nil, err
	}
	self := resolve.Self(view)
	if !self.Self {
		return nil, fmt.Errorf("%s does not list itself as a node", nodes.Address())
	}
	r, err := nodes.AgentOf(string(self.Peer)).Agent(ctx, &agent.Call{Type: agent.Call_GET_TASKS.Enum()})
	own := r.GetGetTasks()
	return &master.Response_GetTasks{
		Tasks:          slices.Concat(own.GetLaunchedTasks(), own.GetQueuedTasks()),
		CompletedTasks: slices.Concat(own.GetTerminatedTasks(), own.GetCompletedTasks()),
	}, err
}

// Find resolves a TASK argument. It searches the tasks of the connected node if there is no leader.
func (f *Finder) Find(text string) (*mesos.Task, error) {
	ctx := f.Cmd.Context()
	t, err := f.findInCluster(text)
	if addHosts(ctx, f.Nodes, err); cli.HasStatus(err, http.StatusServiceUnavailable) {
		clusterErr := err
		tasks, localErr := LocalTasks(ctx, f.Nodes)
		if localErr != nil {
			return nil, errors.Join(clusterErr, localErr)
		}
		if t, err = PickSelected(tasks, f.On, f.Framework, text); errors.Is(err, errNoTask) {
			return nil, clusterErr
		}
		output.Notef(f.Cmd, "no leader is reachable: searched only this node's tasks")
	}
	if err != nil {
		return nil, err
	}
	return t, RejectNameCollision(ctx, f.Nodes, text, t)
}
