package claim

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/protocol"
)

// Launched returns the tasks of a launch as their agent will report them, and their executor, which may be nil.
func Launched(run *protocol.RunTask) (tasks []*mesos.Task, executor *mesos.ExecutorInfo) {
	for _, t := range run.GetTasks() {
		executor = cmp.Or(run.GetExecutor(), t.GetExecutor())
		tasks = append(tasks, &mesos.Task{
			Name: t.Name, TaskId: t.TaskId, FrameworkId: run.GetFramework().GetId(), AgentId: t.AgentId,
			ExecutorId: executor.GetExecutorId(), State: mesos.TaskState_TASK_STAGING.Enum(),
			Resources: t.Resources, Limits: t.Limits, Labels: t.Labels, Discovery: t.Discovery,
			Container: t.Container.Told(), HealthCheck: t.HealthCheck.Told(), KillPolicy: t.KillPolicy,
		})
	}
	return tasks, executor
}

// TrimTask returns the essential fields of a task, for a registration that would be too large otherwise.
func TrimTask(t *mesos.Task) *mesos.Task {
	return &mesos.Task{
		Name: t.Name, TaskId: t.TaskId, FrameworkId: t.FrameworkId, ExecutorId: t.ExecutorId, AgentId: t.AgentId,
		State: t.State, Resources: t.Resources, User: t.User, Limits: t.Limits,
		StatusUpdateState: t.StatusUpdateState, StatusUpdateUuid: t.StatusUpdateUuid,
	}
}

// TrimExecutor is TrimTask for an executor.
func TrimExecutor(e *mesos.ExecutorInfo) *mesos.ExecutorInfo {
	return &mesos.ExecutorInfo{Type: e.Type, ExecutorId: e.ExecutorId, FrameworkId: e.FrameworkId, Resources: e.Resources}
}

// trimmableSize is the size in bytes from which a task may be reported without its labels and container. The statuses
// of a task with an executor can reach any size, so such a task may always be trimmed.
const trimmableSize = 8 << 10

func appendTask(all []Claim, t *mesos.Task) []Claim {
	if t.GetExecutorId() != nil || proto.Size(t) > trimmableSize {
		all = append(all, Task(TrimTask(t)))
	}
	return append(all, Task(t))
}

func appendExecutor(all []Claim, e *mesos.ExecutorInfo) []Claim {
	return append(all, Executor(TrimExecutor(e)), Executor(e))
}

// ImagesLabel is the task label that lists, separated by spaces, the images that a custom executor pulls for the task.
// A confined node can download a pushed image only if a task names it.
const ImagesLabel = "muster.images"
