package agentapi

import (
	"cmp"
	"net/http"
	"slices"

	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/feature"
	"muster/node/users/auth"
	"muster/offers/acl"
	"muster/offers/acl/mask"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
	"muster/offers/view"
)

// visibleAgent returns the agent's state filtered to the objects that the caller may view, and masked if necessary.
func visibleAgent(see api.Visibility, a *state.Agent) *state.Agent {
	if see.Masked() {
		a = maskedAgent(a)
	}
	if see.Unrestricted() {
		return a
	}
	out := *a
	if see.LimitedToGroup() {
		out.Agent, out.Operations = view.HideReservationsIn(a.Agent, see.HidesReservation), nil
	}
	out.Frameworks = slices.DeleteFunc(slices.Clone(a.Frameworks), func(f *mesos.FrameworkInfo) bool { return !see.Framework(f) })
	task := func(t *state.Task) bool { return !see.Framework(t.Framework) || !see.Task(t.Framework, t.Task) }
	out.Tasks, out.Completed = slices.DeleteFunc(slices.Clone(a.Tasks), task), slices.DeleteFunc(slices.Clone(a.Completed), task)
	executor := func(e *state.Executor) bool { return !see.Framework(e.Framework) || !see.Executor(e.Framework, e.Info) }
	out.Executors, out.CompletedExecutors = slices.DeleteFunc(slices.Clone(a.Executors), executor), slices.DeleteFunc(slices.Clone(a.CompletedExecutors), executor)
	return &out
}

// maskedAgent returns a copy of the agent's state with masked tasks and executors.
func maskedAgent(a *state.Agent) *state.Agent {
	out := *a
	out.Tasks, out.Completed = maskedTasks(a.Tasks), maskedTasks(a.Completed)
	out.Executors, out.CompletedExecutors = maskedExecutors(a.Executors), maskedExecutors(a.CompletedExecutors)
	return &out
}

func maskedTasks(tasks []*state.Task) (out []*state.Task) {
	for _, t := range tasks {
		c := *t
		c.Task = mask.Task(t.Task)
		c.Executor = mask.Executor(t.Executor)
		c.Info = &mesos.TaskInfo{Command: mask.Command(t.Info.GetCommand().Told())} // responses show no other field
		out = append(out, &c)
	}
	return out
}

func maskedExecutors(executors []*state.Executor) (out []*state.Executor) {
	for _, e := range executors {
		c := *e
		c.Info = mask.Executor(e.Info)
		out = append(out, &c)
	}
	return out
}

// visibleContainers returns the agent's state filtered to the containers that the caller may view.
func visibleContainers(see api.Visibility, a *state.Agent) *state.Agent {
	out := *a
	out.Tasks = slices.DeleteFunc(slices.Clone(a.Tasks), func(t *state.Task) bool {
		return !see.Allows(acl.ViewContainers, cmp.Or(t.Executor.GetCommand().GetUser(), t.Task.GetUser(), t.Framework.GetUser()))
	})
	out.Executors = slices.DeleteFunc(slices.Clone(a.Executors), func(e *state.Executor) bool {
		return !see.Allows(acl.ViewContainers, api.ExecutorUser(e.Framework, e.Info))
	})
	out.Containers = slices.DeleteFunc(slices.Clone(a.Containers), func(c *state.Container) bool {
		do := acl.ViewContainers
		if c.ID.GetParent() == nil {
			do = acl.ViewStandalone
		}
		return !see.Allows(do, userOf(a, c.ID.Chain()[0]))
	})
	return &out
}

// userOf returns the user that a top-level container runs as, or "" if there is no such container.
func userOf(a *state.Agent, container string) string {
	for _, e := range a.Executors {
		if e.ContainerID == container {
			return cmp.Or(api.ExecutorUser(e.Framework, e.Info), "root")
		}
	}
	for _, t := range a.Tasks {
		if t.ContainerID == container {
			return cmp.Or(t.Task.GetUser(), t.Framework.GetUser(), "root")
		}
	}
	for _, c := range a.Containers {
		if c.ID.GetParent() == nil && c.ID.GetValue() == container {
			return cmp.Or(c.User, "root")
		}
	}
	return ""
}

// checkContainerCall validates the container ID of a call and authorizes the call. It checks the ACL action `nested` if
// the container has a parent, and the action `alone` otherwise.
func (h *agentAPI) checkContainerCall(r *http.Request, call *agentv1.Call, id *mesos.ContainerID, nested, alone acl.Action) error {
	if err := validContainer(call, id); err != nil {
		return err
	}
	return h.authorizeContainer(r, id, nested, alone)
}

