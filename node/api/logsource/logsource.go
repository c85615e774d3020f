package logsource

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

// Path serves a List. Its parameters are service or job, and optionally since and until, which are ages such as 90m.
const Path = "/muster/v1/browse/log-sources"

// List holds the tasks of a workload that ran in a period.
type List struct {
	Framework string   `json:"framework"`
	Tasks     []Task   `json:"tasks"`          // oldest first
	Gaps      []string `json:"gaps,omitempty"` // the reasons why tasks may be missing

	WorkloadLogs bool `json:"workloadLogs"` // always true; without it, the CLI of 0.7.0 prints fewer logs to a pipe
}

// Task locates the output of a task.
type Task struct {
	ID      string    `json:"id"`
	Agent   string    `json:"agent"`
	Node    string    `json:"node"`
	Offline bool      `json:"offline,omitempty"`
	Sandbox string    `json:"sandbox"` // its path in the agent's files API
	State   string    `json:"state"`   // as in "running"
	Started time.Time `json:"started,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
}

// Query selects a workload and a period. A zero time leaves that end of the period open.
type Query struct {
	Service, Job string // exactly one is set
	Since, Until time.Time
}

// IsRunBy reports whether a framework is the scheduler of the workload.
func (q Query) IsRunBy(f *mesos.FrameworkInfo) bool {
	name := "marathon"
	if q.Job != "" {
		name = "metronome"
	}
	return f.GetPrincipal() == acl.BuiltInPrincipal && f.GetName() == name
}

// TaskPrefix returns the beginning of the IDs of the workload's tasks.
func (q Query) TaskPrefix() string {
	if q.Job != "" {
		return q.Job + "_"
	}
	return strings.ReplaceAll(strings.Trim(q.Service, "/"), "/", "_") + ".instance-"
}

// Owns reports whether a task of a framework belongs to the workload.
func (q Query) Owns(f *mesos.FrameworkInfo, task string) bool {
	if !q.IsRunBy(f) || !strings.HasPrefix(task, q.TaskPrefix()) {
		return false
	}
	return q.Job != "" || tenant.PathOfTask(f, task) == "/"+strings.Trim(q.Service, "/")
}

// Select returns the workload's tasks in the period, oldest first. f is its scheduler. The caller adds the nodes.
func (q Query) Select(f *mesos.FrameworkInfo, all []*mesos.Task) []Task {
	selected := []Task{}
	prefix := q.TaskPrefix()
	for _, t := range all {
		id := t.GetTaskId().GetValue()
		if !strings.HasPrefix(id, prefix) || t.GetFrameworkId().GetValue() != f.GetId().GetValue() || !q.Owns(f, id) {
			continue
		}

		task := describe(t)
		endedBefore := !task.Ended.IsZero() && task.Ended.Before(q.Since)
		startedAfter := !q.Until.IsZero() && hasStartStatus(t) && task.Started.After(q.Until)
		if !endedBefore && !startedAfter {
			selected = append(selected, task)
		}
	}
	slices.SortFunc(selected, compareStarts)
	return selected
}

// compareStarts sorts the tasks that have not started last.
func compareStarts(a, b Task) int {
	if a.Started.IsZero() != b.Started.IsZero() {
		return b.Started.Compare(a.Started)
	}
	return cmp.Or(a.Started.Compare(b.Started), strings.Compare(a.ID, b.ID))
}

// hasStartStatus reports whether a task's first status precedes its output. Health checks renew a TASK_RUNNING.
func hasStartStatus(t *mesos.Task) bool {
	return len(t.GetStatuses()) > 0 && t.GetStatuses()[0].GetState() == mesos.TaskState_TASK_STARTING
}

func describe(t *mesos.Task) Task {
	id := t.GetTaskId().GetValue()
	task := Task{
		ID: id, Agent: t.GetAgentId().GetValue(), Ended: EndOf(t),
		Sandbox: SandboxPath(t.GetFrameworkId().GetValue(), cmp.Or(t.GetExecutorId().GetValue(), id)),
		State:   strings.ToLower(strings.TrimPrefix(t.GetState().String(), "TASK_")),
	}
	if len(t.GetStatuses()) > 0 {
		task.Started = timeOf(t.GetStatuses()[0])
	}

	// The ID of a custom executor ends with that of its only task. Any other executor is that of a pod.
	if executor := t.GetExecutorId().GetValue(); executor != "" && !strings.HasSuffix(executor, id) {
		task.Sandbox += "/tasks/" + id
	}
	return task
}

// SandboxPath returns the path of the latest sandbox of an executor.
func SandboxPath(framework, executor string) string {
	return fmt.Sprintf("/frameworks/%s/executors/%s/runs/latest", framework, executor)
}

// EndOf returns when a task terminated, or the zero time.
func EndOf(t *mesos.Task) time.Time {
	statuses := t.GetStatuses()
	if len(statuses) == 0 || !statuses[len(statuses)-1].GetState().Terminal() {
		return time.Time{}
	}
	return timeOf(statuses[len(statuses)-1])
}

func timeOf(s *mesos.TaskStatus) time.Time {
	return time.UnixMilli(int64(s.GetTimestamp() * 1000)).UTC()
}
