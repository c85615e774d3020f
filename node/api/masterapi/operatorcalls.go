package masterapi

import (
	"context"
	"net/http"
	"strings"
	"time"

	"muster/node/api"
	"muster/node/api/encode"
	"muster/node/feature"
	"muster/node/link"
	"muster/node/users/auth"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/view"
)

// Views provides the leader's view of the cluster. The returned views must not be modified.
type Views interface {
	Snapshot(ctx context.Context) (*view.View, error)
	Watch(ctx context.Context) (w *link.Watch, done func(), err error)
}

// readWait is how long a read request waits for the cluster view. The wait is extended while the view is being
// transferred.
const readWait = 5 * time.Second

// call serves POST /api/v1 of the master.
func (m *masterAPI) call(w http.ResponseWriter, r *http.Request) error {
	var call master.Call
	if err := api.ReadCall(w, r, "Call", &call); err != nil {
		return err
	}
	if field := api.MissingField(&call); field != "" {
		return api.Errorf(http.StatusBadRequest, "Failed to validate master::Call: Expecting '%s' to be present", field)
	}
	out, err := api.ResponseCodec(r)
	if err != nil {
		return err
	}
	if reads := callReadsView(call.GetType()); reads && m.mustRelay(r) {
		return m.relayCall(w, r, call.GetType())
	} else if !reads && m.cfg.Confined != nil && auth.FromMesh(r) {
		return errNotRelayable
	}
	switch call.GetType() {
	case master.Call_UNKNOWN:
		return api.Errorf(http.StatusNotImplemented, "UNKNOWN is not supported")
	case master.Call_SUBSCRIBE:
		return m.subscribe(w, r, out)
	case master.Call_GET_TASKS:
		return m.getTasks(w, r, out)
	case master.Call_SET_LOGGING_LEVEL:
		return m.cfg.SetLogLevel(w, r, call.GetSetLoggingLevel())
	}
	if write := stateWriters[call.GetType()]; write != nil {
		return m.writeStateResponse(w, r, out, call.GetType(), write)
	}
	if strings.HasPrefix(call.GetType().String(), "GET_") || call.GetType() == master.Call_LIST_FILES || call.GetType() == master.Call_READ_FILE {
		response, err := m.response(r, &call)
		if err != nil {
			return err
		}
		response.Type = responseType(call.GetType())
		return api.WriteMessage(w, out, response)
	}
	// The leader authorizes the call. Some calls pass there if their list of objects is empty or unknown.
	if g, isUser := m.cfg.ACLs.Grant(feature.Principal(r)); isUser && !g.MayOperate(call.GetType()) {
		return api.Errorf(http.StatusForbidden, "User '%s' is not authorized to call %s (role: %s)",
			feature.Principal(r), call.GetType(), g)
	}
	reply, err := m.gateway.OperatorCall(r.Context(), feature.Principal(r), &protocol.Operate{Call: &call})
	if err != nil {
		return err
	}
	if reply.Operator != nil {
		return api.WriteMessage(w, out, reply.Operator)
	}
	writeReply(w, reply)
	return nil
}

// writeStateResponse responds to one of the calls whose response grows with the cluster.
func (m *masterAPI) writeStateResponse(w http.ResponseWriter, r *http.Request, out api.Codec, call master.Call_Type, write func(encode.MessageWriter, *view.View)) error {
	body, done, err := m.encodeView(r, call.String()+" "+out.MediaType, func(e *encode.Cache, v *view.View) ([][]byte, error) {
		if call == master.Call_GET_STATE || call == master.Call_GET_FRAMEWORKS {
			v = v.ItemizeReservations()
		}
		t := encode.NewMessageWriter(out.MediaType == api.MediaProtobuf, e)
		t.Put(t.Fields(nil, &master.Response{Type: responseType(call)}))
		t.Message(encode.FieldOf(&master.Response{}, strings.ToLower(call.String())), func() { write(t, m.cfg.Visibility(r).Filter(v)) })
		return t.Body(), nil
	})
	if err != nil {
		return err
	}
	defer done()
	api.WriteBody(w, http.StatusOK, out.MediaType, body...)
	return nil
}

