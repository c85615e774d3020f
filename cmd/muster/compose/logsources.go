package compose

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/logs"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/api/logsource"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// logSource is a task whose output belongs to a replica.
type logSource struct {
	*mesos.Task
	service string
	number  int
	node    string // identifies the replica of a global service; otherwise empty
}

// name returns the name of the replica. Its suffix is a value for --node or --index.
func (s logSource) name() string { return s.service + "-" + cmp.Or(s.node, strconv.Itoa(s.number)) }

func startTime(t *mesos.Task) time.Time {
	if len(t.GetStatuses()) == 0 {
		return time.Now()
	}
	return time.UnixMilli(int64(t.GetStatuses()[0].GetTimestamp() * 1000))
}

// logTasks returns the IDs of the tasks that the services and jobs refer to, with the IDs of their agents if known.
func (d *deployed) logTasks() map[string]string {
	agents := map[string]string{}
	for _, a := range d.services {
		for _, t := range *a.Tasks {
			agents[t.ID] = t.SlaveID
		}
		for _, e := range a.Exited {
			agents[e.Task] = e.Agent
		}
		if f := a.LastFailure; f != nil && f.Version >= a.VersionInfo.LastConfigChange {
			agents[f.TaskID] = f.SlaveID
		}
	}
	for _, j := range d.jobs {
		for _, id := range j.tasks() {
			agents[id] = ""
		}
	}
	return agents
}

// taskStates returns a value for each task of logTasks, which changes when the task starts or terminates.
func (d *deployed) taskStates() map[string]string {
	states := d.logTasks()
	for _, a := range d.services {
		for _, t := range *a.Tasks {
			states[t.ID] += " " + t.State
		}
	}
	for _, j := range d.jobs {
		for _, id := range j.tasks() {
			states[id] = strconv.Itoa(len(j.ActiveRuns))
		}
	}
	return states
}

// taskPrefixes returns the beginnings of the task IDs of a project's services, and of its jobs.
func taskPrefixes(project string) []string {
	group := strings.TrimPrefix(projects.Group(project), "/") + "/"
	return []string{strings.ReplaceAll(group, "/", "_"), strings.ReplaceAll(group, "/", ".")}
}

// logPeriod holds the IDs of the project's tasks in the period that the user has selected. It is nil for the default
// period, in which the current containers have existed.
type logPeriod map[string]bool

// findPeriod also warns about the gaps in the period.
func (d *deployed) findPeriod(p *logs.Printer) (logPeriod, error) {
	if !p.HasPeriod() && p.Grep == nil {
		return nil, nil
	}

	var queries []logsource.Query
	for _, a := range d.services {
		queries = append(queries, logsource.Query{Service: a.ID})
	}
	for _, j := range d.jobs {
		queries = append(queries, logsource.Query{Job: j.ID})
	}

	period := logPeriod{}
	for _, q := range queries {
		h, err := p.History(q)
		if err != nil {
			return nil, err
		}
		p.Warn(h.Gaps...)
		for _, t := range h.Tasks {
			period[t.ID] = true
		}
	}
	for id := range d.logTasks() {
		period[id] = true
	}
	return period, nil
}

func (p logPeriod) omits(t *mesos.Task) bool { return !p[t.GetTaskId().GetValue()] }

// jobSources returns the tasks of the jobs in a period, without those of their latest runs.
func (d *deployed) jobSources(all []*mesos.Task, period logPeriod) (sources []logSource) {
	for _, j := range d.jobs {
		latest := j.tasks()
		for _, t := range all {
			id := t.GetTaskId().GetValue()
			if period[id] && strings.HasPrefix(id, logsource.Query{Job: j.ID}.TaskPrefix()) && !slices.Contains(latest, id) {
				sources = append(sources, logSource{Task: t, service: j.Labels[translate.ServiceLabel], number: 1})
			}
		}
	}
	return sources
}

