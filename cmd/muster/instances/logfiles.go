package instances

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"muster/cmd/muster/cli"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
)

// logFile locates one output stream of an instance, or of one container of a pod.
type logFile struct {
	agent, node, task string
	path, stream      string
	prefix            string
	staging           bool
	failure           string // why the task is failing, or ""
}

// listFiles returns the output of the selected instances: those that run, those that the restart policy keeps
// stopped, and the last one that has failed on each unhealthy node.
func (p *logPrinter) listFiles(s *selection) (files []logFile) {
	tasks, failures := s.tasks(), map[string]string{}
	for _, e := range s.app.Exited {
		if s.includes(e.Agent) {
			tasks = append(tasks, marathon.Task{ID: e.Task, SlaveID: e.Agent, Host: e.Host})
		}
	}
	instances := len(tasks)
	for _, r := range s.table.Rows {
		for _, u := range r.Unhealthy {
			if u.Task == "" { // it cannot start there
				continue
			}
			t := describeTask(s.app, u.Task, r.Agent)
			failures[u.Task], tasks = u.Reason, append(tasks, t)
			for _, c := range t.Containers {
				failures[c.Task] = u.Reason
			}
		}
	}
	if p.follow || len(failures) > 0 {
		instances = s.app.Instances
	}
	needsPrefix, listed := s.filtered || instances > 1, map[string]bool{}
	for _, t := range tasks {
		if s.filtered || len(failures) > 0 { // scripts rely on the host names in a healthy service's output
			t.Host = s.nodeName(t)
		}
		for _, f := range p.filesOf(s, t, needsPrefix) {
			if !listed[f.path] {
				listed[f.path], f.failure = true, failures[f.task]
				files = append(files, p.withStderr(f)...)
			}
		}
	}
	slices.SortStableFunc(files, func(a, b logFile) int { return cmp.Compare(a.node, b.node) })
	return files
}

// withStderr adds the standard error of a failing task, which usually has the reason. A search covers both
// streams of every task.
func (p *logPrinter) withStderr(f logFile) []logFile {
	if f.failure == "" && cli.Grep(p.cmd) == nil || f.stream == "stderr" {
		return []logFile{f}
	}
	stderr := f
	stderr.path, stderr.stream = strings.TrimSuffix(f.path, f.stream)+"stderr", "stderr"
	return []logFile{f, stderr}
}

// incarnationOf returns the number at the end of a task ID, or 0.
func incarnationOf(task string) int {
	incarnation, _ := strconv.Atoi(task[strings.LastIndexByte(task, '.')+1:]) // 0 if the ID has another form
	return incarnation
}

// describeTask describes the instance of a task that may no longer exist.
func describeTask(a *marathon.App, id, agent string) marathon.Task {
	t := marathon.Task{ID: id, SlaveID: agent}
	if a.Pod != nil {
		instance := placement.NewInstance(a.App, placement.InstanceOfTask(id), incarnationOf(id))
		t.ID = instance.Task
		for n, task := range instance.Members {
			t.Containers = append(t.Containers, marathon.Container{Name: a.Pod.Containers[n].Name, Task: task})
		}
	}
	return t
}

func (p *logPrinter) filesOf(s *selection, t marathon.Task, needsPrefix bool) (files []logFile) {
	executor := t.ID
	switch {
	case len(t.Containers) > 0:
		instance, _ := placement.SplitTaskID(t.ID)
		executor = placement.NewInstance(s.app.App, instance, incarnationOf(t.Containers[0].Task)).Executor
	case s.app.HasCustomExecutor():
		executor = placement.ExecutorOf(t.ID)
	}
	add := func(task, dir, name string) {
		f := logFile{
			agent: t.SlaveID, node: s.nodeName(t), task: task, stream: p.stream,
			path:    fmt.Sprintf("/frameworks/%s/executors/%s/runs/latest/%s%s", p.framework, executor, dir, p.stream),
			staging: t.State == mesos.TaskState_TASK_STAGING.String(),
		}
		if needsPrefix || len(t.Containers) > 1 {
			f.prefix = name + "  "
		}
		files = append(files, f)
	}
	if len(t.Containers) == 0 {
		add(t.ID, "", label(t))
	}
	for _, c := range t.Containers {
		add(c.Task, "tasks/"+c.Task+"/", label(t)+" "+c.Name)
	}
	return files
}

// lastFailureFiles returns the output of the service's last failed instance, if that ran on a selected node.
func (p *logPrinter) lastFailureFiles(s *selection) (files []logFile) {
	last := s.app.LastFailure
	if last == nil || !s.includes(last.SlaveID) {
		return nil
	}
	t := describeTask(s.app, last.TaskID, last.SlaveID)
	t.Host = last.Host
	for _, f := range p.filesOf(s, t, s.filtered || s.app.Pod != nil) {
		f.failure = cmp.Or(last.Message, last.State, "unknown reason")
		files = append(files, p.withStderr(f)...)
	}
	return files
}

// label identifies an instance by its host and first port.
func label(t marathon.Task) string {
	if len(t.Ports) > 0 {
		return fmt.Sprintf("%s:%d", t.Host, t.Ports[0])
	}
	return t.Host
}
