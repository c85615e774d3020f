package taskclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// Finder resolves TASK arguments.
type Finder struct {
	Cmd       *cobra.Command
	Nodes     *client.Client
	On        *resolve.Selection
	Framework string // as the user has named it; empty for any
}

// newFinder returns a finder for all tasks.
func newFinder(c *cobra.Command, nodes *client.Client) *Finder {
	return &Finder{Cmd: c, Nodes: nodes, On: &resolve.Selection{}}
}

// AddFrameworkFlag adds --framework, which sets f.Framework.
func (f *Finder) AddFrameworkFlag(c *cobra.Command) {
	c.Flags().StringVar(&f.Framework, "framework", "",
		"framework of the task: an ID, ID prefix or suffix, or name (default: any)")
}

// Bind completes a command that has no -o: it adds the selectors, and runs do with a connected finder.
func (f *Finder) Bind(c *cobra.Command, do func(args []string) error) *cobra.Command {
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if f.Nodes, err = cli.Connect(c); err != nil {
			return err
		}
		f.Cmd = c
		if f.On, err = resolve.Select(c, f.Nodes); err != nil {
			return cli.DescribeError(err, f.Nodes)
		}
		return do(args)
	}
	cli.AddFlags(c)
	resolve.AddSelectors(c)
	return c
}

// findInCluster resolves a TASK argument with the leader's tasks.
func (f *Finder) findInCluster(text string) (*mesos.Task, error) {
	ctx, framework := f.Cmd.Context(), f.Framework
	if framework != "" {
		frameworks, err := f.Nodes.Get(ctx, master.Call_GET_FRAMEWORKS)
		if err != nil {
			return nil, err
		}
		if found, err := FindFramework(frameworks.GetGetFrameworks(), framework, true); err == nil {
			framework = found.GetFrameworkInfo().GetId().GetValue()
		} // otherwise treat the argument as a framework ID, which agents may still know
	}
	candidates, _, err := Select(ctx, f.Nodes, Candidates(text))
	if err != nil {
		return nil, err
	}
	if _, err := pickTask(candidates, framework, text); errors.Is(err, errNoTask) {
		AddAwaited(ctx, f.Nodes, candidates)
	}
	text, err = ExpandName(ctx, f.Nodes, candidates, text)
	if err != nil {
		return nil, err
	}

	t, err := PickSelected(candidates, f.On, framework, text)
	if several, ok := errors.AsType[*ambiguousTaskError](err); ok && haveOneIndex(several.tasks) {
		agents, listErr := f.Nodes.Get(ctx, master.Call_GET_AGENTS)
		if listErr != nil {
			return nil, errors.Join(err, listErr)
		}
		if active := onActiveAgents(several.tasks, agents.GetGetAgents()); len(active) == 1 {
			return active[0], nil
		}
	}
	return t, err
}

// ExpandName returns the ID of a service in the user's group if text is its short name, and names no task itself.
func ExpandName(ctx context.Context, nodes *client.Client, all *master.Response_GetTasks, text string) (string, error) {
	matches := func(name string) bool {
		_, err := pickByWholeName(all, "", name)
		return !IsNoTask(err)
	}
	if matches(text) {
		return text, nil
	}

	home, err := cli.Home(ctx, nodes)
	if err != nil || !matches(home.Path(text)) {
		return text, err
	}
	return home.Path(text), nil
}

// PickSelected is pickNamed for the tasks on the selected nodes. If it finds none, it names the nodes that have one.
func PickSelected(all *master.Response_GetTasks, on *resolve.Selection, framework, text string) (*mesos.Task, error) {
	t, err := pickNamed(SelectTasks(all, on), framework, text)
	if !errors.Is(err, errNoTask) || !on.Filtered {
		return t, err
	}
	t, other := pickNamed(all, framework, text)
	if several, ok := errors.AsType[*ambiguousTaskError](other); ok {
		return nil, fmt.Errorf("no task %q %w on %s", text, errNoTask, on.DescribeMiss(AgentsOf(several.tasks...)))
	} else if other == nil {
		return nil, fmt.Errorf("no task %q %w on %s", text, errNoTask, on.DescribeMiss(AgentsOf(t)))
	}
	return nil, err
}

