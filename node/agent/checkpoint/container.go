package checkpoint

import (
	"slices"
	"strings"

	"muster/offers/mesos/agent"
)

// APIContainer is the checkpointed state of a container that was launched through the agent API. An APIContainer is
// immutable; a change creates a new value.
type APIContainer struct {
	Launch *Container
	Exit   *agent.Response_WaitContainer // nil if no exit has been recorded
}

func (s *State) launchContainer(c *Container) {
	path := c.GetContainerId().Path()
	known := func(k *APIContainer) bool { return k.Launch.GetContainerId().Path() == path }
	if !slices.ContainsFunc(s.Containers, known) {
		s.Containers = append(s.Containers, &APIContainer{Launch: c})
	}
}

func (s *State) endContainer(e *ContainerEnded) {
	path := e.GetContainerId().Path()
	for i, c := range s.Containers {
		if c.Launch.GetContainerId().Path() == path {
			s.Containers[i] = &APIContainer{Launch: c.Launch, Exit: e.GetTermination()}
		}
	}
}

func (s *State) removeContainer(path string) {
	s.Containers = slices.DeleteFunc(s.Containers, func(c *APIContainer) bool {
		p := c.Launch.GetContainerId().Path()
		return p == path || strings.HasPrefix(p, path+".")
	})
}

func (c *APIContainer) records() []*Record {
	rs := []*Record{{Record: &Record_Container{c.Launch}}}
	if c.Exit != nil {
		rs = append(rs, &Record{Record: &Record_ContainerEnded{&ContainerEnded{ContainerId: c.Launch.GetContainerId(), Termination: c.Exit}}})
	}
	return rs
}