// responseType returns the response type that has the same name as the call type.
func responseType(t master.Call_Type) *master.Response_Type {
	return master.Response_Type(master.Response_Type_value[t.String()]).Enum()
}

// response builds the response to a read call whose result is small, from either local data or the cluster view.
func (m *masterAPI) response(r *http.Request, call *master.Call) (*master.Response, error) {
	files := m.files.ForRequest(r)
	switch call.GetType() {
	case master.Call_GET_HEALTH:
		return &master.Response{GetHealth: &master.Response_GetHealth{Healthy: new(true)}}, nil
	case master.Call_GET_VERSION:
		return &master.Response{GetVersion: &master.Response_GetVersion{VersionInfo: m.cfg.Version}}, nil
	case master.Call_GET_FLAGS:
		return &master.Response{GetFlags: &master.Response_GetFlags{Flags: api.FlagList(m.cfg.Flags)}}, m.cfg.Authorize(r, acl.ViewFlags)
	case master.Call_GET_METRICS:
		if err := m.cfg.AuthorizeMetrics(r); err != nil {
			return nil, err
		}
		values, err := m.cfg.MetricValues(r, m.metrics)
		return &master.Response{GetMetrics: &master.Response_GetMetrics{Metrics: api.MetricList(values)}}, err
	case master.Call_GET_LOGGING_LEVEL:
		return &master.Response{GetLoggingLevel: &master.Response_GetLoggingLevel{Level: new(m.cfg.Verbosity.Level())}}, nil
	case master.Call_LIST_FILES:
		infos, err := files.List(call.GetListFiles().GetPath())
		return &master.Response{ListFiles: &master.Response_ListFiles{FileInfos: infos}}, err
	case master.Call_READ_FILE:
		rf := call.GetReadFile()
		size, data, err := files.Read(rf.GetPath(), rf.GetOffset(), rf.Length)
		return &master.Response{ReadFile: &master.Response_ReadFile{Size: &size, Data: data}}, err
	}
	v, err := snapshot(r.Context(), m.views)
	if err != nil {
		return nil, err
	}
	return m.responseFromView(r, call.GetType(), m.cfg.Visibility(r).Filter(v))
}

// responseFromView builds the response to a read call from the cluster view. It omits objects that the caller may not
// view.
func (m *masterAPI) responseFromView(r *http.Request, call master.Call_Type, v *view.View) (*master.Response, error) {
	out := &master.Response{}
	switch call {
	case master.Call_GET_MASTER:
		out.GetMaster = v.GetMaster()
	case master.Call_GET_OPERATIONS:
		out.GetOperations = v.GetOperations()
	case master.Call_GET_ROLES:
		out.GetRoles = v.GetRoles()
		out.GetRoles.Roles = visible(m.cfg, r, acl.ViewRoles, out.GetRoles.Roles, (*mesos.Role).GetName)
	case master.Call_GET_WEIGHTS:
		out.GetWeights = v.GetWeights()
		out.GetWeights.WeightInfos = visible(m.cfg, r, acl.ViewRoles, out.GetWeights.WeightInfos, (*mesos.WeightInfo).GetRole)
	case master.Call_GET_QUOTA:
		out.GetQuota = v.GetQuota()
		out.GetQuota.Status = visibleQuota(m.cfg, r, out.GetQuota.Status)
	case master.Call_GET_MAINTENANCE_STATUS:
		out.GetMaintenanceStatus = v.GetMaintenanceStatus()
		return out, m.cfg.Authorize(r, acl.GetMaintenanceStatuses)
	case master.Call_GET_MAINTENANCE_SCHEDULE:
		out.GetMaintenanceSchedule = v.GetMaintenanceSchedule()
		return out, m.cfg.Authorize(r, acl.GetMaintenanceSchedules)
	}
	return out, nil
}