// findSources returns the current and earlier tasks of the replicas, sorted by replica and age.
func (d *deployed) findSources(c *cobra.Command, nodes *client.Client, period logPeriod) ([]logSource, error) {
	var info struct{ FrameworkID string }
	if err := nodes.GetJSON(c.Context(), "/v2/info", &info); err != nil {
		return nil, err
	}
	all, err := taskclient.History(c, nodes, info.FrameworkID, d.logTasks())
	if err != nil {
		return nil, err
	}
	view, err := resolve.Nodes(c.Context(), nodes)
	if err != nil {
		return nil, err
	}
	sources := d.jobSources(all, period)
	for _, a := range d.services {
		own := slices.DeleteFunc(slices.Clone(all), func(t *mesos.Task) bool {
			return t.GetFrameworkId().GetValue() != info.FrameworkID || placement.ServiceOf(t.GetTaskId().GetValue()) != a.ID
		})
		if period != nil {
			own = slices.DeleteFunc(own, period.omits)
		} else if own, err = omitRemoved(c.Context(), nodes, a, own); err != nil {
			return nil, err
		}
		for _, t := range own {
			s := logSource{Task: t, service: a.Labels[translate.ServiceLabel], number: replicaOf(t)}
			if at := slices.IndexFunc(view.Nodes, func(n apitypes.NodeView) bool {
				return n.AgentID == t.GetAgentId().GetValue()
			}); at >= 0 && runsOnEveryNode(a) {
				s.node = view.Nodes[at].Name
			}
			sources = append(sources, s)
		}
	}
	for _, one := range (&deployed{jobs: d.jobs}).containers() {
		if at := slices.IndexFunc(all, func(t *mesos.Task) bool { return t.GetTaskId().GetValue() == one.ID }); at >= 0 {
			sources = append(sources, logSource{Task: all[at], service: one.Service, number: one.number})
		} else {
			warnf(c, "%s: no available node has the output of task %s", one.Service, one.ID)
		}
	}
	slices.SortFunc(sources, func(a, b logSource) int {
		return cmp.Or(strings.Compare(a.service, b.service), strings.Compare(a.node, b.node), a.number-b.number,
			startTime(a.Task).Compare(startTime(b.Task)))
	})
	return sources, nil
}

// runsOnEveryNode reports whether a service is global, or was before `stop`.
func runsOnEveryNode(a *marathon.App) bool {
	return projects.Resumed(a.App).IsGlobal()
}

// selectSources returns the tasks on the selected nodes. Unless number is 0, it returns only that replica.
func selectSources(all []logSource, on *resolve.Selection, number int) (selected []logs.Source, err error) {
	var agents []string
	several, width := map[string]bool{}, 0
	for i, s := range all {
		differs := i > 0 && all[i-1].service == s.service && all[i-1].node != s.node
		several[s.service] = several[s.service] || differs || s.node == "" && s.number > 1
	}
	for _, s := range all {
		source := taskclient.SourceOf(s.Task)
		if source.Name, source.Prefix, source.Optional = s.name(), s.service, true; several[s.service] {
			source.Prefix = s.name()
		}
		if number != 0 && s.number != number {
			continue
		}
		if agents = append(agents, source.Agent); on.Includes(source.Agent) {
			selected, width = append(selected, source), max(width, len(source.Prefix))
		}
	}
	for i, s := range selected {
		selected[i].Prefix = fmt.Sprintf("%-*s | ", width, s.Prefix)
	}
	return selected, on.Check("the project", agents)
}

func replicaOf(t *mesos.Task) int {
	for _, l := range t.GetLabels().GetLabels() {
		if index, err := strconv.Atoi(l.GetValue()); l.GetKey() == tasklabel.Instance && err == nil {
			return index + 1
		}
	}
	return 1
}

// omitRemoved drops the tasks from before a service was last recreated or removed, whose logs Docker would not have.
func omitRemoved(ctx context.Context, nodes *client.Client, a *marathon.App, list []*mesos.Task) ([]*mesos.Task, error) {
	// The tasks with one writable layer are runs of the same container.
	containerOf := func(t *mesos.Task) string {
		return cmp.Or(tasklabel.Value(t.GetLabels(), tasklabel.WritableLayer), t.GetTaskId().GetValue())
	}
	current := map[string]bool{}
	for _, c := range serviceContainers(a) {
		if at := slices.IndexFunc(list, func(t *mesos.Task) bool { return t.GetTaskId().GetValue() == c.ID }); at >= 0 {
			current[containerOf(list[at])] = true
		}
	}
	precedes := func(version string) func(*mesos.Task) bool {
		at, _ := time.Parse(time.RFC3339, version) // the zero time keeps all tasks
		return func(t *mesos.Task) bool {
			return startTime(t).Before(at) && !current[containerOf(t)]
		}
	}
	list = slices.DeleteFunc(list, precedes(a.VersionInfo.LastConfigChange))
	if !slices.ContainsFunc(list, precedes(a.Version)) {
		return list, nil
	}
	var history struct{ Versions []string }
	if err := nodes.GetJSON(ctx, "/v2/apps"+a.ID+"/versions", &history); err != nil {
		return nil, err
	}
	for _, version := range history.Versions {
		if !slices.ContainsFunc(list, precedes(version)) {
			continue
		}
		var earlier definition.App
		if err := nodes.GetJSON(ctx, "/v2/apps"+a.ID+"/versions/"+version, &earlier); err != nil {
			return nil, err
		}
		if earlier.Labels[stoppedLabel] != "" {
			list = slices.DeleteFunc(list, precedes(version))
		}
	}
	return list, nil
}
