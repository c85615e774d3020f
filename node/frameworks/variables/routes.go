package variables

import (
	"fmt"
	"net/http"

	"muster/node/leader"
	"muster/node/users/auth"
)

const path = "/muster/v1/variables"

// New returns the feature that serves the variables. Each principal has its own. Reads also run on the leader,
// so that a framework never sees a stale value after a write.
func New(terms *leader.Terms, callers *auth.Authenticator, quota Quota) leader.Feature {
	return leader.Routes(func() []leader.Route {
		route := func(method string, handle leader.Handler) leader.Route {
			return leader.Route{
				Pattern: method + " " + path, Audience: leader.Deployers, Forwarders: leader.AnyMember,
				MaxBody: MaxBody, Audit: leader.AuditNever, // variables are a framework's private state
				Handle: func(w http.ResponseWriter, r *http.Request) error {
					principal, err := owner(callers, r)
					if err != nil {
						return err
					}
					return handle(w, leader.WithPrincipal(r, principal))
				},
			}
		}
		return []leader.Route{
			route("GET", leader.JSON(func(r *http.Request) (any, error) {
				return Get(terms.Current(), leader.Principal(r), r.URL.Query())
			})),
			route("POST", leader.JSONBody(func(r *http.Request, c Change) (any, error) {
				return quota.set(r.Context(), terms.Current(), leader.Principal(r), c)
			})),
			route("DELETE", leader.JSON(func(r *http.Request) (any, error) {
				return struct{}{}, Expunge(r.Context(), terms.Current(), leader.Principal(r), r.URL.Query())
			})),
		}
	})
}

// owner returns the principal whose variables a request accesses. If authentication is disabled, the claimed principal
// is trusted, as it is for frameworks.
//
// A request without credentials is accepted only if it is direct or was forwarded by a voter-eligible member, which may
// have authentication disabled. Other members could use such requests to impersonate principals.
func owner(callers *auth.Authenticator, r *http.Request) (string, error) {
	if !callers.Enabled() {
		principal, _, _ := r.BasicAuth()
		return principal, nil
	}
	if r.Header.Get("Authorization") == "" && leader.SenderOf(r).Trusted {
		return "", nil
	}
	principal, err := callers.Authenticate(r)
	if err != nil {
		return "", fmt.Errorf("%w: provide credentials that the leader accepts", leader.ErrForwardingDenied)
	}
	return principal, nil
}
