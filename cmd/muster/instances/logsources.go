package instances

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"muster/cmd/muster/logs"
	"muster/cmd/muster/resolve"
	"muster/node/api/logsource"
	"muster/node/apitypes"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
)

// covers reports whether a task of the history is in the period and on a selected node.
func (l *serviceLogs) covers(t logsource.Task) bool {
	selected := l.Includes(t.Agent) || (l.formerNodes != nil && l.formerNodes.Includes(t.Agent))
	return selected && !t.Started.Before(l.from)
}

// sources returns the tasks of the period, with the replaced ones first.
func (l *serviceLogs) sources() []logs.Source {
	current := l.currentSources()
	l.distinguish(current)
	isCurrent := map[string]bool{}
	for _, s := range current {
		isCurrent[s.Task] = true
	}

	var all []logs.Source
	for _, t := range l.history.Tasks {
		if l.covers(t) && !isCurrent[t.ID] && !t.Offline && !l.IsOffline(t.Agent) {
			all = append(all, l.replacedSource(t))
		}
	}
	all = append(all, current...)

	instances := max(l.app.Instances, len(*l.app.Tasks)+len(l.app.Exited))
	if l.Follow { // an update must not change the layout
		instances = l.app.Instances
	}
	if instances <= 1 && !l.Filtered && (l.app.Pod == nil || len(l.app.Pod.Containers) == 1) {
		for i := range all {
			all[i].Prefix = ""
			if !l.Follow {
				all[i].Sequence = l.app.ID
			}
		}
	}
	return all
}

func (l *serviceLogs) replacedSource(t logsource.Task) logs.Source {
	s := l.newSource(t.ID, t.Agent, cmp.Or(t.Node, t.Agent), t.Sandbox)
	s.Done = !t.Ended.IsZero()
	s.Replaced = true
	s.Both = s.Both || t.State == "failed"
	s.Prefix = l.instancePrefix(s)
	return s
}

// instancePrefix returns a prefix with the node's name and the beginning of the instance's ID.
func (l *serviceLogs) instancePrefix(s logs.Source) string {
	instance := placement.InstanceOfTask(s.Task)
	uuid := strings.TrimPrefix(instance, logsource.Query{Service: l.app.ID}.TaskPrefix())
	prefix := fmt.Sprintf("%s/%.8s", s.Name, uuid)
	if l.app.Pod != nil {
		container, _, _ := strings.Cut(strings.TrimPrefix(s.Task, instance+"."), ".")
		prefix += " " + container
	}
	return prefix + "  "
}

// distinguish adds their IDs to the prefixes of instances that run on the same node and have no host port.
func (l *serviceLogs) distinguish(sources []logs.Source) {
	first := map[string]string{} // a running task for each prefix
	isShared := map[string]bool{}
	for _, s := range sources {
		if !s.Done {
			first[s.Prefix] = cmp.Or(first[s.Prefix], s.Task)
			isShared[s.Prefix] = isShared[s.Prefix] || first[s.Prefix] != s.Task
		}
	}
	for i, s := range sources {
		if isShared[s.Prefix] {
			sources[i].Prefix = l.instancePrefix(s)
		}
	}
}

// currentSources returns the tasks that make up the service's present state: those that are failing, those that the
// restart policy keeps stopped, and those that run. The service refers to them even if the task history has lost them.
func (l *serviceLogs) currentSources() (all []logs.Source) {
	running := l.tasks()
	for _, r := range l.Rows {
		for _, u := range r.Unhealthy {
			if u.Task == "" { // it cannot start there
				continue
			}
			t := l.describeTask(u.Task, r.Agent, r.Name)
			runs := slices.ContainsFunc(running, func(o marathon.Task) bool { return resolve.TaskOf(o) == resolve.TaskOf(t) })
			note := fmt.Sprintf("%s is failing on %s: %s", l.app.ID, r.Name, u.Reason)
			all = append(all, l.sourcesOf(t, !runs, note)...)
		}
	}
	for _, e := range l.app.Exited {
		if l.Includes(e.Agent) {
			all = append(all, l.sourcesOf(l.describeTask(e.Task, e.Agent, e.Host), true, "")...)
		}
	}

	hasStarted := func(t marathon.Task) bool { return t.State != "TASK_STAGING" && t.State != "TASK_STARTING" }
	isDown := len(all) == 0 && !slices.ContainsFunc(running, hasStarted)
	if last := l.app.LastFailure; isDown && last != nil && l.Includes(last.SlaveID) {
		note := fmt.Sprintf("output of the instance that failed on %s at %s (%s):", last.Host, last.Timestamp,
			cmp.Or(last.Message, last.State, "unknown reason"))
		all = l.sourcesOf(l.describeTask(last.TaskID, last.SlaveID, last.Host), true, note)
	}

	for _, t := range running {
		all = append(all, l.sourcesOf(t, false, "")...)
	}
	return all
}

