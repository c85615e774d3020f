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
		f.subgroupRoute(http.MethodPut, f.servePutSubgroup),
		f.subgroupRoute(http.MethodDelete, f.serveDeleteSubgroup),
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
	if err := f.checkProject(s); err != nil {
		return nil, err
	}
	auditSettings(r, s)
	if s.LimitsEgress() && !f.Directory().Settings[s.ID].LimitsEgress() {
		if err := f.cfg.RequireBridge(r.Context(), s.ID); err != nil {
			return nil, err
		}
	}
	err = f.table.Update(r.Context(), func(tx *feature.Tx[tenant.Settings]) error {
		all := tenant.Decode(tx.Encoded())
		stored := all[s.ID]
		if s.Weight = cmp.Or(s.Weight, stored.Weight); s.Egress == nil {
			s.Egress = stored.Egress
		}
		if _, isEnclosed := all.Find(s.ID); isEnclosed {
			s.Nested = true
		}
		s = s.Normalized()
		if err := s.Validate(); err != nil {
			return feature.WithDefaultStatus(err, http.StatusBadRequest)
		}
		if s.Nested {
			return putNested(tx, all, s)
		}
		return putOutermost(tx, all, s)
	})
	return f.statusOf(s), err
}

// putOutermost stores settings that are not nested. Those of the group's subgroups become nested.
func putOutermost(tx *feature.Tx[tenant.Settings], all tenant.Groups, s tenant.Settings) error {
	others := 0
	for _, id := range slices.Sorted(maps.Keys(all)) {
		inner := all[id]
		if inner.Nested || id == s.ID {
			continue
		}
		if !tenant.Contains(s.ID, id) {
			others++
			continue
		}
		// Nesting would let the deployers of an isolated group admit other clients.
		inner.Nested = true
		if inner.Validate() != nil || inner.IsIsolated() {
			return feature.Errorf(http.StatusConflict, "the settings of group %s have more than a quota, so they cannot "+
				"be nested in those of %s: remove them with `muster group rm %[1]s`, and set them again afterwards", id, s.ID)
		}
		tx.Put(id, inner)
	}
	if others >= int(limits.Groups.Total) {
		return feature.Errorf(http.StatusConflict, "%d groups already have settings: remove some", limits.Groups.Total)
	}
	tx.Put(s.ID, s)
	return nil
}

// auditSettings reports what the settings grant.
func auditSettings(r *http.Request, s tenant.Settings) {
	if s.Isolated != nil {
		feature.ReportChanged(r.Context(), "isolated="+strconv.FormatBool(*s.Isolated))
	}
	if s.Project {
		feature.ReportChanged(r.Context(), "project=true")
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
			return errNoSettings(id)
		}
		tx.Delete(id)
		return nil
	})
}

func errNoSettings(id string) error {
	return feature.Errorf(http.StatusNotFound, "group %.200q has no settings: see `muster group list`", id)
}
