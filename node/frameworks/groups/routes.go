package groups

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/limits"
	"muster/offers/tenant"
)

// Routes declares the API.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{
		{
			Pattern: "GET " + tenant.Path, Handle: feature.JSON(f.serveList),
			Audience: feature.Everyone, Protocol: feature.Services, Forwarders: feature.AnyMember,
		},
		{Pattern: "PUT " + tenant.Path + "/{id...}", Handle: feature.JSON(f.servePut), Forwarders: feature.Operators},
		{Pattern: "DELETE " + tenant.Path + "/{id...}", Handle: feature.JSON(f.serveDelete), Forwarders: feature.Operators},
		{
			Pattern: "GET " + allowancesPath, Handle: feature.JSON(f.serveAllowances),
			Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		},
	}
}

// serveList shows a user who is limited to a group only the settings that apply in that group.
func (f *Feature) serveList(r *http.Request) (any, error) {
	grant, _ := f.cfg.ACLs.Grant(feature.Principal(r)) // other principals have no group
	all, list := f.Directory().Settings, []tenant.Status{}
	visible := func(id string) bool { return grant.CoversGroup(id) || tenant.Contains(id, grant.Group) }
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if visible(id) {
			list = append(list, f.statusOf(all[id]))
		}
	}
	if r.URL.Query().Get("shares") == "true" {
		return f.withShares(r.Context(), list, visible)
	}
	return list, nil
}

func (f *Feature) statusOf(s tenant.Settings) tenant.Status {
	return tenant.Status{
		Settings: s, Used: f.Ledger().Used(s.ID).ByName(), IsolatedByDefault: f.Directory().IsIsolatedByDefault(s.ID),
	}
}

func (f *Feature) servePut(r *http.Request) (any, error) {
	s, err := parseSettings(r)
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusBadRequest)
	}
	auditSettings(r, s)
	if s.LimitsEgress() && !f.Directory().Settings[s.ID].LimitsEgress() {
		if err := f.cfg.RequireBridge(r.Context(), s.ID); err != nil {
			return nil, err
		}
	}
	err = f.table.Update(r.Context(), func(tx *feature.Tx[tenant.Settings]) error {
		stored := tenant.Decode(tx.Encoded())[s.ID]
		if s.Weight = cmp.Or(s.Weight, stored.Weight); s.Egress == nil {
			s.Egress = stored.Egress
		}
		s = s.Normalized()
		if err := s.Validate(); err != nil {
			return feature.WithDefaultStatus(err, http.StatusBadRequest)
		}
		tx.Put(s.ID, s)
		ids := slices.Sorted(maps.Keys(tx.Encoded()))
		if len(ids) > int(limits.Groups.Total) {
			return feature.Errorf(http.StatusConflict, "%d groups already have settings: remove some", limits.Groups.Total)
		}
		for _, other := range ids {
			if tenant.Contains(other, s.ID) || tenant.Contains(s.ID, other) {
				return feature.Errorf(http.StatusConflict, "group %s already has settings, and settings cannot be nested: "+
					"change those, or remove them with `muster group rm %[1]s`", other)
			}
		}
		return nil
	})
	return f.statusOf(s), err
}

// auditSettings reports what the settings grant.
func auditSettings(r *http.Request, s tenant.Settings) {
	if s.Isolated != nil {
		feature.ReportChanged(r.Context(), "isolated="+strconv.FormatBool(*s.Isolated))
	}
	if s.Weight != nil {
		feature.ReportChanged(r.Context(), fmt.Sprint("weight=", *s.Weight))
	}
	for _, a := range s.Allow {
		feature.ReportChanged(r.Context(), "allow="+string(a))
	}
	for _, p := range s.Pools {
		feature.ReportChanged(r.Context(), "pool="+p)
	}
	for _, destination := range s.Egress {
		feature.ReportChanged(r.Context(), "egress="+destination)
	}
}

func parseSettings(r *http.Request) (s tenant.Settings, err error) {
	id := "/" + r.PathValue("id")
	if reason := definition.CheckID(id); reason != "" {
		return s, feature.Errorf(http.StatusBadRequest, "group ID: %s", reason)
	}
	body := json.NewDecoder(r.Body)
	body.DisallowUnknownFields()
	s.ID = id
	if err := body.Decode(&s); err != nil {
		return s, feature.Errorf(http.StatusBadRequest, "settings of group %s: %w", id, err)
	}
	if s.ID != id {
		return s, feature.Errorf(http.StatusBadRequest, "id: %.200q does not match the ID in the URL, %s", s.ID, id)
	}
	return s, s.Validate()
}

func (f *Feature) serveDelete(r *http.Request) (any, error) {
	id := "/" + r.PathValue("id")
	return struct{}{}, f.table.Update(r.Context(), func(tx *feature.Tx[tenant.Settings]) error {
		if tx.Encoded()[id] == nil {
			return feature.Errorf(http.StatusNotFound, "group %.200q has no settings: see `muster group list`", id)
		}
		tx.Delete(id)
		return nil
	})
}
