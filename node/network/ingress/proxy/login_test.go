package proxy

import (
	"crypto/ed25519"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"muster/node/netmap"
	"muster/node/netmap/route"
	"muster/node/network/ingress/login"
	"muster/offers/acl"
)

const (
	browserSecret = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	signedInUser  = "corp+ann+rule=shop"
	asAnn         = "200 user=corp+ann cookies="
)

// loginRig has a route with login for /shop at shop.test, other.test and lb.test, and open routes next to it.
type loginRig struct {
	*rig
	key     ed25519.PrivateKey
	backend netmap.Backend
}

func newLoginRig(t *testing.T, cfg Config) *loginRig {
	r := &loginRig{key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	r.backend = serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Set-Cookie"] = r.URL.Query()["set"]
		fmt.Fprintf(w, "user=%s cookies=%s", r.Header.Get("X-Forwarded-User"), r.Header.Get("Cookie"))
		if r.URL.Path == "/stream" {
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		}
	})
	r.rig = newConfiguredRig(t, cfg, r.services("/shop")...)
	r.setUsers(func(*login.State) {})
	r.awaitResponse(asAnn, "https://shop.test/", "Cookie", r.cookie(nil))
	return r
}

func (r *loginRig) services(group string) []*netmap.Service {
	return []*netmap.Service{
		service(netmap.Route{Host: "shop.test", Login: group}, r.backend),
		service(netmap.Route{Host: "shop.test", Path: "/open"}, r.backend),
		service(netmap.Route{Host: "other.test", Login: group}, r.backend),
		service(netmap.Route{Host: "*.preview.test", Login: group}, r.backend),
		service(netmap.Route{Host: "lb.test", Login: group, Certificate: route.NoCertificate}, r.backend),
		service(netmap.Route{Host: "open.test"}, r.backend),
	}
}

func (r *loginRig) setUsers(edit func(*login.State)) {
	s := login.State{Key: r.key.Public().(ed25519.PublicKey), URL: "https://cluster.test:5050", HasUsers: true}
	s.Users = map[string]login.User{
		signedInUser: {Grant: acl.Grant{Role: acl.Viewer, Group: "/shop"}, Tokens: map[string]time.Time{"id": {}}},
		"root":       {Grant: acl.Grant{Role: acl.Admin}, Tokens: map[string]time.Time{"id": {}}},
	}
	edit(&s)
	r.writeJSON(login.File, s)
}

// ticket returns a valid ticket for shop.test, unless edit changes it.
func (r *loginRig) ticket(edit func(*login.Session)) string {
	later := time.Now().Add(time.Hour)
	s := login.Session{TokenID: "id", Groups: []string{"/shop"}, Challenge: login.ChallengeOf(browserSecret)}
	s.Subject = signedInUser
	s.Audience = []string{"shop.test"}
	s.ExpiresAt = jwt.NewNumericDate(later)
	s.RedeemBy = later
	if edit != nil {
		edit(&s)
	}
	ticket, err := s.Sign(r.key)
	if err != nil {
		r.t.Fatal(err)
	}
	return ticket
}

func (r *loginRig) cookie(edit func(*login.Session)) string {
	return sessionCookie + "=" + browserSecret + "." + r.ticket(edit)
}

// request sends a GET, or a POST if there is a form. header alternates between names and values.
func (r *loginRig) request(address string, form url.Values, header ...string) *http.Response {
	r.t.Helper()
	request, err := http.NewRequest(http.MethodGet, address, strings.NewReader(form.Encode()))
	if err != nil {
		r.t.Fatal(err)
	}
	if form != nil {
		request.Method = http.MethodPost
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for i := 0; i < len(header); i += 2 {
		request.Header.Add(header[i], header[i+1])
	}
	response, err := r.client.Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { response.Body.Close() })
	return response
}

func (r *loginRig) expect(want, address string, header ...string) {
	r.t.Helper()
	if got := responseText(r.request(address, nil, header...), nil); !strings.HasPrefix(got, want) {
		r.t.Errorf("%s with %.200q: got %q, want %q", address, header, got, want)
	}
}

func (r *loginRig) awaitResponse(want, address string, header ...string) {
	r.t.Helper()
	await(r.t, want, func() bool {
		return strings.HasPrefix(responseText(r.request(address, nil, header...), nil), want)
	})
}

