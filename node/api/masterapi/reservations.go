package masterapi

import (
	"net/http"
	"net/url"

	"muster/node/api"
	"muster/node/feature"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
)

// conversion describes a pre-v1 operator endpoint that reserves or unreserves resources, or creates or destroys
// volumes.
type conversion struct {
	field string // the form field that holds a JSON array of resources
	call  func(agent *mesos.AgentID, rs, source []*mesos.Resource) *master.Call
}

// conversions maps each endpoint to the equivalent v1 call. Mesos: src/master/http.cpp, Master::Http::reserve and the
// related functions.
var conversions = map[string]conversion{
	"/reserve": {"resources", func(agent *mesos.AgentID, rs, source []*mesos.Resource) *master.Call {
		return &master.Call{Type: master.Call_RESERVE_RESOURCES.Enum(), ReserveResources: &master.Call_ReserveResources{AgentId: agent, Resources: rs, Source: source}}
	}},
	"/unreserve": {"resources", func(agent *mesos.AgentID, rs, _ []*mesos.Resource) *master.Call {
		return &master.Call{Type: master.Call_UNRESERVE_RESOURCES.Enum(), UnreserveResources: &master.Call_UnreserveResources{AgentId: agent, Resources: rs}}
	}},
	"/create-volumes": {"volumes", func(agent *mesos.AgentID, rs, _ []*mesos.Resource) *master.Call {
		return &master.Call{Type: master.Call_CREATE_VOLUMES.Enum(), CreateVolumes: &master.Call_CreateVolumes{AgentId: agent, Volumes: rs}}
	}},
	"/destroy-volumes": {"volumes", func(agent *mesos.AgentID, rs, _ []*mesos.Resource) *master.Call {
		return &master.Call{Type: master.Call_DESTROY_VOLUMES.Enum(), DestroyVolumes: &master.Call_DestroyVolumes{AgentId: agent, Volumes: rs}}
	}},
}

// convert serves a POST request to a reservation or volume endpoint. The form has a slaveId field and either a
// resources or a volumes field.
func (m *masterAPI) convert(c conversion) api.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		form, err := readForm(w, r)
		if err != nil {
			return err
		}
		for _, field := range []string{"slaveId", c.field} {
			if !form.Has(field) {
				return api.Errorf(http.StatusBadRequest, "Missing '%s' query parameter in the request body", field)
			}
		}
		rs, err := resourcesIn(form, c.field)
		if err != nil {
			return err
		}
		source, err := resourcesIn(form, "source") // for /reserve: the resources to convert from
		if err != nil {
			return err
		}
		call := c.call(&mesos.AgentID{Value: new(form.Get("slaveId"))}, rs, source)
		reply, err := m.gateway.OperatorCall(r.Context(), feature.Principal(r), &protocol.Operate{Call: call})
		if err != nil {
			return err
		}
		writeReply(w, reply)
		return nil
	}
}

// resourcesIn parses a form field that holds a JSON array of resources. It returns nil if the field is absent.
func resourcesIn(form url.Values, field string) ([]*mesos.Resource, error) {
	var list mesos.Offer_Operation_Reserve
	if form.Has(field) {
		if err := mesos.UnmarshalField([]byte(form.Get(field)), "resources", &list); err != nil {
			return nil, api.Errorf(http.StatusBadRequest, "Error in parsing '%s' query parameter in the request body: %v", field, err)
		}
	}
	return list.GetResources(), nil
}
