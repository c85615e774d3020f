package tasks

import (
	"context"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// addAwaited extends the list of unreachable tasks with the tasks of agents that have not re-registered. The leader
// reports these tasks on a separate endpoint, and may not know all of them.
func addAwaited(ctx context.Context, nodes *client.Client, to *master.Response_GetTasks) {
	view, err := resolve.Nodes(ctx, nodes)
	if err != nil || view.Leader == "" {
		return
	}
	var awaited apitypes.AwaitedAgentsView
	if nodes.GetJSON(ctx, cli.NodePath("/muster/v1/awaited", string(view.Leader), nil), &awaited) != nil {
		return // the leader runs an older version, or has just stepped down
	}
	for _, text := range awaited.Tasks {
		var t mesos.Task
		if mesos.UnmarshalJSON(text, &t) == nil {
			to.UnreachableTasks = append(to.UnreachableTasks, &t)
		}
	}
}
