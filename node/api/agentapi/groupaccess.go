package agentapi

import (
	"cmp"
	"net/http"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/state"
	"muster/node/api"
	"muster/offers/acl"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
)

// groupTask returns the task that runs in a container, or in its parent if the container is a session. It returns an
// error unless the task belongs to the grant's group.
func groupTask(g acl.Grant, a *state.Agent, id *mesos.ContainerID) (*state.Task, error) {
	for _, t := range a.Tasks {
		if t.ContainerID != id.Path() && (id.GetParent() == nil || t.ContainerID != id.GetParent().Path()) {
			continue
		}
		if !g.CoversTask(t.Framework, t.Task.GetTaskId().GetValue()) {
			break
		}
		return t, nil
	}
	return nil, api.Errorf(http.StatusForbidden, "Container %s is not that of a task in group %s", id.Path(), g.Group)
}

// authorizeGroupEntry lets a user in a group only into the containers of tasks that the user could have deployed.
func (h *agentAPI) authorizeGroupEntry(r *http.Request, g acl.Grant, id *mesos.ContainerID) error {
	t, err := groupTask(g, h.agent.State(), id)
	if err != nil {
		return err
	}
	return h.cfg.GroupEntry.Authorize(r, g.Group, t.Framework.GetId().GetValue(), t.ExecutorID)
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