func forHost(host string) func(*login.Session) {
	return func(s *login.Session) { s.Audience = []string{host} }
}

func TestLoginRedirectsOnlyNavigations(t *testing.T) {
	r := newLoginRig(t, Config{})
	r.expect("401", "https://shop.test/", "X-Forwarded-User", "root")
	r.expect("401", "https://shop.test/", "Sec-Fetch-Mode", "cors", "Accept", "text/html")
	r.expect("303", "https://shop.test/", "Accept", "text/html")
	if got := r.request("https://shop.test/", url.Values{}, "Sec-Fetch-Mode", "navigate"); got.StatusCode != 401 {
		t.Errorf("a form got %s", got.Status)
	}

	response := r.request("https://a.preview.test/a?b=c", nil, "Sec-Fetch-Mode", "navigate")
	state := response.Cookies()[0]
	want := "https://cluster.test:5050/#/ingress-login?challenge=" + login.ChallengeOf(state.Value) +
		"&group=%2Fshop&host=a.preview.test&path=%2Fa%3Fb%3Dc&port=443"
	if got := response.Header.Get("Location"); got != want || state.Name != stateCookie {
		t.Errorf("got %s and the cookie %s, want %s", got, state, want)
	}

	// A second tab must not invalidate the first one's sign-in.
	second := r.request("https://a.preview.test/", nil, "Accept", "text/html", "Cookie", stateCookie+"="+state.Value)
	if got := second.Cookies()[0].Value; got != state.Value {
		t.Errorf("the secret has changed from %s to %s", state.Value, got)
	}
}

func TestTicketIsRedeemedOnlyInItsBrowser(t *testing.T) {
	r := newLoginRig(t, Config{})
	redeem := func(ticket, secret, path string, header ...string) *http.Response {
		form := url.Values{"ticket": {ticket}, "path": {path}}
		header = append(header, "Cookie", stateCookie+"="+secret)
		return r.request("https://shop.test"+login.CallbackPath, form, header...)
	}
	late := r.ticket(func(s *login.Session) { s.RedeemBy = time.Now().Add(-time.Second) })
	forAnyBrowser := r.ticket(func(s *login.Session) { s.Challenge = login.ChallengeOf("") })
	for name, response := range map[string]*http.Response{
		"another browser": redeem(r.ticket(nil), strings.ToLower(browserSecret), "/"),
		"no state cookie": redeem(forAnyBrowser, "", "/"),
		"another host":    redeem(r.ticket(forHost("other.test")), browserSecret, "/"),
		"late":            redeem(late, browserSecret, "/"),
		"another origin":  redeem(r.ticket(nil), browserSecret, "/", "Origin", "https://open.test"),
	} {
		if response.StatusCode != http.StatusForbidden || len(response.Cookies()) > 0 {
			t.Errorf("%s: got %s and the cookies %v", name, response.Status, response.Cookies())
		}
	}

	for path, want := range map[string]string{"/a?b": "https://shop.test/a?b", "@evil.test": "https://shop.test/"} {
		response := redeem(r.ticket(nil), browserSecret, path)
		if got := response.Header.Get("Location"); got != want {
			t.Fatalf("got %s to %q, want %s", response.Status, got, want)
		}
		c := response.Cookies()[0]
		if !c.Secure || !c.HttpOnly || c.SameSite != http.SameSiteLaxMode || c.Path != "/" || c.MaxAge <= 0 {
			t.Errorf("got the cookie %s", c)
		}
		r.expect(asAnn, want, "Cookie", c.Name+"="+c.Value, "X-Forwarded-User", "root")
	}
}

func TestSessionIsBoundToHostBrowserAndGroup(t *testing.T) {
	r := newLoginRig(t, Config{})
	expired := func(s *login.Session) { s.ExpiresAt = jwt.NewNumericDate(time.Now().Add(-time.Second)) }
	r.expect("401", "https://other.test/", "Cookie", r.cookie(nil))
	r.expect("401", "https://shop.test/", "Cookie", r.cookie(expired))
	r.expect("401", "https://shop.test/", "Cookie", sessionCookie+"=."+r.ticket(nil))
	r.expect(asAnn, "https://a.preview.test/", "Cookie", r.cookie(forHost("a.preview.test")))
	r.expect("401", "https://b.preview.test/", "Cookie", r.cookie(forHost("a.preview.test")))

	admin := r.cookie(func(s *login.Session) { s.Subject = "root" })
	r.expect("200 user=root", "https://shop.test/", "Cookie", admin)
	r.setMap(r.services("/bank")...)
	r.awaitResponse("403", "https://shop.test/", "Cookie", r.cookie(nil))
	r.expect("401", "https://shop.test/", "Cookie", admin)
}

