package proxy

import (
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"

	"github.com/zeebo/xxh3"
)

// stickyCookie holds the stickyID of a client's backend. Each route sets it for its own path.
const stickyCookie = "muster-instance"

// preference tells which of a route's backends a request should go to. The others are used if those fail.
type preference struct {
	stickyID string
	canary   bool
}

// stickyID identifies a task on all ingress nodes, without revealing its name or address.
func stickyID(task string) string { return strconv.FormatUint(xxh3.HashString(task), 36) }

// preferenceOf chooses between the canaries and the other backends, and finds a returning client's backend.
func (p *pool) preferenceOf(r *http.Request) (want preference) {
	want.canary = p.CanaryPercent != nil && rand.IntN(100) < *p.CanaryPercent
	if !p.Sticky {
		return want
	}

	for _, c := range r.CookiesNamed(stickyCookie) { // one for each route whose path is a prefix of the request's
		if p.byStickyID[c.Value] != nil {
			want.stickyID = c.Value
			break
		}
	}
	return want
}

// setStickyCookie tells the client which backend has answered, unless it has asked for that one.
func (x *exchange) setStickyCookie() {
	if !x.route.Sticky || x.backend == nil || x.backend.stickyID == x.preference.stickyID {
		return
	}
	path := (&url.URL{Path: x.route.Path}).EscapedPath()
	if path == "" {
		path = "/"
	}
	http.SetCookie(x, &http.Cookie{
		Name: stickyCookie, Value: x.backend.stickyID, Path: path,
		HttpOnly: true, Secure: x.from.scheme == "https", SameSite: http.SameSiteLaxMode,
	})
}
