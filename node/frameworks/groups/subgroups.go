package groups

import (
	"net/http"

	"muster/node/feature"
	"muster/node/limits"
	"muster/offers/acl"
	"muster/offers/tenant"
)

// subgroupRoute declares a route for nested settings. The routes for admins cannot serve deployers too, because their
// protocol does not pass the caller to the leader.
func (f *Feature) subgroupRoute(method string, serve func(*http.Request) (any, error)) feature.Route {
	return feature.Route{
		Pattern: method + " " + tenant.SubgroupPath + "/{id...}", Handle: feature.JSON(serve),
		Audience: feature.Deployers, Authorize: f.authorizeSubgroup,
		Protocol: feature.Services, Forwarders: feature.Operators,
	}
}

// authorizeSubgroup admits those who manage the cluster, and the deployers of an enclosing group.
func (f *Feature) authorizeSubgroup(r *http.Request, principal string) error {
	grant, _ := f.cfg.ACLs.Grant(principal)
	if grant.Role == acl.Deployer && grant.Group != "" && tenant.ContainsName(grant.Group, "/"+r.PathValue("id")) {
		return nil
	}
	return f.cfg.ACLs.Authorize(principal, acl.ManageCluster)
}

func (f *Feature) servePutSubgroup(r *http.Request) (any, error) {
	s, err := parseSettings(r)
	if err == nil {
		s.Nested = true
		err = s.Validate()
	}
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusBadRequest)
	}
	if err := f.checkProject(s); err != nil {
		return nil, err
	}
	s = s.Normalized()
	auditSettings(r, s)
	err = f.table.Update(r.Context(), func(tx *feature.Tx[tenant.Settings]) error {
		all := tenant.Decode(tx.Encoded())
		if stored, found := all[s.ID]; found && !stored.Nested {
			return errNotNested(s.ID)
		}
		return putNested(tx, all, s)
	})
	return f.statusOf(s), err
}

func (f *Feature) serveDeleteSubgroup(r *http.Request) (any, error) {
	id := "/" + r.PathValue("id")
	return struct{}{}, f.table.Update(r.Context(), func(tx *feature.Tx[tenant.Settings]) error {
		stored, found := tenant.Decode(tx.Encoded())[id]
		if !found {
			return errNoSettings(id)
		}
		if !stored.Nested {
			return errNotNested(id)
		}
		tx.Delete(id)
		return nil
	})
}

// checkProject rejects a new project whose parent is no tenant's, because the policy protects only a tenant's images.
func (f *Feature) checkProject(s tenant.Settings) error {
	d := f.Directory()
	if !s.Project || d.Settings[s.ID].Project || d.Owner(s.ID) != "" {
		return nil
	}
	return feature.Errorf(http.StatusBadRequest,
		"project: %s is not inside a team: give its parent a deployer or settings first", s.ID)
}

func errNotNested(id string) error {
	return feature.Errorf(http.StatusForbidden, "the settings of group %.200s are not nested: ask an admin to change them", id)
}

// putNested stores nested settings. all holds the stored ones.
func putNested(tx *feature.Tx[tenant.Settings], all tenant.Groups, s tenant.Settings) error {
	stored, exists := all[s.ID]
	for _, name := range tenant.Resources {
		outer, limited := all.QuotasOf(s.ID).Limiting(name)
		if limit := s.Quota[name]; limited && limit > outer.Quota[name] && limit != stored.Quota[name] {
			return feature.Errorf(http.StatusBadRequest, "quota.%s: got %.12g, expected at most the %.12g of group %s",
				name, limit, outer.Quota[name], outer.ID)
		}
	}

	topLevel := "/" + tenant.OwnRole(s.ID)
	if !exists && countNested(all, topLevel) >= limits.Subgroups.Share {
		return feature.Errorf(http.StatusConflict, "group %s already has %d %s: %s",
			topLevel, limits.Subgroups.Share, limits.Subgroups.Name, limits.Subgroups.Remedy)
	}
	tx.Put(s.ID, s)
	return nil
}

func countNested(all tenant.Groups, group string) (count int64) {
	for id, s := range all {
		if s.Nested && tenant.Contains(group, id) {
			count++
		}
	}
	return count
}

// MeasureLimits adds the numbers of groups and subgroups that have settings.
func (f *Feature) MeasureLimits(measured map[*limits.Limit]limits.Usage) {
	measured[limits.Groups], measured[limits.Subgroups] = limits.Usage{"": 0}, limits.Usage{}
	for id, s := range f.Directory().Settings {
		if s.Nested {
			measured[limits.Subgroups][id]++
		} else {
			measured[limits.Groups][""]++
		}
	}
}