// pickNamed first looks for a task that text names, and then for a task whose ID it abbreviates. The order matters
// because IDs are random: one in 256 ends in "db".
func pickNamed(all *master.Response_GetTasks, framework, text string) (*mesos.Task, error) {
	if t, err := pickByWholeName(all, framework, text); !IsNoTask(err) {
		return t, err
	}
	return pickPreferringLive(knownTasks(all), framework, text)
}

// pickByWholeName looks for a task by its ID, its name or the ID of its service.
func pickByWholeName(all *master.Response_GetTasks, framework, text string) (*mesos.Task, error) {
	if t, err := pickTask(all, framework, text); !IsNoTask(err) {
		return t, err
	}
	ofService := slices.DeleteFunc(knownTasks(all), func(t *mesos.Task) bool {
		return !namesService(text, t.GetTaskId().GetValue())
	})
	return pickPreferringLive(ofService, framework, text)
}

func knownTasks(all *master.Response_GetTasks) []*mesos.Task {
	return slices.Concat(all.GetTasks(), all.GetUnreachableTasks(), all.GetCompletedTasks())
}

// pickPreferringLive is pickByAbbreviation, but considers terminated tasks only if no other task matches.
func pickPreferringLive(list []*mesos.Task, framework, text string) (*mesos.Task, error) {
	live := slices.DeleteFunc(slices.Clone(list), func(t *mesos.Task) bool { return t.GetState().Terminal() })
	if t, err := pickByAbbreviation(live, framework, text); !IsNoTask(err) {
		return t, err
	}
	return pickByAbbreviation(list, framework, text)
}

// SelectTasks returns all without the tasks on other nodes.
func SelectTasks(all *master.Response_GetTasks, on *resolve.Selection) *master.Response_GetTasks {
	if !on.Filtered {
		return all
	}
	keep := func(list []*mesos.Task) []*mesos.Task {
		return slices.DeleteFunc(slices.Clone(list), func(t *mesos.Task) bool { return !on.Includes(AgentsOf(t)[0]) })
	}
	return &master.Response_GetTasks{
		Tasks: keep(all.GetTasks()), UnreachableTasks: keep(all.GetUnreachableTasks()),
		CompletedTasks: keep(all.GetCompletedTasks()),
	}
}

// AgentsOf returns the agent ID of each task.
func AgentsOf(list ...*mesos.Task) (agents []string) {
	for _, t := range list {
		agents = append(agents, t.GetAgentId().GetValue())
	}
	return agents
}

var errNoTask = errors.New("is known")

// IsNoTask reports whether an error of PickSelected means that no task matches.
func IsNoTask(err error) bool { return errors.Is(err, errNoTask) }

func pickTask(tasks *master.Response_GetTasks, framework, text string) (*mesos.Task, error) {
	for _, by := range []struct {
		label   func(*mesos.Task) string
		several string
	}{
		{func(t *mesos.Task) string { return t.GetTaskId().GetValue() }, "%d frameworks have a task %q: select one with --framework"},
		{(*mesos.Task).GetName, "%d tasks are named %q: select one by its ID"},
	} {
		for _, list := range [][]*mesos.Task{tasks.GetTasks(), tasks.GetUnreachableTasks(), tasks.GetCompletedTasks()} {
			var found []*mesos.Task
			for _, t := range list {
				if by.label(t) == text && (framework == "" || framework == t.GetFrameworkId().GetValue()) {
					found = append(found, t)
				}
			}
			if found = dropEarlierRuns(found); len(found) > 1 {
				return nil, &ambiguousTaskError{text: fmt.Sprintf(by.several, len(found), text), tasks: found}
			}
			if len(found) == 1 {
				return found[0], nil
			}
		}
	}
	return nil, fmt.Errorf("no task %q %w: see muster task list --all", text, errNoTask)
}

// dropEarlierRuns keeps only the latest task for each task ID that a framework has reused, and for each instance
// that has continued on other volumes.
func dropEarlierRuns(list []*mesos.Task) (latest []*mesos.Task) {
	index := map[[2]string]int{}
	for _, t := range generation.DropSuperseded(list) {
		key := [2]string{t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()}
		if i, ok := index[key]; !ok {
			index[key], latest = len(latest), append(latest, t)
		} else if LastStatus(t).GetTimestamp() >= LastStatus(latest[i]).GetTimestamp() {
			latest[i] = t
		}
	}
	return latest
}