// describeTask describes the instance of a task that may no longer exist.
func (l *serviceLogs) describeTask(id, agent, host string) marathon.Task {
	t := marathon.Task{ID: id, SlaveID: agent, Host: host}
	if l.app.Pod != nil {
		instance := placement.NewInstance(l.app.App, placement.InstanceOfTask(id), incarnationOf(id))
		t.ID = instance.Task
		for n, task := range instance.Members {
			t.Containers = append(t.Containers, marathon.Container{Name: l.app.Pod.Containers[n].Name, Task: task})
		}
	}
	return t
}

// incarnationOf returns the number at the end of a task ID, or 0.
func incarnationOf(task string) int {
	incarnation, _ := strconv.Atoi(task[strings.LastIndexByte(task, '.')+1:]) // 0 if the ID has another form
	return incarnation
}

// sourcesOf returns a source for each container of an instance. A failing instance has a note. If its node is offline,
// the cluster may have kept the end of its output. Other instances of offline nodes are returned only to be followed.
func (l *serviceLogs) sourcesOf(t marathon.Task, done bool, note string) (all []logs.Source) {
	offline := l.IsOffline(t.SlaveID)
	awaited := offline && note == "" && !done && l.Follow
	if offline && note == "" && !awaited {
		return nil
	}
	if l.Filtered { // otherwise scripts rely on the host names
		t.Host = l.NodeName(t.SlaveID, t.Host)
	}

	executor := t.ID
	switch {
	case len(t.Containers) > 0:
		instance, _ := placement.SplitTaskID(t.ID)
		executor = placement.NewInstance(l.app.App, instance, incarnationOf(t.Containers[0].Task)).Executor
	case l.app.HasCustomExecutor():
		executor = placement.ExecutorOf(t.ID)
	}

	add := func(task, dir, name string) {
		s := l.newSource(task, t.SlaveID, t.Host, logsource.SandboxPath(l.history.Framework, executor)+dir)
		s.Prefix = name + "  "
		s.Done = done || (offline && !awaited)
		s.Offline = offline
		if note != "" {
			s.Note = note
			s.Both = true
			s.Kept = l.similarFailures(s.Name)
		}
		if offline && !awaited {
			s.Err = logs.ErrOffline
		}
		all = append(all, s)
	}
	if len(t.Containers) == 0 {
		add(t.ID, "", label(t))
	}
	for _, c := range t.Containers {
		add(c.Task, "/tasks/"+c.Task, label(t)+" "+c.Name)
	}
	return all
}

func (l *serviceLogs) newSource(task, agent, host, sandbox string) logs.Source {
	framework := l.history.Framework
	return logs.Source{
		Task: task, Agent: agent, Sandbox: sandbox, Name: l.NodeName(agent, host),
		Both: true, Optional: true,
		Kept: func(f apitypes.TaskFailure) bool { return f.Framework == framework && f.Task == task },
	}
}

// similarFailures selects the failures that can stand for one on a node, because the cluster does not keep all.
func (l *serviceLogs) similarFailures(node string) func(apitypes.TaskFailure) bool {
	framework := l.history.Framework
	service := l.app.ID
	anyNode := !l.Filtered && l.app.Instances <= 1
	return func(f apitypes.TaskFailure) bool {
		return f.Framework == framework && placement.ServiceOf(f.Task) == service && (anyNode || f.Node == node)
	}
}
