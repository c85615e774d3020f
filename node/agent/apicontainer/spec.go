package apicontainer

import (
	"fmt"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/node/agent/outputs"
	"muster/node/agent/sandbox"
	"muster/node/agent/spec"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
	"muster/offers/resource"
)

// spec returns the specification with which a container is started.
func (s *Containers) spec(c *container) (isolate.Spec, error) {
	id := c.launch.GetContainerId()
	all, err := resource.FromProto(c.launch.GetResources())
	if err != nil {
		return isolate.Spec{}, fmt.Errorf("resources: %w", err)
	}
	r := isolate.Spec{
		ID:          c.id(),
		Command:     c.launch.GetCommand(),
		Container:   c.launch.GetContainer(),
		Sandbox:     c.launch.GetDirectory(),
		Resources:   all,
		Limits:      spec.Limits(c.launch.GetLimits()),
		HiddenPaths: s.HiddenPaths,
		Terminal:    c.launch.GetContainer().GetTtyInfo() != nil,
		Streams:     c.session,
		Debug:       c.session,
	}
	if s.Host.SwitchUser {
		r.User = c.launch.GetUser()
	}
	env := s.Host.Environment(c.launch.GetDirectory(), c.path, c.launch.GetUser())
	spec.AddVariables(env, c.launch.GetCommand()) // the call's variables take precedence
	r.Env = spec.EnvList(env)
	if id.GetParent() == nil || isolate.NeedsNetworkNamespace(r.Container) && !r.Debug {
		r.Hostname = r.Container.GetHostname()
	}
	if id.GetParent() == nil {
		return r, nil
	}
	parent, known := s.find(id.GetParent())
	if !known || !parent.Running {
		// Clients expect this exact Mesos message.
		return isolate.Spec{}, fmt.Errorf("Parent container %s has ended", id.GetParent().Path())
	}
	r.Parent, r.ParentSandbox, r.TopLevelSandbox = parent.ID, parent.Directory, c.outermost()
	if r.Debug {
		// Leave these fields empty. A debug session inherits the parent's actual settings, which an image may have
		// changed, and its output goes to the client.
		r.Sandbox, r.User = "", ""
		if s.Host.SwitchUser {
			r.User = c.launch.GetCommand().GetUser()
		}
		own := make(map[string]string)
		spec.AddVariables(own, c.launch.GetCommand())
		r.Env = spec.EnvList(own)
	}
	spec.ShareLimits(&r, c.launch.GetContainer())
	sandbox.MountParentVolumes(&r, parent.Directory, parent.Volumes)
	return r, nil
}

// terminated converts a container's exit to a Mesos WaitContainer response. The container's launch record may be nil.
func terminated(l *checkpoint.Container, exit isolate.Exit) *agentv1.Response_WaitContainer {
	t := &agentv1.Response_WaitContainer{}
	if !exit.Lost {
		t.ExitStatus = new(int32(exit.Code<<8 | exit.Signal)) // encoded as in wait(2)
	}
	clean := exit.Code == 0 && exit.Signal == 0
	switch {
	case exit.OOM && !clean:
		t.State, t.Reason = mesos.TaskState_TASK_FAILED.Enum(), mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY.Enum()
		t.Message = new(fmt.Sprintf("Memory limit exceeded, %s", spec.DescribeExit(exit)))
		if set, err := resource.FromProto(l.GetResources()); err == nil && set.Scalar("mem") > 0 {
			t.Limitation = &mesos.TaskResourceLimitation{Resources: set.Named("mem").Unallocate().Proto()}
		}
	case exit.Message != "":
		t.Message = &exit.Message
	}
	return t
}

// outputs returns the files that receive a container's output.
func (s *Containers) outputs(c *container) []outputs.File {
	if c.session {
		return nil
	}
	return s.Logs.Files(c.outermost(), c.launch.GetDirectory(), spec.Variables(c.launch.GetCommand()))
}
