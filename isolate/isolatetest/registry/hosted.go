package registry

import (
	"fmt"
	"net/http"
	"strings"
)

// Hosting describes how a hosted image registry, such as Docker Hub, controls access.
type Hosting struct {
	Account       string // user:password; the token service also accepts anonymous requests
	RedirectBlobs bool   // blobs are served from signed URLs instead of the registry's API
}

// RequireTokens makes the registry require tokens from its token service, and respond with 401 for a repository that
// does not exist. Intercept gets only the requests that have passed these checks.
func (r *Registry) RequireTokens(h Hosting) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hosting = &h
}

// Expire invalidates all tokens and signed URLs that have been issued.
func (r *Registry) Expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.generation++
}

// checkToken implements RequireTokens. It reports whether it has responded.
func (r *Registry) checkToken(w http.ResponseWriter, q *http.Request) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hosting == nil {
		return false
	}
	token := fmt.Sprint("generation-", r.generation)
	challenge := fmt.Sprintf(`Bearer realm="http://%s/token",service="test"`, r.Host)
	repository, _, isManifest := strings.Cut(strings.TrimPrefix(q.URL.Path, "/v2/"), "/manifests/")

	switch {
	case q.URL.Path == "/token":
		if user, password, ok := q.BasicAuth(); ok && user+":"+password != r.hosting.Account {
			http.Error(w, "incorrect username or password", http.StatusUnauthorized)
			return true
		}
		fmt.Fprintf(w, `{"token": %q}`, token)
	case q.URL.Query().Has("signature"):
		if q.URL.Query().Get("signature") == token {
			return false
		}
		http.Error(w, "the request has expired", http.StatusForbidden)
	case q.Header.Get("Authorization") != "Bearer "+token:
		w.Header().Set("WWW-Authenticate", challenge)
		w.WriteHeader(http.StatusUnauthorized)
	case isManifest && !r.repositories[repository]:
		w.Header().Set("WWW-Authenticate", challenge+`,error="insufficient_scope"`)
		w.WriteHeader(http.StatusUnauthorized)
	case r.hosting.RedirectBlobs && strings.Contains(q.URL.Path, "/blobs/"):
		http.Redirect(w, q, q.URL.Path+"?signature="+token, http.StatusTemporaryRedirect)
	default:
		return false
	}
	return true
}
