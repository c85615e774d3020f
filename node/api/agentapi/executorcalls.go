package agentapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/agent"
	"muster/node/agent/executorstream"
	"muster/node/api"
	"muster/node/users/auth"
	"muster/offers/mesos"
	executorv1 "muster/offers/mesos/executor"
)

// Executors manages the custom executors of this node's agent. In its methods, the token parameter is the request's
// bearer token, or "" if there is none.
type Executors interface {
	Subscribe(ctx context.Context, token string, call *executorv1.Call) (*executorstream.Stream, error)
	Unsubscribe(call *executorv1.Call, events *executorstream.Stream)
	Call(ctx context.Context, token string, call *executorv1.Call) error
	// TokenOwner returns the container ID of the executor to which the token was issued.
	TokenOwner(token string) (container string, known bool)
	// ExecutorIn returns the executor that runs in a container.
	ExecutorIn(container string) (framework, executor string, known bool)
}

// executorHeartbeatInterval is long, as in Mesos, because some clients fail on an event that they do not expect. Mesos:
// src/slave/constants.hpp, DEFAULT_EXECUTOR_HEARTBEAT_INTERVAL.
const executorHeartbeatInterval = 30 * time.Minute

const executorChallenge = `Bearer realm="mesos-agent-executor"`

var errNoExecutorToken = api.Errorf(http.StatusUnauthorized,
	"Authentication is required: send the token in MESOS_EXECUTOR_AUTHENTICATION_TOKEN as 'Authorization: Bearer'")

// executorCall serves POST /api/v1/executor. The checks and their order match Mesos. Mesos: src/slave/http.cpp,
// Http::executor.
func (h *agentAPI) executorCall(w http.ResponseWriter, r *http.Request) error {
	token := ""
	if h.executor != "" { // NewSocket has authenticated the request
		token, _ = auth.BearerToken(r)
	} else if h.cfg.Authenticates() {
		token, _ = auth.BearerToken(r)
		if _, known, _ := h.callingExecutor(r); !known { // a caller that cannot be identified is unknown
			w.Header().Set("WWW-Authenticate", executorChallenge)
			if _, err := h.cfg.Auth.Authenticate(r); errors.Is(err, auth.ErrToken) {
				return api.Errorf(http.StatusUnauthorized, "%v", err)
			}
			return errNoExecutorToken
		}
	}
	var call executorv1.Call
	if err := api.ReadCall(w, r, "Call", &call); err != nil {
		return err
	}
	if err := validExecutorCall(&call); err != nil {
		return err
	}
	if err := h.checkCallingExecutor(r, &call); err != nil {
		return err
	}
	switch call.GetType() {
	case executorv1.Call_SUBSCRIBE:
		return h.subscribe(w, r, token, &call)
	case executorv1.Call_HEARTBEAT:
		// Heartbeats are not validated, because some clients send them with wrong IDs.
	case executorv1.Call_UPDATE, executorv1.Call_MESSAGE:
		if err := h.agent.Call(r.Context(), token, &call); err != nil {
			return executorError(err)
		}
	default:
		return api.Errorf(http.StatusNotImplemented, "Received 'UNKNOWN' call")
	}
	api.WriteEmpty(w, http.StatusAccepted)
	return nil
}

// checkCallingExecutor rejects a call that comes from one executor's container but names a different executor. If
// the node has a credentials file, the caller is identified only by its token.
func (h *agentAPI) checkCallingExecutor(r *http.Request, call *executorv1.Call) error {
	container, err := h.cfg.CallingContainer(r)
	if err != nil || container == "" {
		return err
	}
	framework, executor, known := h.agent.ExecutorIn(container)
	if !known || framework != call.GetFrameworkId().GetValue() || executor != call.GetExecutorId().GetValue() {
		return api.Errorf(http.StatusForbidden, "This call comes from container %s, which is not that of executor '%s'", container, call.GetExecutorId().GetValue())
	}
	return nil
}

func (h *agentAPI) subscribe(w http.ResponseWriter, r *http.Request, token string, call *executorv1.Call) error {
	out, err := api.ResponseCodec(r)
	if err != nil {
		return err
	}
	events, err := h.agent.Subscribe(r.Context(), token, call)
	if err != nil {
		return executorError(err)
	}
	defer h.agent.Unsubscribe(call, events)
	stream := api.NewStream(w, out)
	if stream.Flush() != nil {
		return nil // the executor has disconnected
	}
	// Follow returns when the executor disconnects or reads too slowly.
	_ = stream.Follow(r.Context(), executorHeartbeatInterval, func(beat <-chan time.Time) ([]proto.Message, error) {
		next, err := events.Next(r.Context(), beat)
		if len(next) == 0 {
			return []proto.Message{&executorv1.Event{Type: executorv1.Event_HEARTBEAT.Enum()}}, err
		}
		return api.MessagesOf(next), err
	})
	return nil
}

func executorError(err error) error {
	switch {
	case errors.Is(err, agent.ErrUnknownFramework), errors.Is(err, agent.ErrUnknownExecutor):
		return api.Errorf(http.StatusBadRequest, "%v", err)
	case errors.Is(err, agent.ErrNotSubscribed), errors.Is(err, agent.ErrOtherExecutor):
		return api.Errorf(http.StatusForbidden, "%v", err)
	case errors.Is(err, agent.ErrStopped), errors.Is(err, agent.ErrTooManyUpdates):
		return api.Errorf(http.StatusServiceUnavailable, "%v", err)
	}
	return err
}

func invalidExecutorCall(format string, args ...any) error {
	return api.Errorf(http.StatusBadRequest, "Failed to validate Executor::Call: "+format, args...)
}

// validExecutorCall performs the stateless validation of an executor call. Mesos: src/common/validation.cpp,
// validateExecutorCall.
func validExecutorCall(call *executorv1.Call) error {
	lacks := api.MissingField(call)
	switch {
	case lacks == "type":
	case call.ExecutorId == nil:
		lacks = "executor_id"
	case call.FrameworkId == nil:
		lacks = "framework_id"
	}
	if lacks != "" {
		return invalidExecutorCall("Expecting '%s' to be present", lacks)
	}
	if call.GetType() == executorv1.Call_UPDATE {
		return validStatus(call, call.GetUpdate().GetStatus())
	}
	return nil
}

func validStatus(call *executorv1.Call, s *mesos.TaskStatus) error {
	who := call.GetExecutorId().GetValue()
	switch {
	case s.Uuid == nil:
		return invalidExecutorCall("Expecting 'uuid' to be present")
	case len(s.GetUuid()) != 16:
		return invalidExecutorCall("Not a valid UUID")
	case s.ExecutorId != nil && s.GetExecutorId().GetValue() != who:
		return invalidExecutorCall("ExecutorID in Call: %s does not match ExecutorID in TaskStatus: %s", who, s.GetExecutorId().GetValue())
	case s.GetSource() != mesos.TaskStatus_SOURCE_EXECUTOR:
		return invalidExecutorCall("Received Call from executor %s of framework %s with invalid source, expecting 'SOURCE_EXECUTOR'",
			who, call.GetFrameworkId().GetValue())
	case s.GetState() == mesos.TaskState_TASK_STAGING:
		return invalidExecutorCall("Received TASK_STAGING from executor %s of framework %s which is not allowed", who, call.GetFrameworkId().GetValue())
	}
	return nil
}
