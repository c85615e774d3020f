package taskclient

import (
	"context"
	"slices"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// AddAwaited extends the list of unreachable tasks with the tasks of agents that have not re-registered. The leader
// reports these tasks on a separate endpoint, and may not know all of them.
func AddAwaited(ctx context.Context, nodes *client.Client, to *master.Response_GetTasks) {
	view, err := resolve.Nodes(ctx, nodes)
	if err != nil || view.Leader == "" {
		return
	}
	var awaited apitypes.AwaitedAgentsView
	if nodes.GetJSON(ctx, cli.NodePath("/muster/v1/awaited", string(view.Leader), nil), &awaited) != nil {
		return // the leader has just stepped down
	}
	for _, text := range awaited.Tasks {
		var t mesos.Task
		if mesos.UnmarshalJSON(text, &t) == nil {
			to.UnreachableTasks = append(to.UnreachableTasks, &t)
		}
	}
}

// LiveTasks returns non-terminal tasks, including those on unreachable agents. With TASK arguments, it may omit the
// tasks that they cannot mean.
func LiveTasks(ctx context.Context, nodes *client.Client, texts ...string) ([]*mesos.Task, error) {
	filter := Candidates(texts...)
	filter.OmitCompleted = true
	all, _, err := Select(ctx, nodes, filter)
	if err != nil {
		return nil, err
	}
	AddAwaited(ctx, nodes, all)
	type key struct{ framework, task string }
	seen := map[key]bool{} // a task appears twice if its agent re-registers between the requests
	return slices.DeleteFunc(slices.Concat(all.GetTasks(), all.GetUnreachableTasks()), func(t *mesos.Task) bool {
		k := key{t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()}
		again := seen[k]
		seen[k] = true
		return again || t.GetState().Terminal()
	}), nil
}