// uuidStart matches the start of a UUID, which the web UI shows for instances and job tasks.
var uuidStart = regexp.MustCompile(`^[0-9a-f]{8}[0-9a-f-]*$`)

// Abbreviates reports whether short is an abbreviation of the task ID id. Four forms are accepted: a suffix of the ID,
// the ID shortened with an ellipsis as in tables, a prefix of the UUID that the ID contains, and the ID of the service.
func Abbreviates(short, id string) bool {
	if start, end, ok := strings.Cut(short, "…"); ok && end != "" {
		return strings.HasPrefix(id, start) && strings.HasSuffix(id, end)
	}
	if namesService(short, id) {
		return true
	}
	if uuidStart.MatchString(short) && (strings.Contains(id, "."+short) || strings.Contains(id, ".instance-"+short)) {
		return true
	}
	return short != "" && strings.HasSuffix(id, short)
}

// namesService reports whether text is the ID of the service that has the task ID id.
func namesService(text, id string) bool {
	return placement.ServiceOf(id) == "/"+strings.TrimPrefix(text, "/")
}

// pickByAbbreviation returns the single task whose ID matches the abbreviation in text.
func pickByAbbreviation(list []*mesos.Task, framework, text string) (*mesos.Task, error) {
	var found []*mesos.Task
	for _, t := range list {
		if Abbreviates(text, t.GetTaskId().GetValue()) && (framework == "" || framework == t.GetFrameworkId().GetValue()) {
			found = append(found, t)
		}
	}
	switch found = dropEarlierRuns(found); len(found) {
	case 0:
		return nil, fmt.Errorf("no task %q %w: see muster task list --all", text, errNoTask)
	case 1:
		return found[0], nil
	}
	text = fmt.Sprintf("the IDs of %d tasks match %q; use a longer part of one", len(found), text)
	return nil, &ambiguousTaskError{text: text, tasks: found}
}

// ambiguousTaskError means that an argument matches several tasks.
type ambiguousTaskError struct {
	text  string
	tasks []*mesos.Task
	hosts map[string]string // by agent ID
}

func (e *ambiguousTaskError) Error() string { return e.text + ":" + formatChoices(e.tasks, e.hosts) }

// addHosts makes an ambiguousTaskError name the node of each task, if the caller may list the nodes.
func addHosts(ctx context.Context, nodes *client.Client, err error) {
	e, ok := errors.AsType[*ambiguousTaskError](err)
	if !ok {
		return
	}
	if r, err := nodes.Get(ctx, master.Call_GET_AGENTS); err == nil {
		e.hosts = Hostnames(ctx, nodes, r.GetGetAgents(), e.tasks)
	}
}

// maxChoices is the maximum number of tasks that an error lists.
const maxChoices = 20

// formatChoices lists the tasks that match an ambiguous argument, one per line.
func formatChoices(list []*mesos.Task, hosts map[string]string) string {
	var out strings.Builder
	for i, t := range list {
		if i == maxChoices {
			fmt.Fprintf(&out, "\n  and %d more: `muster task list` lists them", len(list)-i)
			break
		}
		output.Fprintf(&out, "\n  %s (%s) of framework %s", t.GetTaskId().GetValue(), t.GetName(), t.GetFrameworkId().GetValue())
		if host := hosts[t.GetAgentId().GetValue()]; host != "" {
			output.Fprintf(&out, " on %s", host)
		}
	}
	return out.String()
}

// Hostnames maps agent IDs to hostnames. It includes the unreachable and removed agents of the given tasks.
func Hostnames(ctx context.Context, nodes *client.Client, agents *master.Response_GetAgents, tasks []*mesos.Task) map[string]string {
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

// LastStatus returns the latest status of a task, or nil.
func LastStatus(t *mesos.Task) *mesos.TaskStatus {
	if n := len(t.GetStatuses()); n > 0 {
		return t.GetStatuses()[n-1]
	}
	return nil
}
