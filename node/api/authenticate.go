package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"muster/node/auth"
)

// Authenticator checks a request's credentials.
type Authenticator interface {
	// Authenticate returns the principal. The error tells the client what is wrong with its credentials.
	Authenticate(r *http.Request) (principal string, err error)
}

type principalKey struct{}

// Principal returns the authenticated principal of a request, or "" if it is anonymous.
func Principal(r *http.Request) string {
	p, _ := r.Context().Value(principalKey{}).(string)
	return p
}

// WithPrincipal returns a copy of r that is authenticated as the given principal.
func WithPrincipal(r *http.Request, who string) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), principalKey{}, who))
}

// isPublic reports whether a request needs no credentials. The endpoints that load balancers and clients use to find a
// node are always public. If OpenReads is set, GET requests for the Mesos endpoints are public too.
func (c Config) isPublic(r *http.Request) bool {
	switch r.URL.Path {
	case "/health", "/version", "/redirect":
		return true
	}
	reads := (r.Method == http.MethodGet || r.Method == http.MethodHead) && r.URL.Path != "/logging/toggle"
	return c.OpenReads && reads && r.Header.Get("Authorization") == "" && !strings.HasPrefix(r.URL.Path, "/muster/") && !strings.HasPrefix(r.URL.Path, "/api/")
}

// Guard wraps h with authentication. Public requests are served anonymously. Without an Authenticator, all requests are
// served anonymously regardless of their credentials, except that requests from tasks may be rejected.
func Guard(cfg Config, realm string, h http.Handler) http.Handler {
	h = rejectCrossOrigin(cfg, h)
	if cfg.Auth == nil {
		return rejectTasks(cfg, h)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if cfg.isPublic(r) {
			h.ServeHTTP(w, r)
			return
		}
		who, err := cfg.Auth.Authenticate(r)
		if err != nil {
			w.Header().Set("WWW-Authenticate", fmt.Sprintf("Basic realm=%q", realm))
			if errors.Is(err, auth.ErrToken) {
				w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm=%q, error="invalid_token", error_description=%q`, realm, err))
			}
			WriteBody(w, http.StatusUnauthorized, TextPlain, []byte(err.Error()))
			return
		}
		h.ServeHTTP(w, WithPrincipal(r, who))
	})
}
