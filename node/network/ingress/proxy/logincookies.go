package proxy

import (
	"net/http"
	"slices"
	"strings"
	"time"
)

// Browsers accept a cookie with the prefix __Host- only from its own host, over HTTPS.
const (
	sessionCookie = "__Host-muster-login"    // the browser's secret, a dot and the ticket
	stateCookie   = sessionCookie + "-state" // the browser's secret, while it signs in

	stateLifetime = time.Hour
)

// isSecret reports whether text could be a result of rand.Text.
func isSecret(text string) bool {
	const minLength, maxLength = 26, 64
	return len(text) >= minLength && len(text) <= maxLength && strings.Trim(text, base64URL) == ""
}

func cookieValue(r *http.Request, name string) string {
	c, err := r.Cookie(name)
	if err != nil {
		return ""
	}
	return c.Value
}

// setLoginCookie deletes the cookie if lifetime is negative.
func setLoginCookie(w http.ResponseWriter, name, value string, lifetime time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name: name, Value: value, Path: "/", MaxAge: int(lifetime.Seconds()),
		Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode,
	})
}

// mentionsLoginCookie also matches a name in a cookie's value. Browsers have turned such values into names.
func mentionsLoginCookie(text string) bool { return strings.Contains(text, sessionCookie) }

// deleteLoginCookies removes the session and the secret from the header of a request to a backend. It applies to all
// routes, because a browser sends the cookies to every service on the host.
func deleteLoginCookies(h http.Header) {
	if !slices.ContainsFunc(h["Cookie"], mentionsLoginCookie) {
		return
	}

	var kept []string
	for cookie := range strings.SplitSeq(strings.Join(h["Cookie"], ";"), ";") {
		cookie = strings.TrimSpace(cookie)
		if cookie != "" && !mentionsLoginCookie(cookie) {
			kept = append(kept, cookie)
		}
	}
	h.Del("Cookie")
	if len(kept) > 0 {
		h.Set("Cookie", strings.Join(kept, "; "))
	}
}

// deleteSetLoginCookies keeps a backend's response from replacing the session or the secret.
func deleteSetLoginCookies(h http.Header) {
	if cookies := h["Set-Cookie"]; len(cookies) > 0 {
		h["Set-Cookie"] = slices.DeleteFunc(cookies, mentionsLoginCookie)
	}
}
