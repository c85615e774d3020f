package masterapi

import (
	"net/http"

	"muster/node/api"
	"muster/node/feature"
	"muster/offers/protocol"
)

// kill serves POST /muster/v1/kill, with which an operator kills a single task. The body is a protocol.KillTask. Mesos
// has no equivalent, because its operators can only tear down a whole framework.
func (m *masterAPI) kill(w http.ResponseWriter, r *http.Request) error {
	var task protocol.KillTask
	if err := api.ReadCall(w, r, "KillTask", &task); err != nil {
		return err
	}
	switch {
	case task.FrameworkId == nil:
		return api.Errorf(http.StatusBadRequest, "Expecting 'framework_id' to be present")
	case task.TaskId == nil:
		return api.Errorf(http.StatusBadRequest, "Expecting 'task_id' to be present")
	}
	reply, err := m.gateway.OperatorCall(r.Context(), feature.Principal(r), &protocol.Operate{Kill: &task})
	if err != nil {
		return err
	}
	writeReply(w, reply)
	return nil
}
