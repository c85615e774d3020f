package taskclient

import (
	"fmt"

	"muster/cmd/muster/resolve"
	"muster/offers/mesos"
)

// Container returns the container of a running task.
func (f *Finder) Container(id string) (Container, error) {
	c, nodes := f.Cmd, f.Nodes
	t, err := f.Find(id)
	if err == nil && t.GetState() != mesos.TaskState_TASK_RUNNING {
		err = fmt.Errorf("task %s is in state %s: %s requires a running task", id, t.GetState(), c.Name())
	}
	if err != nil {
		if f.Framework == "" && !f.On.Filtered {
			err = explainServiceName(c.Context(), nodes, id, err)
		}
		return Container{}, err
	}
	NoteKubernetesPod(c, t)
	container := reportedContainer(t)
	agent, err := resolve.AgentClient(c, nodes, t.GetAgentId().GetValue())
	if err == nil && container == nil {
		return Container{}, fmt.Errorf("task %s has not reported a container ID", id)
	}
	return Container{agent, container}, err
}

// reportedContainer returns the ID of a task's container, or nil if the task has not reported one.
func reportedContainer(t *mesos.Task) *mesos.ContainerID {
	var container *mesos.ContainerID
	for _, s := range t.GetStatuses() {
		if found := s.GetContainerStatus().GetContainerId(); found != nil {
			container = found
		}
	}
	return container
}
