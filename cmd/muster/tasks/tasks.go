package tasks

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/api/taskfilter"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func taskListCommand() *cobra.Command {
	var all, local bool
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if local && (len(args) > 0 || !resolve.Selectors(c).IsZero()) {
			return errors.New("--local cannot be combined with a selector or a service")
		} else if local {
			return listLocalTasks(c, nodes, all)
		}
		on, err := resolve.Select(c, nodes)
		if err != nil {
			return err
		}
		tasks, omitted, err := fetchListed(c, nodes, on, args, all || output.WantsJSON(c))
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
			taskclient.AddAwaited(c.Context(), nodes, tasks)
		}
		frameworks, err := nodes.Get(c.Context(), master.Call_GET_FRAMEWORKS)
		if err != nil {
			return err
		}
		names := frameworkNames(frameworks.GetGetFrameworks())
		tasks = taskclient.SelectTasks(tasks, on)
		if len(args) > 0 {
			if err := keepWorkload(c, nodes, args[0], tasks, omitted, frameworks.GetGetFrameworks()); err != nil {
				return err
			}
		}
		return output.ShowMessage(c, tasks, func(out *output.Printer) {
			list := slices.Concat(tasks.GetTasks(), tasks.GetUnreachableTasks())
			if all {
				list = append(list, tasks.GetCompletedTasks()...)
			}
			host := taskclient.Hostnames(c.Context(), nodes, agents.GetGetAgents(), list)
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
			if n := omitted + len(tasks.GetCompletedTasks()); n > 0 && !all {
				out.Line("\n%d completed: muster task list %s", n, strings.Join(append(args, "--all"), " "))
			}
			if n := len(awaited); n > 0 {
				out.Line("\nThe new leader is still waiting for the tasks of %s: see `muster node list`", output.Count(n, "agent"))
			}
		})
	}
	c := cli.Command("list [SERVICE]", "List tasks", cobra.MaximumNArgs(1), run)
	c.Long = `Lists the active and unreachable tasks of all frameworks, including those of services and jobs. With the name
of a service or job, it lists only its tasks.`
	c.Example = `  muster task list
  muster task list shop/api --all
  muster task list --node node2 --all
  muster task list --local`
	c.Flags().BoolVarP(&all, "all", "a", false, "include completed tasks")
	c.Flags().BoolVar(&local, "local", false, "list only the tasks of the connected node; needs no leader")
	resolve.AddSelectors(c)
	return c
}

// fetchListed requests the tasks on the selected nodes, of the service or job in args if there is one. It also returns
// the number of completed tasks that the response omits.
func fetchListed(
	c *cobra.Command, nodes *client.Client, on *resolve.Selection, args []string, withCompleted bool,
) (*master.Response_GetTasks, int, error) {
	filter := taskfilter.Filter{OmitCompleted: !withCompleted}
	if on.Filtered {
		for _, r := range on.Rows {
			filter.Agents = append(filter.Agents, r.Agent)
		}
	}
	if len(filter.Agents) > taskfilter.MaxValues { // the node could not count the right tasks either
		filter = taskfilter.Filter{}
	}

	if len(args) > 0 {
		home, err := cli.Home(c.Context(), nodes)
		if err != nil {
			return nil, 0, err
		}
		filter.Services = []string{home.Path(args[0])}
		filter.Jobs = []string{home.Job(args[0])}
	}
	return taskclient.Select(c.Context(), nodes, filter)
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

func taskState(t *mesos.Task) string {
	state := strings.TrimPrefix(t.GetState().String(), "TASK_")
	if s := taskclient.LastStatus(t); s != nil && s.Healthy != nil && !s.GetHealthy() && !t.GetState().Terminal() {
		state += ", unhealthy"
	}
	return state
}

// statusMessage returns the message of the task's last status on one line, or "" if the task finished successfully.
func statusMessage(t *mesos.Task) string {
	if t.GetState() == mesos.TaskState_TASK_FINISHED {
		return ""
	}
	return strings.Join(strings.Fields(taskclient.LastStatus(t).GetMessage()), " ")
}

func lastTime(t *mesos.Task) string {
	s := taskclient.LastStatus(t)
	if s == nil {
		return ""
	}
	return output.Since(time.UnixMilli(int64(s.GetTimestamp() * 1000)))
}

func listLocalTasks(c *cobra.Command, nodes *client.Client, all bool) error {
	tasks, err := taskclient.LocalTasks(c.Context(), nodes)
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