func TestSessionIsUselessToOtherOrigins(t *testing.T) {
	r := newLoginRig(t, Config{})
	cookie := r.cookie(nil)
	r.expect("403", "https://shop.test/", "Cookie", cookie, "Origin", "https://open.test")
	r.expect("403", "https://shop.test/", "Cookie", cookie, "Origin", "null", "Sec-Fetch-Site", "same-site")
	r.expect(asAnn, "https://shop.test/", "Cookie", cookie, "Origin", "null", "Sec-Fetch-Site", "same-origin")
	r.expect(asAnn, "https://shop.test/", "Cookie", cookie, "Origin", "https://shop.test")
}

func TestRevocationEndsSessionAndItsStreams(t *testing.T) {
	r := newLoginRig(t, Config{})
	file := filepath.Join(r.dir, login.File)
	change := func(edit func(*login.State)) func() { return func() { r.setUsers(edit) } }
	for name, c := range map[string]struct {
		revoke func()
		want   string
	}{
		"removed user":  {change(func(s *login.State) { delete(s.Users, signedInUser) }), "401"},
		"revoked token": {change(func(s *login.State) { clear(s.Users[signedInUser].Tokens) }), "401"},
		"expired token": {change(func(s *login.State) { s.Users[signedInUser].Tokens["id"] = time.Now() }), "401"},
		"another group": {change(func(s *login.State) {
			u := s.Users[signedInUser]
			u.Group = "/bank"
			s.Users[signedInUser] = u
		}), "403"},
		"no users":     {change(func(s *login.State) { *s = login.State{Key: s.Key, URL: s.URL} }), "503"},
		"damaged file": {func() { r.writeJSON(login.File, "damaged") }, "503"},
		"deleted file": {func() { _ = os.Remove(file) }, "503"}, // a failure makes the test time out
	} {
		t.Log(name)
		r.setUsers(func(*login.State) {})
		r.awaitResponse(asAnn, "https://shop.test/", "Cookie", r.cookie(nil))
		stream := r.request("https://shop.test/stream", nil, "Cookie", r.cookie(nil))
		timeout := time.AfterFunc(time.Minute, func() { stream.Body.Close() })

		c.revoke()
		r.awaitResponse(c.want, "https://shop.test/", "Cookie", r.cookie(nil))
		_, _ = io.Copy(io.Discard, stream.Body) // the response is aborted
		if stream.StatusCode != http.StatusOK || !timeout.Stop() {
			t.Fatalf("%s: the stream with the status %s has not been closed", name, stream.Status)
		}
	}
}

func TestBackendsCannotReadOrSetLoginCookies(t *testing.T) {
	r := newLoginRig(t, Config{})
	cookies := "a=1; " + r.cookie(nil) + ";" + stateCookie + "=secret"
	set := url.Values{"set": {sessionCookie + "=x", "b=2", stateCookie + " =x", "=" + sessionCookie + "=x"}}
	for _, address := range []string{"https://shop.test/", "https://shop.test/open", "http://open.test/"} {
		response := r.request(address+"?"+set.Encode(), nil, "Cookie", cookies, "Cookie", "c=3")
		if got := responseText(response, nil); !strings.HasSuffix(got, " cookies=a=1; c=3") {
			t.Errorf("%s: got %q", address, got)
		}
		if got := response.Header["Set-Cookie"]; len(got) != 1 || got[0] != "b=2" {
			t.Errorf("%s has set %q", address, got)
		}
	}
	r.expect("404", "https://open.test"+login.CallbackPath)
}

func FuzzDeleteLoginCookies(f *testing.F) {
	f.Add("a=1; "+sessionCookie+"=x", stateCookie+"=y;b=2")
	f.Fuzz(func(t *testing.T, first, second string) {
		h := http.Header{"Cookie": {first, second}}
		deleteLoginCookies(h)
		if got := strings.Join(h["Cookie"], ";"); mentionsLoginCookie(got) {
			t.Errorf("got %q", got)
		}
	})
}

