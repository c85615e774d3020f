package masterapi

import (
	"net/http"
	"strconv"

	"muster/node/api"
	"muster/node/feature"
	"muster/node/gateway"
	"muster/offers/mesos/scheduler"
	"muster/offers/validate"
)

const streamHeader = "Mesos-Stream-Id"

// scheduler serves POST /api/v1/scheduler.
func (m *masterAPI) scheduler(w http.ResponseWriter, r *http.Request) error {
	var call scheduler.Call
	if err := api.ReadCall(w, r, "Call", &call); err != nil {
		return err
	}
	if err := validate.Call(&call); err != nil {
		return api.Errorf(http.StatusBadRequest, "Failed to validate scheduler::Call: %v", err)
	}
	if call.GetType() == scheduler.Call_SUBSCRIBE {
		return m.openSession(w, r, &call)
	}
	out, err := api.ResponseCodec(r)
	if err != nil && call.GetType() == scheduler.Call_RECONCILE_OPERATIONS {
		return err
	}
	reply, err := m.gateway.Call(r.Context(), feature.Principal(r), streamID(r), &call)
	if err != nil {
		return err
	}
	if reply.Scheduler != nil {
		return api.WriteMessage(w, out, reply.Scheduler)
	}
	writeReply(w, reply)
	return nil
}

// writeReply writes the leader's status code and message. A 2xx response has an empty body.
func writeReply(w http.ResponseWriter, reply gateway.Reply) {
	if reply.Code/100 == 2 {
		api.WriteEmpty(w, reply.Code)
		return
	}
	if reply.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(reply.RetryAfter)))
	}
	api.WriteBody(w, reply.Code, api.TextPlain, []byte(reply.Message))
}

func streamID(r *http.Request) *string {
	if len(r.Header.Values(streamHeader)) == 0 {
		return nil
	}
	return new(r.Header.Get(streamHeader))
}
