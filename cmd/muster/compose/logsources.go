package compose

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/tasks"
	"muster/node/client"
	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
	"muster/offers/tasklabel"
)

// logSource is a task whose output belongs to a replica.
type logSource struct {
	*mesos.Task
	service string
	number  int
	prefix  string
	log     *taskLog
}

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

// findSources returns the current and earlier tasks of the replicas, sorted by replica and age.
func (p *logPrinter) findSources(d *deployed) (sources []logSource, err error) {
	var info struct{ FrameworkID string }
	if err := p.nodes.GetJSON(p.cmd.Context(), "/v2/info", &info); err != nil {
		return nil, err
	}
	all, err := tasks.History(p.cmd, p.nodes, info.FrameworkID, d.logTasks())
	if err != nil {
		return nil, err
	}
	for _, a := range d.services {
		own := slices.DeleteFunc(slices.Clone(all), func(t *mesos.Task) bool {
			return t.GetFrameworkId().GetValue() != info.FrameworkID || placement.ServiceOf(t.GetTaskId().GetValue()) != a.ID
		})
		if own, err = omitRemoved(p.cmd.Context(), p.nodes, a, own); err != nil {
			return nil, err
		}
		for _, t := range own {
			sources = append(sources, logSource{Task: t, service: a.Labels[translate.ServiceLabel], number: replicaOf(t)})
		}
	}
	for _, c := range (&deployed{jobs: d.jobs}).containers() {
		if at := slices.IndexFunc(all, func(t *mesos.Task) bool { return t.GetTaskId().GetValue() == c.ID }); at >= 0 {
			sources = append(sources, logSource{Task: all[at], service: c.Service, number: c.number})
		} else {
			warnf(p.cmd, "%s: no available node has the output of task %s", c.Service, c.ID)
		}
	}
	for i, s := range sources {
		sources[i].prefix = s.service
		if slices.ContainsFunc(sources, func(o logSource) bool { return o.service == s.service && o.number > 1 }) {
			sources[i].prefix += fmt.Sprint("-", s.number)
		}
	}
	slices.SortFunc(sources, func(a, b logSource) int {
		return cmp.Or(strings.Compare(a.service, b.service), a.number-b.number, startTime(a.Task).Compare(startTime(b.Task)))
	})
	return slices.DeleteFunc(sources, func(s logSource) bool { return p.number != 0 && s.number != p.number }), nil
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
		var earlier app.App
		if err := nodes.GetJSON(ctx, "/v2/apps"+a.ID+"/versions/"+version, &earlier); err != nil {
			return nil, err
		}
		if earlier.Labels[stoppedLabel] != "" {
			list = slices.DeleteFunc(list, precedes(version))
		}
	}
	return list, nil
}
