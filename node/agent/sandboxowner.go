package agent

import (
	"path"
	"slices"

	"muster/node/agent/state"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/tenant"
)

// launchRecord returns the parts of an executor's tasks that a group's policy examines, without the values of secrets.
// It returns nil if the tasks are in no group.
func launchRecord(tasks []*workload.Task) *protocol.RunTask {
	if len(tasks) == 0 || len(path.Dir(tenant.PathOfTask(tasks[0].Framework.Info, tasks[0].Key.Task))) <= 1 {
		return nil
	}
	record := &protocol.RunTask{Framework: tasks[0].Framework.Info}
	if e := tasks[0].Executor; !e.IsCommandTask() {
		record.Executor = e.Info().Told()
	}
	for _, t := range tasks {
		info := t.Info()
		record.Tasks = append(record.Tasks, &mesos.TaskInfo{
			TaskId: info.TaskId, Labels: info.Labels, InitSteps: info.InitSteps,
			Command: info.Command.Told(), Container: info.Container.Told(),
		})
	}
	return record
}

// SandboxTasks returns the tasks that run or ran in an executor's sandbox. For a task that has finished long ago, it
// returns only a part of its description, and only if it is in a group.
func (a *Agent) SandboxTasks(framework, executor string) []*state.Task {
	s := a.published.Read()
	tasks := slices.DeleteFunc(slices.Concat(s.Tasks, s.Completed), func(t *state.Task) bool {
		return t.Framework.GetId().GetValue() != framework || t.ExecutorID != executor
	})
	if len(tasks) > 0 {
		return tasks
	}
	launch := a.sandboxes.Launch(framework, executor)
	for _, info := range launch.GetTasks() {
		tasks = append(tasks, &state.Task{
			Task: &mesos.Task{TaskId: info.TaskId}, Info: info, Framework: launch.Framework, Executor: launch.Executor,
		})
	}
	return tasks
}

// SandboxFramework returns the framework of SandboxTasks, or nil.
func (a *Agent) SandboxFramework(framework, executor string) *mesos.FrameworkInfo {
	if tasks := a.SandboxTasks(framework, executor); len(tasks) > 0 {
		return tasks[0].Framework
	}
	return nil
}
