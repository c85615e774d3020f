package userapi

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/users"
	"muster/node/users/auth"
	"muster/offers/acl"
)

func (f *Feature) credentialRoutes() []feature.Route {
	admin := func(pattern string, handle feature.Handler) feature.Route {
		return feature.Route{Pattern: pattern, Handle: handle, Forwarders: feature.Operators}
	}
	// The leader verifies the token itself, so any member may forward these requests.
	own := func(pattern string, serve func(*http.Request, users.Caller) (any, error)) feature.Route {
		return feature.Route{
			Pattern: pattern, Audience: feature.Everyone, Forwarders: feature.AnyMember, Receive: f.SyncAfter,
			Handle: feature.JSONBody(func(r *http.Request, _ struct{}) (any, error) {
				c, err := f.Caller(r)
				if err != nil {
					return nil, err
				}
				if c.TokenID == "" {
					return nil, feature.Errorf(http.StatusBadRequest, "this request needs a user's API token: run `muster login ADDRESS`")
				}
				return serve(r, c)
			}),
		}
	}
	return []feature.Route{
		admin("GET "+users.CredentialsPath, feature.JSON(func(*http.Request) (any, error) { return f.store.Credentials() })),
		admin("GET "+users.TokenPolicyPath, feature.JSON(func(*http.Request) (any, error) { return f.store.TokenPolicy() })),
		admin("PUT "+users.TokenPolicyPath, feature.JSONBody(f.setTokenPolicy)),
		own("GET "+users.OwnTokensPath, f.listOwnTokens),
		own("POST "+users.OwnTokensPath, f.replaceOwnToken),
		own("DELETE "+users.OwnTokensPath+"/{id}", f.revokeOwnToken),
	}
}

// Caller identifies the sender of an authorized request on the leader. The protocol feature.Tell forwards the credentials
// but no principal.
func (f *Feature) Caller(r *http.Request) (users.Caller, error) {
	token, callers := auth.APIToken(r), f.cfg.Callers
	if strings.HasPrefix(token, users.RootTokenPrefix) { // only its own node can verify it
		return users.Caller{Name: acl.Root}, nil
	}
	table, err := users.Decode(f.encodedUsers())
	if err != nil {
		return users.Caller{}, err
	}
	basicName, _, _ := r.BasicAuth()
	if token != "" && table.HasUsers() {
		if name, _, err := table.Verify(token, time.Now()); err == nil {
			return users.Caller{Name: name, TokenID: users.TokenID(token)}, nil
		} else if !callers.Credentials.Has(basicName) {
			return users.Caller{}, feature.Errorf(http.StatusUnauthorized, "%w: %w", auth.ErrToken, err)
		}
	}
	if name := feature.Principal(r); name != "" {
		return users.Caller{Name: name}, nil
	}
	if !callers.Enabled() {
		return users.Caller{Name: users.Anonymous}, nil
	}
	name, _ := callers.Authenticate(r) // fails for a principal that only the forwarding node knows
	return users.Caller{Name: name}, nil
}

// Issue is a users.IssueFunc.
func (f *Feature) Issue(r *http.Request, request users.IssueRequest) error {
	c, err := f.Caller(r)
	if err != nil {
		return err
	}
	return f.store.Issue(r.Context(), c, request)
}

// review calls change, which gives a user the grant g, or removes the user if g is empty.
func (f *Feature) review(r *http.Request, g acl.Grant, change func(name string) error) (users.Review, error) {
	name := r.PathValue("name")
	review, err := f.store.Review(name, func() error { return change(name) })
	if review.Audit(r.Context()); err == nil {
		review.InaccessibleVariableBytes, err = f.cfg.InaccessibleVariableBytes(name, g)
	}
	return review, err
}

func (f *Feature) setTokenPolicy(r *http.Request, p users.TokenPolicy) (any, error) {
	feature.ReportChanged(r.Context(), fmt.Sprint("max-ttl=", p.MaxTTL()))
	return p, f.store.SetTokenPolicy(r.Context(), p)
}

func (f *Feature) listOwnTokens(_ *http.Request, c users.Caller) (any, error) {
	list, err := f.store.List()
	for _, u := range list {
		if u.Name == c.Name {
			return u, nil
		}
	}
	return users.User{Name: c.Name}, err
}

func (f *Feature) replaceOwnToken(r *http.Request, c users.Caller) (any, error) {
	issued, err := f.store.ReplaceToken(r.Context(), c)
	feature.ReportChanged(r.Context(), issued.ID)
	return issued, err
}

func (f *Feature) revokeOwnToken(r *http.Request, c users.Caller) (any, error) {
	return struct{}{}, f.store.RevokeToken(r.Context(), c.Name, r.PathValue("id"))
}