func TestSignOutDeletesBothCookies(t *testing.T) {
	r := newLoginRig(t, Config{})
	cookies := r.request("https://shop.test"+login.SignOutPath, nil).Cookies()
	if len(cookies) != 2 || cookies[0].MaxAge >= 0 || cookies[1].MaxAge >= 0 {
		t.Errorf("got %v", cookies)
	}
}

func TestLoginNeedsHTTPSUpToTrustedLoadBalancer(t *testing.T) {
	direct := newLoginRig(t, Config{})
	cookie := direct.cookie(forHost("lb.test"))
	direct.expect("403", "http://lb.test/", "Cookie", cookie, "X-Forwarded-Proto", "https")

	r := newLoginRig(t, Config{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}})
	r.expect("403", "http://lb.test/", "Cookie", cookie)
	r.expect(asAnn, "http://lb.test/", "Cookie", cookie, "X-Forwarded-Proto", "https")
	response := r.request("http://lb.test/", nil,
		"Accept", "text/html", "X-Forwarded-Proto", "https", "X-Forwarded-Port", "8443")
	if got := response.Header.Get("Location"); !strings.HasSuffix(got, "&port=8443") {
		t.Errorf("got %s to %q", response.Status, got)
	}
}

func TestTicketWaitsForItsNewToken(t *testing.T) {
	p := &Proxy{}
	session := login.Session{TokenID: "new"}
	session.ExpiresAt = jwt.NewNumericDate(time.Now().Add(time.Hour))
	synctest.Test(t, func(t *testing.T) {
		p.logins.Store(newLoginState(login.State{}))
		if p.awaitToken(t.Context(), session) {
			t.Error("accepted an unknown token")
		}
		time.AfterFunc(time.Second, func() {
			known := map[string]login.User{"": {Tokens: map[string]time.Time{"new": {}}}}
			close(p.logins.Swap(newLoginState(login.State{Users: known})).replaced)
		})
		if !p.awaitToken(t.Context(), session) {
			t.Error("rejected a token that arrived a second later")
		}
	})
}

func TestStreamEndsWhenItsSessionExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Proxy{}
		admin := login.User{Grant: acl.Grant{Role: acl.Admin}, Tokens: map[string]time.Time{"id": {}}}
		p.logins.Store(newLoginState(login.State{Users: map[string]login.User{"": admin}}))
		began := time.Now()
		session := login.Session{TokenID: "id"}
		session.ExpiresAt = jwt.NewNumericDate(began.Add(time.Hour))

		p.awaitSessionEnd(t.Context(), session, "/shop")
		if took := time.Since(began); took != time.Hour {
			t.Errorf("the stream ended after %v", took)
		}
	})
}

func TestTicketOfARevokedTokenIsNotRedeemed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signer := &loginRig{rig: &rig{t: t}, key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
		p := &Proxy{}
		p.logins.Store(newLoginState(login.State{Key: signer.key.Public().(ed25519.PublicKey)}))
		form := url.Values{"ticket": {signer.ticket(nil)}}
		request := httptest.NewRequest(http.MethodPost, "https://shop.test/", strings.NewReader(form.Encode()))
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		request.Header.Set("Cookie", stateCookie+"="+browserSecret)

		response := httptest.NewRecorder()
		p.redeemTicket(response, request, origin{})
		if response.Code != http.StatusServiceUnavailable || len(response.Result().Cookies()) > 0 {
			t.Errorf("got status %d and the header %v", response.Code, response.Header())
		}
	})
}

func TestCallbackLimitsItsFormAndCannotBeFramed(t *testing.T) {
	r := newLoginRig(t, Config{})
	const callback = "https://shop.test" + login.CallbackPath
	policy := r.request(callback, nil).Header.Get("Content-Security-Policy")
	if !strings.Contains(policy, "frame-ancestors 'none'") {
		t.Errorf("got the policy %q", policy)
	}

	large := url.Values{"ticket": {strings.Repeat("x", maxCallbackBytes)}}
	request := httptest.NewRequest(http.MethodPost, callback, strings.NewReader(large.Encode()))
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	p := &Proxy{}
	p.logins.Store(newLoginState(login.State{}))
	response := httptest.NewRecorder()
	p.redeemTicket(response, request, origin{})
	if response.Code != http.StatusBadRequest {
		t.Errorf("a large form got status %d", response.Code)
	}
}
