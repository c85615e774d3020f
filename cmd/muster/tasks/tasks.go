package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func tasksCommand() *cobra.Command {
	var all, local bool
	c := cli.QueryCommand("tasks", "List tasks", func(c *cobra.Command, nodes *client.Client) error {
		if local && !resolve.Selectors(c).IsZero() {
			return errors.New("--local cannot be combined with a selector")
		} else if local {
			return listLocalTasks(c, nodes, all)
		}
		on, err := resolve.Select(c, nodes)
		if err != nil {
			return err
		}
		r, err := nodes.Get(c.Context(), master.Call_GET_TASKS)
		if cli.HasStatus(err, http.StatusServiceUnavailable) {
			return fmt.Errorf("%w; --local lists this node's tasks without a leader", err)
		}
		if err != nil {
			return err
		}
		agents, err := nodes.Get(c.Context(), master.Call_GET_AGENTS)
		if err != nil {
			return err
		}
		awaited, absent := agents.GetGetAgents().GetRecoveredAgents(), absentAgents(agents.GetGetAgents())
		if len(awaited) > 0 {
			addAwaited(c.Context(), nodes, r.GetGetTasks())
		}
		frameworks, err := nodes.Get(c.Context(), master.Call_GET_FRAMEWORKS)
		if err != nil {
			return err
		}
		names := frameworkNames(frameworks.GetGetFrameworks())
		r.GetTasks = selectTasks(r.GetGetTasks(), on)
		return output.ShowMessage(c, r.GetGetTasks(), func(out *output.Printer) {
			list := slices.Concat(r.GetGetTasks().GetTasks(), r.GetGetTasks().GetUnreachableTasks())
			if all {
				list = append(list, r.GetGetTasks().GetCompletedTasks()...)
			}
			host := hostnames(c.Context(), nodes, agents.GetGetAgents(), list)
			var rows [][]string
			for _, t := range list {
				state, framework := taskState(t), t.GetFrameworkId().GetValue()
				if why := absent[t.GetAgentId().GetValue()]; why != "" && !t.GetState().Terminal() {
					state += ", agent " + why
				}
				rows = append(rows, []string{
					t.GetTaskId().GetValue(), state, host[t.GetAgentId().GetValue()],
					output.FormatResources(t.GetResources()), lastTime(t), cmp.Or(names[framework], framework), statusMessage(t),
				})
			}
			out.SetOptionalColumns("FRAMEWORK", "RESOURCES")
			out.Table([]string{"TASK", "STATE", "HOST", "RESOURCES", "SINCE", "FRAMEWORK", "REASON"}, rows)
			if n := len(r.GetGetTasks().GetCompletedTasks()); n > 0 && !all {
				out.Line("\n%d completed: muster task list --all", n)
			}
			if n := len(awaited); n > 0 {
				out.Line("\nThe new leader is still waiting for the tasks of %s: see `muster node list`", output.Count(n, "agent"))
			}
		})
	})
	c.Flags().BoolVarP(&all, "all", "a", false, "include completed tasks")
	c.Flags().BoolVar(&local, "local", false, "list only the tasks of the connected node; needs no leader")
	resolve.AddSelectors(c)
	return c
}

// absentAgents returns, by agent ID, why the states of an agent's tasks may be outdated.
func absentAgents(agents *master.Response_GetAgents) map[string]string {
	absent := map[string]string{}
	for _, a := range agents.GetRecoveredAgents() {
		absent[a.GetId().GetValue()] = resolve.AwaitedLabel
	}
	for _, a := range agents.GetAgents() {
		if !a.GetActive() && !a.GetDeactivated() && a.GetDrainInfo() == nil && len(a.GetWithheld()) == 0 {
			absent[a.GetAgentInfo().GetId().GetValue()] = "disconnected"
		}
	}
	return absent
}

// hostnames maps agent IDs to hostnames. It includes the unreachable and removed agents of the given tasks.
func hostnames(ctx context.Context, nodes *client.Client, agents *master.Response_GetAgents, tasks []*mesos.Task) map[string]string {
	hosts := map[string]string{}
	for _, a := range agents.GetAgents() {
		hosts[a.GetAgentInfo().GetId().GetValue()] = a.GetAgentInfo().GetHostname()
	}
	for _, a := range agents.GetRecoveredAgents() {
		hosts[a.GetId().GetValue()] = a.GetHostname()
	}
	if slices.ContainsFunc(tasks, func(t *mesos.Task) bool { return hosts[t.GetAgentId().GetValue()] == "" }) {
		var former struct{ Hosts map[string]string }
		if nodes.GetJSON(ctx, "/muster/v1/browse/tasks?former_hosts=1", &former) == nil { // the names are optional
			maps.Copy(hosts, former.Hosts)
		}
	}
	return hosts
}

// frameworkNames maps framework IDs to display names. If several frameworks have the same name, the end of each ID is
// appended to the name. The --framework flag accepts that ID suffix.
func frameworkNames(all *master.Response_GetFrameworks) map[string]string {
	names, count := map[string]string{}, map[string]int{}
	for _, f := range slices.Concat(all.GetFrameworks(), all.GetCompletedFrameworks()) {
		info := f.GetFrameworkInfo()
		names[info.GetId().GetValue()] = info.GetName()
		count[info.GetName()]++
	}
	for id, name := range names {
		if name != "" && count[name] > 1 {
			names[id] = name + " (" + id[max(0, len(id)-8):] + ")"
		}
	}
	return names
}

func lastStatus(t *mesos.Task) *mesos.TaskStatus {
	if n := len(t.GetStatuses()); n > 0 {
		return t.GetStatuses()[n-1]
	}
	return nil
}

func taskState(t *mesos.Task) string {
	state := strings.TrimPrefix(t.GetState().String(), "TASK_")
	if s := lastStatus(t); s != nil && s.Healthy != nil && !s.GetHealthy() && !t.GetState().Terminal() {
		state += ", unhealthy"
	}
	return state
}

// statusMessage returns the message of the task's last status on one line, or "" if the task finished successfully.
func statusMessage(t *mesos.Task) string {
	if t.GetState() == mesos.TaskState_TASK_FINISHED {
		return ""
	}
	return strings.Join(strings.Fields(lastStatus(t).GetMessage()), " ")
}

func lastTime(t *mesos.Task) string {
	s := lastStatus(t)
	if s == nil {
		return ""
	}
	return output.Since(time.UnixMilli(int64(s.GetTimestamp() * 1000)))
}
