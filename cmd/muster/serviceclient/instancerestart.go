package serviceclient

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/api/nodetable"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
)

// restarted is an instance to restart. Task is empty if the instance is waiting to start again after a failure.
type restarted struct {
	Service string `json:"service"`
	Node    string `json:"node"`
	Task    string `json:"task,omitempty"`

	agent string
}

// RestartInstances restarts the instances that a command's selectors match, one after another, and stops at the first
// that fails. subject names the services in errors.
func RestartInstances(c *cobra.Command, nodes *client.Client, subject string, list ...*marathon.App) error {
	on, err := resolve.Select(c, nodes)
	if err != nil {
		return err
	}
	var targets []restarted
	var agents []string
	for _, a := range list {
		for _, t := range *a.Tasks {
			if agents = append(agents, t.SlaveID); on.Includes(t.SlaveID) {
				targets = append(targets, restarted{a.ID, on.NodeName(t.SlaveID, t.Host), resolve.TaskOf(t), t.SlaveID})
			}
		}
		for _, row := range on.Rows {
			failing := slices.ContainsFunc(row.Unhealthy, func(s nodetable.Service) bool { return s.ID == a.ID })
			if failing && a.IsGlobal() && !slices.Contains(resolve.AgentsOf(a), row.Agent) {
				agents, targets = append(agents, row.Agent), append(targets, restarted{a.ID, row.Name, "", row.Agent})
			}
		}
	}
	if err := on.Check(subject, agents); err != nil {
		return err
	}
	if at := slices.IndexFunc(targets, func(t restarted) bool { return on.IsOffline(t.agent) }); at >= 0 {
		return fmt.Errorf("%s is offline: add --state online to skip it", targets[at].Node)
	}
	for _, t := range targets {
		output.Notef(c, "restarting %s on %s", t.Service, t.Node)
		if err := restartInstance(c, nodes, t); err != nil {
			return fmt.Errorf("failed to restart %s on %s: %w", t.Service, t.Node, cli.FormatAPIError(err))
		}
	}
	return output.Show(c, targets, func(out *output.Printer) {
		out.Line("restarted %s", output.Count(len(targets), "instance"))
	})
}

// restartInstance kills an instance, and waits until its replacement is ready.
func restartInstance(c *cobra.Command, nodes *client.Client, target restarted) error {
	ctx := c.Context()
	before, err := GetApp(c, nodes, target.Service)
	if err != nil {
		return err
	}
	existed := func(task string) bool {
		return slices.ContainsFunc(*before.Tasks, func(t marathon.Task) bool { return resolve.TaskOf(t) == task })
	}
	isNew := func(task, agent string) bool {
		failed := before.LastFailure != nil && task == before.LastFailure.TaskID
		return !existed(task) && !failed && (!before.IsGlobal() || agent == target.agent)
	}
	if target.Task != "" {
		if !existed(target.Task) {
			return nil // it has been replaced since it was selected
		}
		kill := map[string][]string{"ids": {target.Task}}
		if err := nodes.SendJSON(ctx, http.MethodPost, "/v2/tasks/delete", kill, nil); err != nil {
			return err
		}
	}
	err = nodes.SendJSON(ctx, http.MethodDelete, "/v2/queue"+before.ID+"/delay", nil, nil)
	if err != nil && !cli.HasStatus(err, http.StatusNotFound) { // 404 means that no instance is waiting
		return err
	}
	return cli.Await(ctx, func() (bool, error) {
		a, err := GetApp(c, nodes, target.Service)
		if err != nil {
			return false, err
		}
		if f := a.LastFailure; f != nil && isNew(f.TaskID, f.SlaveID) {
			return false, fmt.Errorf("its replacement has failed: %s", f.Message)
		}
		at := slices.IndexFunc(*a.Tasks, func(t marathon.Task) bool {
			return isNew(resolve.TaskOf(t), t.SlaveID) && t.State == mesos.TaskState_TASK_RUNNING.String()
		})
		if at < 0 {
			return false, nil
		}
		return (*a.Tasks)[at].Ready(a.App), nil
	})
}
