package marathon

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/claims"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage/restore"
	"muster/offers/acl"
	"muster/offers/tenant"
)

// This file limits users to their group. Lists omit other services, and requests that name one are rejected.

func (a *API) grant(r *http.Request) (g acl.Grant) {
	if a.info.ACLs != nil {
		g, _ = a.info.ACLs.Grant(feature.Principal(r)) // other principals have no group
	}
	return g
}

// checkID returns an error if a service or group is outside the caller's group.
func checkID(g acl.Grant, id string, covered bool) error {
	if !covered {
		return refuse(http.StatusForbidden, "You are limited to group %s, which does not contain %.300s", g.Group, id)
	}
	return nil
}

// checkTarget rejects a service or group that a request names, if it is outside the caller's group. Call it before
// reading the target, because later errors describe it. A parent group is allowed as a wrapper around the caller's own.
func (a *API) checkTarget(r *http.Request, id string, allowParent bool) error {
	g := a.grant(r)
	return checkID(g, id, g.CoversGroup(id) || allowParent && services.Within(g.Group, id))
}

// coversMembers reports whether all services of a group are in the caller's group.
func (a *API) coversMembers(r *http.Request, s *services.Scheduler, group string) bool {
	g := a.grant(r)
	members, _ := s.GroupMembers(group)
	return !slices.ContainsFunc(members, func(id string) bool { return !g.Covers(id) })
}

// checkURL rejects a request whose URL names a service or group outside the caller's group. The router has cleaned the
// path. Sub-resources follow the ID, so the check covers them too.
func (a *API) checkURL(r *http.Request) error {
	g, path, q := a.grant(r), r.URL.Path, r.URL.Query()
	if g.Group == "" {
		return nil
	}
	if strings.HasPrefix(path, "/muster/v1/browse/") && path != "/muster/v1/browse/services" {
		for _, id := range slices.Concat(q["id"], q["service"]) {
			if err := checkID(g, id, g.Covers(definition.Path(id, "/"))); err != nil {
				return err
			}
		}
	}
	if id, ok := strings.CutPrefix(path, "/v2/groups"); ok && r.Method == http.MethodGet {
		id = definition.Path(id, "/")
		return checkID(g, id, g.CoversGroup(id))
	}
	for _, collection := range []string{"/v2/apps/", "/v2/pods/"} {
		if id, ok := strings.CutPrefix(path, collection); ok {
			id, _, _ = strings.Cut(id, "::")
			if id = definition.Path(id, "/"); id != "/" {
				return checkID(g, id, g.Covers(id))
			}
		}
	}
	return nil
}

// confineUpdate checks that an update stays within the caller's group. A service that reaches further, because another
// user has deployed it, can still be scaled and restarted, and deleted if confineMounts allows that.
func (a *API) confineUpdate(r *http.Request, s *services.Scheduler, u services.Update) error {
	g := a.grant(r)
	if g.Group == "" {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(u.Groups)) {
		old, exists := s.Group(id)
		next := u.Groups[id]
		unchangedParent := next != nil && services.Within(g.Group, id) && (exists && old.Equal(*next) ||
			!exists && next.Equal(services.Group{}))
		if err := checkID(g, "all groups that the request changes", g.CoversGroup(id) || unchangedParent); err != nil {
			return err
		}
		if old.EnforceRole && (next == nil || !next.EnforceRole) {
			return refuse(http.StatusForbidden, "%s: enforceRole: you are limited to group %s, so you cannot turn it off "+
				"or delete the group that has it", id, g.Group)
		}
	}

	var denied []error
	policy, taken := s.Policy(), sync.OnceValue(func() claims.Index { return a.claims.update(s) })
	for _, id := range slices.Sorted(maps.Keys(u.Services)) {
		old, next, role := s.App(id), u.Services[id], ""
		if err := checkID(g, "all services that the request changes", g.Covers(id)); err != nil {
			return err
		}
		if next == nil || old != nil && old.WithCount(next.Instances).Equal(next) {
			continue
		}
		if old != nil {
			role = old.Role
		}
		err := policy.CheckConfined(g.Group, id, next, role)
		if err == nil {
			err = policy.CheckPortNodes(g.Group, s.Versions(id), next)
		}
		if added := claims.Added(claims.OfService(old), claims.OfService(next)); err == nil && len(added) > 0 {
			err = taken().Check(policy.Directory().Rules(g.Group, id), added)
		}
		if err != nil {
			denied = append(denied, fmt.Errorf("%s: %w", id, err))
		}
		if len(denied) == maxFieldErrors {
			break
		}
	}

	if denied != nil {
		denied = append(denied, missingSources(s, g.Group, u.Services)...)
		return refuse(http.StatusForbidden, "%v", errors.Join(denied...))
	}
	return nil
}

