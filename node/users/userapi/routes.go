package userapi

import (
	"context"
	"encoding/json"
	"net/http"

	"muster/node/feature"
	"muster/node/users"
	"muster/offers/acl"
)

const (
	userPath  = users.Path + "/{name}"
	tablePath = "/muster/v1/user-table"
)

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	change := func(pattern string, handle feature.Handler) feature.Route {
		return feature.Route{Pattern: pattern, Handle: handle, Forwarders: feature.Operators, Receive: f.SyncAfter}
	}
	add := change("POST "+users.Path, feature.JSONBody(f.addUser))
	add.Receive = f.ReceiveNewUser
	return append(f.credentialRoutes(), []feature.Route{
		add,
		change("PUT "+userPath, feature.JSONBody(f.setGrant)),
		change("DELETE "+userPath, feature.JSON(f.removeUser)),
		change("POST "+userPath+"/tokens", feature.JSONBody(f.createToken)),
		change("DELETE "+userPath+"/tokens/{id}", feature.JSON(f.revokeToken)),
		{
			Pattern: "GET " + users.Path, Forwarders: feature.Operators,
			Handle: feature.JSON(func(*http.Request) (any, error) { return f.store.List() }),
		},
		{
			Pattern: "GET " + users.WhoamiPath, Handle: feature.JSON(f.whoami),
			At: feature.OnReceiver, Audience: feature.Everyone,
		},
		{
			Pattern: "GET " + tablePath, Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
			Handle: feature.JSON(func(*http.Request) (any, error) { return json.RawMessage(f.encodedUsers()), nil }),
		},
	}...)
}

func (f *Feature) addUser(r *http.Request, add users.AddRequest) (_ any, err error) {
	feature.ReportChanged(r.Context(), add.Name)
	auditGrant(r.Context(), add.Grant)
	if add.Caller, err = f.Caller(r); err != nil {
		return nil, err
	}
	return f.store.Add(r.Context(), add)
}

func (f *Feature) setGrant(r *http.Request, g acl.Grant) (any, error) {
	auditGrant(r.Context(), g)
	review, err := f.review(r, g, func(name string) error { return f.store.Set(r.Context(), name, g) })
	return struct {
		acl.Grant
		users.Review
	}{g, review}, err
}

func auditGrant(ctx context.Context, g acl.Grant) {
	if g.Role != "" {
		feature.ReportChanged(ctx, "role="+string(g.Role))
	}
	if g.Group != "" {
		feature.ReportChanged(ctx, "group="+g.Group)
	}
}

func (f *Feature) removeUser(r *http.Request) (any, error) {
	force := r.URL.Query().Get("force") == "true"
	return f.review(r, acl.Grant{}, func(name string) error { return f.store.Remove(r.Context(), name, force) })
}

func (f *Feature) createToken(r *http.Request, t users.TokenRequest) (_ any, err error) {
	if t.Caller, err = f.Caller(r); err != nil {
		return nil, err
	}
	return f.store.CreateToken(r.Context(), r.PathValue("name"), t)
}

func (f *Feature) revokeToken(r *http.Request) (any, error) {
	return struct{}{}, f.store.RevokeToken(r.Context(), r.PathValue("name"), r.PathValue("id"))
}

func (f *Feature) whoami(r *http.Request) (any, error) {
	who := users.IdentityOf(f.cfg.ACLs, feature.Principal(r))
	who.GroupRuns = who.Group != ""
	return who, nil
}

// SyncAfter wraps next so that a change of users is in effect on this node before the client receives the response.
func (f *Feature) SyncAfter(next feature.Handler) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		return next(&feature.ResponseTracker{ResponseWriter: w, OnBegin: func(status int) {
			if status != http.StatusOK {
				return
			}
			if err := f.cfg.Callers.Users.Sync(r.Context(), f.fetch); err != nil {
				f.cfg.Log.Warn("failed to update users after a change", "err", err) // the next announcement retries
			}
		}}, r)
	}
}
