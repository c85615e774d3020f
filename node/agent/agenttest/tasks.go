package agenttest

import (
	"muster/offers/mesos"
	"muster/offers/resource"
)

// FrameworkInfo returns a framework with the ID "f" and the given capabilities.
func FrameworkInfo(capabilities ...mesos.FrameworkInfo_Capability_Type) *mesos.FrameworkInfo {
	f := &mesos.FrameworkInfo{User: new("nobody"), Name: new("test"), Id: &mesos.FrameworkID{Value: new("f")}}
	for _, c := range capabilities {
		f.Capabilities = append(f.Capabilities, &mesos.FrameworkInfo_Capability{Type: c.Enum()})
	}
	return f
}

// Command returns a command task. The task is addressed to the first agent that registers with a fake Leader.
func Command(id string) *mesos.TaskInfo {
	set, err := resource.Parse("cpus:0.1;mem:32")
	if err != nil {
		panic(err)
	}
	return &mesos.TaskInfo{
		Name: new(id), TaskId: &mesos.TaskID{Value: &id}, AgentId: &mesos.AgentID{Value: new("S0")},
		Resources: set.Allocate("*").Proto(), Command: &mesos.CommandInfo{Value: new("true")},
	}
}

// WithResources sets a task's resources and returns the task. text has the format of resource.Parse.
func WithResources(t *mesos.TaskInfo, text string) *mesos.TaskInfo {
	set, err := resource.Parse(text)
	if err != nil {
		panic(err)
	}
	t.Resources = set.Allocate("*").Proto()
	return t
}

// DefaultExecutor returns an executor of type DEFAULT, which runs a pod.
func DefaultExecutor(id string) *mesos.ExecutorInfo {
	set, err := resource.Parse("cpus:0.1;mem:32;disk:10")
	if err != nil {
		panic(err)
	}
	return &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: &mesos.ExecutorID{Value: &id},
		FrameworkId: &mesos.FrameworkID{Value: new("f")}, Resources: set.Allocate("*").Proto(),
	}
}

// ExecutorInfo returns a custom executor.
func ExecutorInfo(id string) *mesos.ExecutorInfo {
	set, err := resource.Parse("cpus:0.5;mem:64")
	if err != nil {
		panic(err)
	}
	return &mesos.ExecutorInfo{
		ExecutorId: &mesos.ExecutorID{Value: &id}, Resources: set.Allocate("*").Proto(),
		Command: &mesos.CommandInfo{Value: new("./executor")},
	}
}

// WithExecutor assigns a task to an executor and returns the task.
func WithExecutor(e *mesos.ExecutorInfo, t *mesos.TaskInfo) *mesos.TaskInfo {
	t.Command, t.Executor = nil, e
	return t
}
