package agentapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/node/agent"
	"muster/node/agent/apicontainer"
	"muster/node/api"
	"muster/offers/acl"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
	"muster/offers/resource"
)

// Containers manages the containers of this node's agent. It implements the calls that launch, wait for, kill and
// remove them.
type Containers interface {
	LaunchSession(ctx context.Context, call *agentv1.Call_LaunchContainer) (known bool, err error)
	ContainerID(ctx context.Context, id *mesos.ContainerID) (isolate.ID, error)
	LaunchContainer(ctx context.Context, call *agentv1.Call_LaunchContainer) (known bool, err error)
	WaitContainer(ctx context.Context, id *mesos.ContainerID) (*agentv1.Response_WaitContainer, error)
	KillContainer(ctx context.Context, id *mesos.ContainerID, signal int) error
	RemoveContainer(ctx context.Context, id *mesos.ContainerID) error
}

// containerCalls maps the container calls to their handlers. The older *_NESTED_* calls apply only to nested
// containers.
var containerCalls = map[agentv1.Call_Type]func(h *agentAPI, w http.ResponseWriter, r *http.Request, call *agentv1.Call) error{
	agentv1.Call_LAUNCH_NESTED_CONTAINER_SESSION: (*agentAPI).launchSession,
	agentv1.Call_ATTACH_CONTAINER_OUTPUT:         (*agentAPI).attachOutput,
	agentv1.Call_LAUNCH_NESTED_CONTAINER:         (*agentAPI).launchContainer,
	agentv1.Call_LAUNCH_CONTAINER:                (*agentAPI).launchContainer,
	agentv1.Call_WAIT_NESTED_CONTAINER:           (*agentAPI).waitContainer,
	agentv1.Call_WAIT_CONTAINER:                  (*agentAPI).waitContainer,
	agentv1.Call_KILL_NESTED_CONTAINER:           (*agentAPI).killContainer,
	agentv1.Call_KILL_CONTAINER:                  (*agentAPI).killContainer,
	agentv1.Call_REMOVE_NESTED_CONTAINER:         (*agentAPI).removeContainer,
	agentv1.Call_REMOVE_CONTAINER:                (*agentAPI).removeContainer,
}

func (h *agentAPI) launchContainer(w http.ResponseWriter, r *http.Request, call *agentv1.Call) error {
	launch := call.GetLaunchContainer()
	if c := call.GetLaunchNestedContainer(); call.GetType() == agentv1.Call_LAUNCH_NESTED_CONTAINER {
		launch = &agentv1.Call_LaunchContainer{ContainerId: c.GetContainerId(), Command: c.GetCommand(), Container: c.GetContainer()}
	}
	if err := validLaunch(call, launch); err != nil {
		return err
	}
	if err := h.mayLaunch(r, launch, acl.LaunchNestedAs, acl.LaunchNestedUnder); err != nil {
		return err
	}
	known, err := h.agent.LaunchContainer(clearDeadlines(w, r), launch)
	code := http.StatusOK
	if known {
		code = http.StatusAccepted
	}
	return writeResult(w, code, err)
}

func (h *agentAPI) waitContainer(w http.ResponseWriter, r *http.Request, call *agentv1.Call) error {
	id := cmp.Or(call.GetWaitContainer().GetContainerId(), call.GetWaitNestedContainer().GetContainerId())
	if err := h.checkContainerCall(r, call, id, acl.WaitNested, acl.WaitStandalone); err != nil {
		return err
	}
	out, err := api.ResponseCodec(r)
	if err != nil {
		return err
	}
	t, err := h.agent.WaitContainer(clearDeadlines(w, r), id)
	if err != nil {
		return containerError(err)
	}
	response := &agentv1.Response{Type: agentv1.Response_WAIT_CONTAINER.Enum(), WaitContainer: t}
	if call.GetType() == agentv1.Call_WAIT_NESTED_CONTAINER {
		response = &agentv1.Response{Type: agentv1.Response_WAIT_NESTED_CONTAINER.Enum(), WaitNestedContainer: &agentv1.Response_WaitNestedContainer{
			ExitStatus: t.ExitStatus, State: t.State, Reason: t.Reason, Limitation: t.Limitation, Message: t.Message,
		}}
	}
	return api.WriteMessage(w, out, response)
}

func (h *agentAPI) killContainer(w http.ResponseWriter, r *http.Request, call *agentv1.Call) error {
	kill := call.GetKillContainer()
	if c := call.GetKillNestedContainer(); call.GetType() == agentv1.Call_KILL_NESTED_CONTAINER {
		kill = &agentv1.Call_KillContainer{ContainerId: c.GetContainerId(), Signal: c.Signal}
	}
	if err := h.checkContainerCall(r, call, kill.GetContainerId(), acl.KillNested, acl.KillStandalone); err != nil {
		return err
	}
	number := *cmp.Or(kill.Signal, proto.Int32(9))
	if number < 1 || number > 64 {
		return invalidCall("'%s.signal' %d is not a signal", payload(call), number)
	}
	return writeResult(w, http.StatusOK, h.agent.KillContainer(r.Context(), kill.GetContainerId(), int(number)))
}

func (h *agentAPI) removeContainer(w http.ResponseWriter, r *http.Request, call *agentv1.Call) error {
	id := cmp.Or(call.GetRemoveContainer().GetContainerId(), call.GetRemoveNestedContainer().GetContainerId())
	if err := h.checkContainerCall(r, call, id, acl.RemoveNested, acl.RemoveStandalone); err != nil {
		return err
	}
	return writeResult(w, http.StatusOK, h.agent.RemoveContainer(r.Context(), id))
}

