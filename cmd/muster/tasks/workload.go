package tasks

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/serviceclient"
	"muster/node/api/logsource"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// keepWorkload removes all tasks but those of the service or job with a name, which may have been deleted. omitted
// is the number of its tasks that the node has not sent.
func keepWorkload(
	c *cobra.Command, nodes *client.Client, name string,
	tasks *master.Response_GetTasks, omitted int, frameworks *master.Response_GetFrameworks,
) error {
	home, err := cli.Home(c.Context(), nodes)
	if err != nil {
		return err
	}

	byID := map[string]*mesos.FrameworkInfo{}
	for _, f := range frameworks.GetFrameworks() {
		byID[f.GetFrameworkInfo().GetId().GetValue()] = f.GetFrameworkInfo()
	}
	service := logsource.Query{Service: home.Path(name)}
	job := logsource.Query{Job: home.Job(name)}
	isOther := func(t *mesos.Task) bool {
		f := byID[t.GetFrameworkId().GetValue()]
		return !service.Owns(f, t.GetTaskId().GetValue()) && !job.Owns(f, t.GetTaskId().GetValue())
	}

	tasks.Tasks = slices.DeleteFunc(tasks.Tasks, isOther)
	tasks.UnreachableTasks = slices.DeleteFunc(tasks.UnreachableTasks, isOther)
	tasks.CompletedTasks = slices.DeleteFunc(tasks.CompletedTasks, isOther)
	if len(tasks.Tasks)+len(tasks.UnreachableTasks)+len(tasks.CompletedTasks)+omitted > 0 {
		return nil
	}

	// An empty list must not hide a mistyped name.
	_, err = serviceclient.GetApp(c, nodes, service.Service)
	if cli.HasStatus(err, http.StatusNotFound, http.StatusForbidden) {
		err = nodes.GetJSON(c.Context(), "/v1/jobs/"+url.PathEscape(job.Job), &struct{}{})
	}
	if cli.HasStatus(err, http.StatusNotFound, http.StatusForbidden) {
		return fmt.Errorf("found no service or job %q: see `muster service list` and `muster job list`", name)
	}
	return err
}
