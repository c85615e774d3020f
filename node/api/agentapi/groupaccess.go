package agentapi

import (
	"cmp"
	"net/http"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/state"
	"muster/node/api"
	"muster/offers/acl"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
)

// groupTask returns the task that runs in a container, or in its parent if the container is a session. It returns an
// error unless the task belongs to the grant's group and has no access to its node.
func groupTask(g acl.Grant, a *state.Agent, id *mesos.ContainerID) (*state.Task, error) {
	for _, t := range a.Tasks {
		if t.ContainerID != id.Path() && (id.GetParent() == nil || t.ContainerID != id.GetParent().Path()) {
			continue
		}
		if !g.CoversTask(t.Framework, t.Task.GetTaskId().GetValue()) {
			break
		}
		if !hasImage(t) && taskUser(t) != acl.UnprivilegedUser || reachesNode(t.Info.GetContainer()) {
			return nil, api.Errorf(http.StatusForbidden, "Task %s has access to its node, "+
				"which users that are limited to a group may not have", t.Task.GetTaskId().GetValue())
		}
		return t, nil
	}
	return nil, api.Errorf(http.StatusForbidden, "Container %s is not that of a task in group %s", id.Path(), g.Group)
}

// checkGroupSession limits the session of a user in a group to a plain command, optionally with a terminal.
func checkGroupSession(g acl.Grant, a *state.Agent, call *agentv1.Call_LaunchContainer) error {
	t, err := groupTask(g, a, call.GetContainerId())
	if err != nil {
		return err
	}
	command, container := call.GetCommand(), call.GetContainer()
	usesSecret := func(v *mesos.Environment_Variable) bool { return v.Secret != nil }
	switch user := cmp.Or(command.GetUser(), taskUser(t)); {
	case t.ContainerID != call.GetContainerId().GetParent().Path():
		return api.Errorf(http.StatusForbidden, "A session must be nested in the container of a task")
	case !hasImage(t) && user != taskUser(t):
		return api.Errorf(http.StatusForbidden, "The task has no image, so a session may not run as user %q", user)
	case len(command.GetUris()) > 0 || slices.ContainsFunc(command.GetEnvironment().GetVariables(), usesSecret),
		container != nil &&
			!proto.Equal(container, &mesos.ContainerInfo{Type: container.Type, TtyInfo: container.TtyInfo}):
		return api.Errorf(http.StatusForbidden, "Users that are limited to a group may not give a session "+
			"URIs, secrets or container settings other than a terminal")
	}
	return nil
}

func taskUser(t *state.Task) string { return cmp.Or(t.Task.GetUser(), t.Framework.GetUser()) }

func hasImage(t *state.Task) bool {
	c := t.Info.GetContainer()
	return c.GetDocker().GetImage() != "" || c.GetMesos().GetImage() != nil
}

// reachesNode reports whether a container has privileges or host paths. Only a user without a group can deploy one.
func reachesNode(c *mesos.ContainerInfo) bool {
	linux := c.GetLinuxInfo()
	return c.GetDocker().GetPrivileged() || linux.GetSeccomp() != nil || linux.GetEffectiveCapabilities() != nil ||
		slices.ContainsFunc(c.GetDocker().GetParameters(), func(p *mesos.Parameter) bool {
			return !acl.IsUnprivilegedParameter(p.GetKey())
		}) ||
		slices.ContainsFunc(c.GetVolumes(), func(v *mesos.Volume) bool {
			return path.IsAbs(v.GetHostPath()) || v.GetSource().GetHostPath() != nil
		})
}
