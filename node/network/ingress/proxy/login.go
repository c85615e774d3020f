package proxy

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/network/ingress/login"
	"muster/node/users"
)

// loginState is one version of login.File.
type loginState struct {
	login.State
	replaced chan struct{} // closed when the proxy has a newer version
}

func newLoginState(s login.State) *loginState { return &loginState{s, make(chan struct{})} }

// loadLogins replaces the state even after an error, because the previous one may list revoked tokens.
func (p *Proxy) loadLogins() error {
	s, err := login.Load(p.cfg.Dir)
	close(p.logins.Swap(newLoginState(s)).replaced)
	return err
}

// requireSession sets x.user if the request has a session that its route admits. If it returns false, it has responded.
func (p *Proxy) requireSession(x *exchange) bool {
	state := p.logins.Load()
	if !checkLoginPossible(x, x.request, x.from, state) {
		return false
	}

	secret, ticket, _ := strings.Cut(cookieValue(x.request, sessionCookie), ".")
	session, err := state.Verify(ticket, secret, hostName(x.request.Host), x.began)
	if err != nil {
		requestSignIn(x, state)
		return false
	}
	grant, _, valid := state.Lookup(session, x.began)
	if valid && !login.Admits(grant, x.route.Login) {
		errorPage(x, http.StatusForbidden,
			"This route does not admit your user. To sign in as another, open "+login.SignOutPath+" on this host.")
		return false
	}
	// The host may have moved to another group. Its previous owner's scripts could obtain sessions, even of admins.
	if !valid || !slices.Contains(session.Groups, x.route.Login) {
		requestSignIn(x, state)
		return false
	}

	x.user = users.PersonOf(session.Subject)
	ctx, cancel := context.WithCancel(x.request.Context())
	x.request = x.request.WithContext(ctx)
	group := x.route.Login
	go func() {
		defer cancel()
		p.awaitSessionEnd(ctx, session, group)
	}()
	return true
}

// awaitSessionEnd returns when ctx is done, or when a session no longer admits its user to the routes of a group. This
// closes the streams and WebSockets of a revoked user.
func (p *Proxy) awaitSessionEnd(ctx context.Context, session login.Session, group string) {
	for ctx.Err() == nil {
		state := p.logins.Load()
		grant, ends, valid := state.Lookup(session, time.Now())
		if !valid || !login.Admits(grant, group) {
			return
		}
		select {
		case <-ctx.Done():
		case <-state.replaced:
		case <-time.After(time.Until(ends)):
		}
	}
}

// checkLoginPossible applies the checks that precede those of a session or ticket. If it returns false, it has
// responded.
func checkLoginPossible(w http.ResponseWriter, r *http.Request, from origin, state *loginState) bool {
	switch {
	case from.scheme != "https":
		errorPage(w, http.StatusForbidden, "This route requires a sign-in, which works only over HTTPS.")
	case state.Key == nil || state.URL == "":
		errorPage(w, http.StatusServiceUnavailable, "The ingress cannot check your credentials.")
	case !state.HasUsers:
		errorPage(w, http.StatusServiceUnavailable, "This route requires a sign-in, but the cluster has no users.")
	case isCrossOrigin(r, from):
		errorPage(w, http.StatusForbidden, "This route does not accept requests from the pages of other sites.")
	default:
		return true
	}
	return false
}

// isCrossOrigin reports whether a form or script of another origin has sent a request. SameSite does not prevent that,
// because the hosts of different groups usually belong to one domain. Following a link sends no Origin.
func isCrossOrigin(r *http.Request, from origin) bool {
	sender := r.Header.Get("Origin") // "null" for a form of the same origin under some referrer policies
	return sender != "" && sender != browserOrigin(r, from) && r.Header.Get("Sec-Fetch-Site") != "same-origin"
}

// browserOrigin returns the origin under which the browser reaches the request's host.
func browserOrigin(r *http.Request, from origin) string {
	return login.Origin(hostName(r.Host), from.port)
}

// requestSignIn sends a browser to the web UI. Other clients, including a page's scripts, could not sign in there.
func requestSignIn(x *exchange, state *loginState) {
	r := x.request
	x.Header().Set("Cache-Control", "no-store")
	if !isNavigation(r) {
		x.Header().Set("WWW-Authenticate", "Muster-Login")
		errorPage(x, http.StatusUnauthorized, "This route requires a sign-in. Open it in a browser.")
		return
	}

	secret := cookieValue(r, stateCookie) // another tab may be signing in with it
	if !isSecret(secret) {
		secret = rand.Text()
	}
	setLoginCookie(x, stateCookie, secret, stateLifetime)
	request := login.Request{
		Host: hostName(r.Host), Port: x.from.port, Path: r.URL.RequestURI(),
		Group: x.route.Login, Challenge: login.ChallengeOf(secret),
	}
	x.Header().Set("Location", request.SignInURL(state.URL))
	x.WriteHeader(http.StatusSeeOther)
}

func isNavigation(r *http.Request) bool {
	if r.Method != http.MethodGet {
		return false
	}
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" {
		return mode == "navigate"
	}
	return strings.Contains(r.Header.Get("Accept"), "text/html")
}
