package compose

import (
	"context"
	"slices"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// stopOrder divides services and jobs into groups that stop one after the other, in reverse order of depends_on. Jobs
// are in the first group.
func (d *deployed) stopOrder() (groups []*deployed) {
	if len(d.jobs) > 0 {
		groups = append(groups, &deployed{jobs: d.jobs})
	}
	for rest := (&deployed{services: d.services}); len(rest.services) > 0; {
		var needed []string
		for _, a := range rest.services {
			needed = append(needed, translate.SplitLabel(a.Labels[translate.DependsOnLabel])...)
		}
		next := rest.where(func(id string, _ map[string]string) bool { return !slices.Contains(needed, id) })
		if len(next.services) == 0 { // services from different versions of the file can form a cycle
			next = rest
		}
		groups = append(groups, next)
		rest = rest.where(func(id string, _ map[string]string) bool { return next.service(id) == nil })
	}
	return groups
}

// awaitJobsStopped waits until the tasks of the jobs' active runs have exited or are unreachable.
func awaitJobsStopped(ctx context.Context, nodes *client.Client, jobs []*job) error {
	var ids []string
	for _, j := range jobs {
		if len(j.ActiveRuns) > 0 {
			ids = append(ids, j.tasks()...)
		}
	}
	if ids == nil {
		return nil
	}
	return cli.AwaitForever(ctx, func() (bool, error) {
		r, err := nodes.Get(ctx, master.Call_GET_TASKS)
		return !slices.ContainsFunc(r.GetGetTasks().GetTasks(), func(t *mesos.Task) bool {
			return !t.GetState().Terminal() && slices.Contains(ids, t.GetTaskId().GetValue())
		}), err
	})
}
