package masterapi

import (
	"errors"
	"net/http"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/node/api"
	"muster/node/api/encode"
	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/resource"
	"muster/offers/view"
)

// This file implements /roles, /quota and /weights.

func (m *masterAPI) roles(w *encode.Writer, r *http.Request, v *view.View) error {
	w.Object(func() {
		encode.List(w.Key("roles"), visible(m.cfg, r, acl.ViewRoles, v.Roles(), func(r *view.Role) string { return r.Name }), writeRole)
	})
	return nil
}

// visible filters list in place. It keeps an item if the caller may perform the action on the item's role.
func visible[T any](cfg api.Config, r *http.Request, do acl.Action, list []T, role func(T) string) []T {
	who := feature.Principal(r)
	return slices.DeleteFunc(list, func(x T) bool { return !cfg.ACLs.Allows(who, do, role(x)) })
}

func visibleQuota(c api.Config, r *http.Request, s *quota.QuotaStatus) *quota.QuotaStatus {
	return &quota.QuotaStatus{
		Infos:   visible(c, r, acl.GetQuotas, s.GetInfos(), (*quota.QuotaInfo).GetRole),
		Configs: visible(c, r, acl.GetQuotas, s.GetConfigs(), (*quota.QuotaConfig).GetRole),
	}
}

// writeRole writes one role's quota and resources, including those of its subroles. Mesos:
// src/master/readonly_handler.cpp, ReadOnlyHandler::roles.
func writeRole(w *encode.Writer, r *view.Role) {
	w.Object(func() {
		w.Key("name").Str(r.Name)
		w.Key("weight").Num(r.Weight)
		w.Key("quota").Object(func() {
			w.Key("role").Str(r.Name)
			amounts(w.Key("guarantee"), r.Guarantees.All)
			amounts(w.Key("limit"), r.Limits.All) // resources that are not listed are unlimited
			quantities(w.Key("consumed"), r.Consumed)
			if !r.Unmet.Empty() { // Mesos does not have this field
				amounts(w.Key("unmet"), r.Unmet.All)
			}
		})
		quantities(w.Key("resources"), r.Allocated.Add(r.Offered))
		quantities(w.Key("allocated"), r.Allocated)
		quantities(w.Key("offered"), r.Offered)
		quantities(w.Key("reserved"), r.Reserved)
		encode.List(w.Key("frameworks"), r.Frameworks, func(w *encode.Writer, f *mesos.FrameworkID) { w.Str(f.GetValue()) })
	})
}

// quantities writes resource totals by name. The standard resources come first and are written even if they are 0.
func quantities(w *encode.Writer, q resource.Quantities) {
	amounts(w, func(yield func(string, int64) bool) {
		for _, name := range encode.StandardScalars {
			if !yield(name, q.Get(name)) {
				return
			}
		}
		q.Without(encode.StandardScalars[:]...).All(yield)
	})
}

// amounts writes resource amounts by name. The input values are in thousandths.
func amounts(w *encode.Writer, all func(yield func(name string, milli int64) bool)) {
	w.Object(func() {
		for name, milli := range all {
			w.Key(name).Num(float64(milli) / resource.Milli)
		}
	})
}

// quota serves the pre-v1 quota endpoint: GET lists all quotas, POST sets one, and DELETE /quota/role removes one.
// Mesos: src/master/http.cpp, Master::Http::quota.
func (m *masterAPI) quota(w http.ResponseWriter, r *http.Request) error {
	if err := api.AllowMethods(w, r, http.MethodGet, http.MethodPost, http.MethodDelete); err != nil {
		return err
	}
	switch r.Method {
	case http.MethodPost:
		req := &quota.QuotaRequest{}
		if err := readJSON(w, r, "set quota request", req, ""); err != nil {
			return err
		}
		return m.operate(w, r, &master.Call{Type: master.Call_SET_QUOTA.Enum(), SetQuota: &master.Call_SetQuota{QuotaRequest: req}})
	case http.MethodDelete:
		role := r.PathValue("role")
		if role == "" {
			return api.Errorf(http.StatusBadRequest, "Failed to parse remove quota request for path '%s': name the role behind /quota/", r.URL.Path)
		}
		return m.operate(w, r, &master.Call{Type: master.Call_REMOVE_QUOTA.Enum(), RemoveQuota: &master.Call_RemoveQuota{Role: new(role)}})
	}
	return m.read("", func(w *encode.Writer, r *http.Request, v *view.View) error {
		w.Message(visibleQuota(m.cfg, r, v.Quota()))
		return nil
	})(w, r)
}

// weights serves the pre-v1 weights endpoint: GET lists all weights, and PUT updates some. Mesos: src/master/http.cpp,
// Master::Http::weights.
func (m *masterAPI) weights(w http.ResponseWriter, r *http.Request) error {
	if err := api.AllowMethods(w, r, http.MethodGet, http.MethodPut); err != nil {
		return err
	}
	if r.Method == http.MethodPut {
		update := &master.Call_UpdateWeights{}
		if err := readJSON(w, r, "update weights request", update, "weight_infos"); err != nil {
			return err
		}
		return m.operate(w, r, &master.Call{Type: master.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: update})
	}
	return m.read("", func(w *encode.Writer, r *http.Request, v *view.View) error {
		encode.Messages(w, visible(m.cfg, r, acl.ViewRoles, v.Weights(), (*mesos.WeightInfo).GetRole))
		return nil
	})(w, r)
}

// readJSON decodes the body as JSON, regardless of its Content-Type, into m or into one field of m.
func readJSON(w http.ResponseWriter, r *http.Request, what string, m proto.Message, field string) error {
	body, err := api.ReadBody(w, r)
	if err != nil {
		return err
	}
	if field == "" {
		err = mesos.UnmarshalJSON(body, m)
	} else {
		err = mesos.UnmarshalField(body, field, m)
	}
	var syntax *mesos.SyntaxError
	switch {
	case errors.As(err, &syntax):
		return api.Errorf(http.StatusBadRequest, "Failed to parse %s JSON '%s': %v", what, body, err)
	case err != nil:
		return api.Errorf(http.StatusBadRequest, "Failed to validate %s JSON '%s': %v", what, body, err)
	}
	return nil
}