func (h *agentAPI) authorizeContainer(r *http.Request, id *mesos.ContainerID, nested, alone acl.Action) error {
	if h.executor != "" {
		return h.ownContainer(id)
	}
	reportTask(r, h.agent.State(), id)
	if h.cfg.ACLs == nil {
		return nil
	}
	if g, _ := h.cfg.ACLs.Grant(feature.Principal(r)); g.Group != "" {
		if err := h.authorizeGroupEntry(r, g, id); err != nil {
			return err
		}
	}
	do, users := nested, []string(nil)
	if id.GetParent() == nil {
		do = alone
	}
	if user := userOf(h.agent.State(), id.Chain()[0]); user != "" { // "" means that there is no such container
		users = append(users, user)
	}
	return h.cfg.Authorize(r, do, users...)
}

// reportTask names the task of a container, or of its parent, in the audit log.
func reportTask(r *http.Request, a *state.Agent, id *mesos.ContainerID) {
	for _, t := range a.Tasks {
		if t.ContainerID == id.Path() || id.GetParent() != nil && t.ContainerID == id.GetParent().Path() {
			feature.ReportChanged(r.Context(), t.Task.GetTaskId().GetValue())
		}
	}
}

// mayLaunch returns an error unless the caller is authorized to launch the container.
func (h *agentAPI) mayLaunch(r *http.Request, call *agentv1.Call_LaunchContainer, as, under acl.Action) error {
	if h.executor != "" {
		return h.checkExecutorLaunch(call)
	}
	user := call.GetCommand().GetUser()
	if call.GetContainerId().GetParent() == nil {
		as = acl.LaunchStandalone
	} else {
		if err := h.authorizeContainer(r, call.GetContainerId(), under, ""); err != nil {
			return err
		}
		if g, _ := h.cfg.ACLs.Grant(feature.Principal(r)); g.Group != "" {
			if err := checkGroupSession(g, h.agent.State(), call); err != nil {
				return err
			}
		}
		user = cmp.Or(user, userOf(h.agent.State(), call.GetContainerId().Chain()[0]))
	}
	if err := h.cfg.ACLs.AuthorizeLaunch(feature.Principal(r), as, user); err != nil {
		return api.Errorf(http.StatusForbidden, "%v", err)
	}
	return nil
}

// ownContainer permits an executor to access only containers that are nested, at any depth, in the executor's own
// container.
// Mesos: src/authorizer/local/authorizer.cpp, LocalImplicitExecutorObjectApprover.
func (h *agentAPI) ownContainer(id *mesos.ContainerID) error {
	if id.GetParent() == nil || id.Chain()[0] != h.executor {
		return api.Errorf(http.StatusForbidden, "Container %s is not nested in the calling executor's container", id.Path())
	}
	return nil
}

// checkExecutorLaunch authorizes an executor to launch a nested container. In addition to the ownContainer check, a
// non-root executor may not switch users or add capabilities, because the ACLs approved only the executor's own user.
// Mesos does not check this.
func (h *agentAPI) checkExecutorLaunch(call *agentv1.Call_LaunchContainer) error {
	own := ""
	for _, e := range h.agent.State().Executors {
		if e.ContainerID == h.executor {
			own = api.ExecutorUser(e.Framework, e.Info)
		}
	}
	linux := call.GetContainer().GetLinuxInfo()
	switch user := call.GetCommand().GetUser(); {
	case own == "root":
	case user != "" && user != own:
		return api.Errorf(http.StatusForbidden, "An executor that runs as %q may not launch containers as %q", own, user)
	case linux.GetEffectiveCapabilities() != nil || linux.GetCapabilityInfo() != nil:
		return api.Errorf(http.StatusForbidden, "An executor that runs as %q may not give containers capabilities", own)
	}
	return h.ownContainer(call.GetContainerId())
}

// orExecutor returns a handler that serves calls from executors and passes all other requests to next. An executor is
// recognized by its token or by the container that the request comes from.
func (h *agentAPI) orExecutor(next http.Handler) api.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		container, known, err := h.callingExecutor(r)
		if err != nil {
			return err
		}
		if !known {
			next.ServeHTTP(w, r)
			return nil
		}
		own := *h
		own.executor = container
		return own.call(w, r)
	}
}

// callingExecutor returns the container of the calling executor, if the caller is an executor.
func (h *agentAPI) callingExecutor(r *http.Request) (container string, known bool, err error) {
	token, _ := auth.BearerToken(r)
	if container, known = h.agent.TokenOwner(token); known || h.cfg.Authenticates() && !h.cfg.TrustContainers {
		return container, known, nil
	}
	if container, err = h.cfg.CallingContainer(r); err == nil {
		_, _, known = h.agent.ExecutorIn(container)
	}
	return container, known, err
}

// readByExecutor returns a handler that lets executors read an endpoint of their own agent without credentials. Some
// executors do this to find the other tasks on the agent. All other requests are passed to next.
func (h *agentAPI) readByExecutor(all, next http.Handler) api.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		to := next // the next handler rejects callers that cannot be identified
		if _, known, err := h.callingExecutor(r); err == nil && known {
			to = all
		}
		to.ServeHTTP(w, r)
		return nil
	}
}
