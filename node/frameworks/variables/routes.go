package variables

import (
	"fmt"
	"net/http"

	"muster/node/feature"
	"muster/node/users/auth"
)

const path = "/muster/v1/variables"

// New returns the feature that serves the variables. Each owner has its own. Reads also run on the leader,
// so that a framework never sees a stale value after a write.
func New(terms *feature.Terms, callers *auth.Authenticator, quota Quota) feature.Feature {
	return feature.Routes(func() []feature.Route {
		route := func(method string, handlerFor func(principal, owner string) feature.Handler) feature.Route {
			return feature.Route{
				Pattern: method + " " + path, Audience: feature.Deployers, Forwarders: feature.AnyMember,
				MaxBody: MaxBody, Audit: feature.AuditNever, // variables are a framework's private state
				Handle: func(w http.ResponseWriter, r *http.Request) error {
					principal, err := principalOf(callers, r)
					if err != nil {
						return err
					}
					owner, err := quota.Owners.of(r.Context(), principal)
					if err != nil {
						return err
					}
					return handlerFor(principal, owner)(w, r)
				},
			}
		}
		return []feature.Route{
			route("GET", func(_, owner string) feature.Handler {
				return feature.JSON(func(r *http.Request) (any, error) {
					return Get(terms.Current(), owner, r.URL.Query())
				})
			}),
			route("POST", func(principal, owner string) feature.Handler {
				return feature.JSONBody(func(r *http.Request, c Change) (any, error) {
					return quota.set(r.Context(), terms.Current(), principal, owner, c)
				})
			}),
			route("DELETE", func(_, owner string) feature.Handler {
				return feature.JSON(func(r *http.Request) (any, error) {
					return struct{}{}, Expunge(r.Context(), terms.Current(), owner, r.URL.Query())
				})
			}),
		}
	})
}

// principalOf returns the caller. If authentication is disabled, the claimed principal is trusted, as it is for
// frameworks.
//
// A request without credentials is accepted only if it is direct or was forwarded by a voter-eligible member, which may
// have authentication disabled. Other members could use such requests to impersonate principals.
func principalOf(callers *auth.Authenticator, r *http.Request) (string, error) {
	if !callers.Enabled() {
		principal, _, _ := r.BasicAuth()
		return principal, nil
	}
	if r.Header.Get("Authorization") == "" && feature.SenderOf(r).Trusted {
		return "", nil
	}
	principal, err := callers.Authenticate(r)
	if err != nil {
		return "", fmt.Errorf("%w: provide credentials that the leader accepts", feature.ErrForwardingDenied)
	}
	return principal, nil
}
