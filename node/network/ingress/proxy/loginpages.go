package proxy

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"html"
	"net/http"
	"slices"
	"time"

	"muster/node/network/ingress/login"
)

const (
	maxCallbackBytes = 32 << 10
	// newTokenWait is how long a ticket waits for its API token to reach this node. Single sign-on has just created it.
	newTokenWait = 5 * time.Second
)

// callbackScript posts the ticket in the URL's fragment, and removes it from the browser's history.
const callbackScript = `const form = document.forms[0], values = new URLSearchParams(location.hash.slice(1));
history.replaceState(null, "", location.pathname);
for (const input of form.elements) input.value = values.get(input.name);
form.submit();`

const callbackPage = `<title>Signing in</title>
<form method="post" action="` + login.CallbackPath + `">
<input type="hidden" name="ticket"><input type="hidden" name="path">
</form>
<script>` + callbackScript + `</script>`

const signedOutPage = `<title>Signed out</title>
<p>You have signed out of this site.</p>
<p>While you are signed in to the cluster, you can return without entering your credentials.
<a href="%s/">Open the cluster's web UI</a> to sign out there too.</p>`

// serveLoginPage serves the reserved paths, and reports whether the request was for one. They are reserved on all
// hosts, so that no backend receives a ticket, even if this node does not know the host's latest routes.
func (p *Proxy) serveLoginPage(w http.ResponseWriter, r *http.Request, t *table) bool {
	if r.URL.Path != login.CallbackPath && r.URL.Path != login.SignOutPath {
		return false
	}

	w.Header().Set("Cache-Control", "no-store")
	if !slices.ContainsFunc(t.hostPools(hostName(r.Host)), func(p *pool) bool { return p.Login != "" }) {
		errorPage(w, http.StatusNotFound, "No route of this host requires a sign-in.")
		return true
	}
	if r.URL.Path == login.SignOutPath {
		p.signOut(w)
		return true
	}

	from := p.originOf(r)
	if !checkLoginPossible(w, r, from, p.logins.Load()) {
		return true
	}
	if r.Method == http.MethodPost {
		p.redeemTicket(w, r, from)
	} else {
		writeLoginPage(w, callbackPage)
	}
	return true
}

func (p *Proxy) signOut(w http.ResponseWriter) {
	setLoginCookie(w, sessionCookie, "", -time.Second)
	setLoginCookie(w, stateCookie, "", -time.Second)
	writeLoginPage(w, fmt.Sprintf(signedOutPage, html.EscapeString(p.logins.Load().URL)))
}

func writeLoginPage(w http.ResponseWriter, body string) {
	sum := sha256.Sum256([]byte(callbackScript))
	script := "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
	w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; script-src "+script)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprintf(w, "<!doctype html>\n<html lang=\"en\">\n%s\n</html>\n", body)
}

// redeemTicket sets the session cookie if the ticket was issued for this browser. It keeps the state cookie, which
// other tabs may still need.
func (p *Proxy) redeemTicket(w http.ResponseWriter, r *http.Request, from origin) {
	r.Body = http.MaxBytesReader(w, r.Body, maxCallbackBytes)
	if err := r.ParseForm(); err != nil {
		errorPage(w, http.StatusBadRequest, "The sign-in request is malformed.")
		return
	}

	now := time.Now()
	ticket := r.PostForm.Get("ticket")
	secret := cookieValue(r, stateCookie)
	session, err := p.logins.Load().Verify(ticket, secret, hostName(r.Host), now)
	if err != nil || !isSecret(secret) || now.After(session.RedeemBy) {
		errorPage(w, http.StatusForbidden,
			"This sign-in has expired, or was not started in this browser. Open the site again.")
		return
	}
	if !p.awaitToken(r.Context(), session) {
		errorPage(w, http.StatusServiceUnavailable,
			"Your token was revoked, or has not reached this ingress node yet. Open the site again.")
		return
	}

	setLoginCookie(w, sessionCookie, secret+"."+ticket, max(session.ExpiresAt.Sub(now), time.Second))
	w.Header().Set("Location", browserOrigin(r, from)+login.LocalPath(r.PostForm.Get("path")))
	w.WriteHeader(http.StatusSeeOther)
}

// awaitToken reports whether a session's API token is valid, or becomes so within newTokenWait.
func (p *Proxy) awaitToken(ctx context.Context, session login.Session) bool {
	ctx, cancel := context.WithTimeout(ctx, newTokenWait)
	defer cancel()
	for {
		state := p.logins.Load()
		if _, _, valid := state.Lookup(session, time.Now()); valid {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-state.replaced:
		}
	}
}