// claimIndex holds the names and ports of all services, and of the versions that a rollback would restore. The
// scheduler's goroutine owns it.
type claimIndex struct {
	watch     services.DefinitionWatch
	index     claims.Index
	byService map[string][]claims.Claim
}

// update returns the current index.
func (x *claimIndex) update(s *services.Scheduler) claims.Index {
	ids, reset := x.watch.Changes(s)
	if reset {
		x.index = claims.Index{}
		x.byService = map[string][]claims.Claim{}
	}
	for _, id := range ids {
		x.index.Remove(id, x.byService[id])
		delete(x.byService, id)
		for _, a := range s.DefinitionsInUse(id) {
			x.byService[id] = append(x.byService[id], claims.OfService(a)...)
		}
		x.index.Add(id, x.byService[id])
	}
	return x.index
}

// parseService parses an app or pod. The service of a restricted tenant gets the bridge network by default. Port
// definitions exist only in the host network, so they select it. Port mappings select the bridge network, whereas
// Marathon drops them (api/v2/AppNormalization.scala, maybeDropPortMappings).
func parseService(s *services.Scheduler, raw map[string]any, pod bool) (_ *definition.App, err error) {
	fields := definition.Fields(maps.Clone(raw))
	if !pod {
		if fields, err = definition.FieldsOf(raw); err != nil {
			return nil, err
		}
	}
	name, _ := fields["id"].(string)
	id := definition.Path(name, "/")
	omits := func(field string) bool {
		list, isList := fields[field].([]any)
		return fields[field] == nil || isList && len(list) == 0
	}
	old := s.App(id)
	onHost := old != nil && old.NetworkMode() == definition.HostNetwork
	mapsPorts := !pod && fields.MapsPortsWithoutNetwork()
	if mapsPorts && onHost {
		return nil, errMappingsOnHost(id)
	}
	if mapsPorts && !omits("portDefinitions") {
		return nil, invalid("/container/portMappings", "cannot be used together with portDefinitions, unless networks is "+
			"set: remove portDefinitions to use the bridge network, or portMappings to use the host network")
	}
	defaultsToBridge := mapsPorts || s.Policy().Directory().DefaultsToBridge(id, old != nil, onHost)
	if omits("networks") && omits("portDefinitions") && defaultsToBridge {
		fields["networks"] = []any{map[string]any{"mode": definition.BridgeNetwork}}
	}
	if pod {
		return definition.PodOf(fields)
	}
	return fields.New()
}

// errMappingsOnHost rejects port mappings for a service that is in the host network. Moving it could cut off its clients.
func errMappingsOnHost(id string) error {
	return invalid("/container/portMappings", "have no effect in the host network, which %s uses: remove them, or move "+
		"the service with `networks: [{mode: container/bridge}]`", id)
}

// confineBackup lets a user in a group use the service's own backup settings, or S3 with a secret of the group.
func (a *API) confineBackup(r *http.Request, service *definition.App, location, secret string) error {
	g := a.grant(r)
	if g.Group == "" || location+secret == "" {
		return nil
	}
	if service != nil && service.Backup != nil {
		location, secret = cmp.Or(location, service.Backup.To), cmp.Or(secret, service.Backup.Secret)
	}
	if !strings.HasPrefix(location, definition.S3Scheme) || !tenant.ContainsName(g.Group, secret) {
		return refuse(http.StatusForbidden, "You are limited to group %s, so a backup that you name must be in S3, "+
			"with a secret of that group", g.Group)
	}
	return nil
}

// confineNode keeps a user in a group from transferring a volume to or from a node outside the group's pools.
func (a *API) confineNode(r *http.Request, path string, n placement.Node) error {
	group := a.grant(r).Group
	if group == "" {
		return nil
	}
	return a.do(r, func(s *services.Scheduler, _ time.Time) error {
		if pools := s.Policy().Directory().Rules(group, path).Pools; !pools.Includes(n.Pool()) {
			return refuse(http.StatusForbidden, "agentId: node %s is in pool %s, but group %s may use only %s: "+
				"see `muster group set --pools`", n.Host, n.Pool(), group, pools)
		}
		return nil
	})
}

// confineStored is like confineBackup, but also lets a user read any of the service's own scheduled backups.
func (a *API) confineStored(r *http.Request, service *definition.App, location, secret string) error {
	if restore.IsOwnBackup(service, location, secret) {
		return nil
	}
	return a.confineBackup(r, service, location, secret)
}

// coversAll reports whether a grant's group contains all the given services.
func coversAll(g acl.Grant, ids []string) bool {
	return !slices.ContainsFunc(ids, func(id string) bool { return !g.Covers(id) })
}