// writeResult writes the response for the result of a container call.
func writeResult(w http.ResponseWriter, code int, err error) error {
	if err != nil {
		return containerError(err)
	}
	api.WriteEmpty(w, code)
	return nil
}

// clearDeadlines removes the request's read and write deadlines, so that the call can take any amount of time. It
// returns the request's context, which is then canceled only if the client disconnects.
func clearDeadlines(w http.ResponseWriter, r *http.Request) context.Context {
	rc := http.NewResponseController(w)
	_ = rc.SetReadDeadline(time.Time{}) // fails only if deadlines are not supported
	_ = rc.SetWriteDeadline(time.Time{})
	return r.Context()
}

// containerError maps an agent error to an HTTP status. As in Mesos, removing a running container results in 500.
func containerError(err error) error {
	switch {
	case errors.Is(err, apicontainer.ErrUnknown):
		return api.Errorf(http.StatusNotFound, "%v", err)
	case errors.Is(err, apicontainer.ErrLaunch):
		return api.Errorf(http.StatusBadRequest, "%v", err)
	case errors.Is(err, agent.ErrStopped):
		return api.Errorf(http.StatusServiceUnavailable, "%v", err)
	}
	return err
}

func invalidCall(format string, args ...any) error {
	return api.Errorf(http.StatusBadRequest, "Failed to validate agent::Call: "+format, args...)
}

// maxContainerID is the maximum length of a ContainerID's value, in bytes. Mesos: src/slave/validation.cpp,
// MAX_CONTAINER_ID_LENGTH.
const maxContainerID = 242

// maxNesting is the kernel's limit on the nesting depth of PID namespaces.
const maxNesting = 32

// payload returns the name of the call's payload field. The field has the same name as the call type.
func payload(call *agentv1.Call) string { return strings.ToLower(call.GetType().String()) }

// validContainer validates the ID of a call's container and of all its parents. Mesos: src/slave/validation.cpp,
// validateContainerId.
func validContainer(call *agentv1.Call, id *mesos.ContainerID) error {
	field, depth := payload(call), 0
	for at, prefix := id, ""; at != nil; at, prefix = at.GetParent(), prefix+"'ContainerID.parent' is invalid: " {
		if why := wrongContainerID(at.GetValue()); why != "" {
			return invalidCall("'%s.container_id' is invalid: %s%s", field, prefix, why)
		}
		if depth++; depth > maxNesting {
			return invalidCall("'%s.container_id' is invalid: nested more than %d deep", field, maxNesting)
		}
	}
	if strings.Contains(field, "_nested_") && id.GetParent() == nil {
		return invalidCall("Expecting '%s.container_id.parent' to be present", field)
	}
	return nil
}

func wrongContainerID(value string) string {
	switch {
	case value == "":
		return "ID must not be empty"
	case len(value) > maxContainerID:
		return "'ContainerID.value' '" + value + "' exceeds the maximum length (242)"
	case strings.ContainsFunc(value, func(c rune) bool { return c <= ' ' || c == 0x7f || strings.ContainsRune(`./\`, c) }):
		return "'ContainerID.value' '" + value + "' contains invalid characters"
	}
	return ""
}

// validLaunch validates a request to launch a container. Mesos: src/slave/validation.cpp, call::validate,
// LAUNCH_CONTAINER.
func validLaunch(call *agentv1.Call, c *agentv1.Call_LaunchContainer) error {
	if err := validContainer(call, c.GetContainerId()); err != nil {
		return err
	}
	field := payload(call)
	set, err := resource.FromProto(c.GetResources())
	if err != nil {
		return invalidCall("Invalid resources: %v", err)
	}
	if set.Scalar("gpus")%resource.Milli != 0 {
		return invalidCall("Invalid GPU resources: The 'gpus' resource must be an unsigned integer")
	}
	linux := c.GetContainer().GetLinuxInfo()
	asked := linux != nil && linux.ShareCgroups != nil
	parent := c.GetContainerId().GetParent()
	switch deep := parent.GetParent() != nil; {
	case parent == nil:
		return validStandalone(field, c, asked && linux.GetShareCgroups())
	case deep && len(c.GetResources()) > 0:
		return invalidCall("'%s' is invalid: containers nested at the second level or greater cannot specify resources", field)
	case deep && len(c.GetLimits()) > 0:
		return invalidCall("'%s' is invalid: containers nested at the second level or greater cannot specify resource limits", field)
	case deep && asked && !linux.GetShareCgroups():
		return invalidCall("'%s' is invalid: containers nested at the second level or greater cannot set 'share_cgroups' to 'false'", field)
	}
	return nil
}

// validStandalone validates a standalone container, which belongs to no framework and uses resources that are not part
// of any offer.
func validStandalone(field string, c *agentv1.Call_LaunchContainer, shares bool) error {
	for _, r := range c.GetResources() {
		switch {
		case len(r.GetReservations()) > 0 || r.GetReservation() != nil || r.GetRole() != "" && r.GetRole() != "*":
			return invalidCall("'%s.resources' must be unreserved", field)
		case r.GetDisk().GetPersistence() != nil:
			return invalidCall("'%s.resources' may not use persistent volumes", field)
		case r.GetRevocable() != nil:
			return invalidCall("'%s.resources' must be non-revocable", field)
		}
	}
	if shares {
		return invalidCall("'%s' is invalid: containers without a parent cannot set 'share_cgroups' to 'true'", field)
	}
	return nil
}
