package sso

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oauth2-proxy/mockoidc"

	"muster/node/feature"
	"muster/node/limits"
	"muster/node/users"
	"muster/node/users/audit"
	"muster/offers/acl"
)

func TestTokensLastOnlyAsLongAsTheirRule(t *testing.T) {
	r := newRig(t)
	ann := r.login(object{"groups": []string{"dev", "ops"}}, "")
	bob := r.login(object{"sub": "2", "email": "bob@example.com"}, "")
	job := r.call("POST /login/exchange", r.job(nil), "")
	if len(r.records) != 3 || r.records[2].User != "ci+shop" || r.records[2].Target != `rule=shop role=deployer sub="1"` {
		t.Errorf("audit records: %+v", r.records)
	}
	r.call("PUT /sso/corp/rules/ops", rule(acl.Admin, "groups=ops"), "")
	r.wantUser(ann, "corp+ann@example.com admin")
	r.call("PUT /sso/corp/rules/ops", rule(acl.Admin, "groups=sre"), "")
	r.wantUser(ann, "")
	r.wantUser(bob, "corp+bob@example.com viewer")
	r.call("DELETE /sso/corp/rules/all", nil, "")
	r.wantUser(bob, "")
	r.wantUser(job, "ci+shop deployer")
	r.call("DELETE /sso/ci", nil, "")
	r.wantUser(job, "")
}

func TestInvalidIDTokensAreDeniedWithTheReason(t *testing.T) {
	r := newRig(t)
	for reason, changes := range map[string]object{
		"issued by a different provider": {"iss": "https://other.test"},
		"expected audience":              {"aud": "other"},
		"token is expired":               {"exp": r.now.Unix() - 1},
		"no subject":                     {"sub": ""},
		"no rule of provider":            {"email": "ann@example.com.test", "ref_protected": false},
	} {
		r.login(changes, reason)
		r.call("POST /login/exchange", r.job(changes), reason)
	}
	r.login(object{"nonce": "other"}, "nonce does not match")
	r.login(object{"azp": "other"}, "another client")
	r.login(object{"email_verified": false}, "not verified the email")
	r.login(object{"email_verified": nil, "groups": "ops"}, "email_verified is not true")
	r.login(object{"email_verified": nil, "groups": "ops"}, "muster user sso set corp --name-claim")
	r.login(object{"email_verified": nil}, `matches "ann@example.com"`)
	foreign := r.job(object{"iss": "https://other.test"})
	foreign.IDToken += "AAAA" // the provider's keys do not verify it
	r.call("POST /login/exchange", foreign, `(iss) is "https://other.test"`)
	r.call("POST /login/exchange", ExchangeRequest{Provider: "corp", IDToken: "x"}, "only logins with a browser")
	r.call("POST /login/begin", BeginRequest{"ci", "https://node.test/"}, "only the ID tokens")
	r.call("POST /login/begin", BeginRequest{"corp", "http://node.test/"}, "redirectUri")
}

func TestOmittedValueDoesNotSkipItsCheck(t *testing.T) {
	r := newRig(t)
	r.login(object{"nonce": omitted{}}, "nonce does not match")
	r.login(object{"email_verified": omitted{}}, "not verified the email")
	r.call("POST /login/exchange", r.job(object{"iat": omitted{}}), "lacks the claim iat")
	response := r.authorize(nil)
	response.Query = strings.Replace(response.Query, "state="+response.Attempt.State(), "", 1)
	r.call("POST /login/finish", response, "state does not match")
}

func TestResponseMustBelongToTheAttempt(t *testing.T) {
	r := newRig(t)
	own, other := r.authorize(nil), r.authorize(nil)
	for reason, query := range map[string]string{
		"state does not match": other.Query,
		"invalid_grant":        strings.Replace(other.Query, other.Attempt.State(), own.Attempt.State(), 1), // PKCE
		"another issuer":       own.Query + "&iss=other",
		"access_denied":        own.Query + "&error=access_denied",
	} {
		r.call("POST /login/finish", FinishRequest{Attempt: own.Attempt, Query: query}, reason)
	}
	r.call("POST /login/finish", own, "")
	r.call("POST /login/finish", own, "invalid_grant")
}

func TestKeyRotationTakesEffectWithFewFetches(t *testing.T) {
	r := newRig(t)
	old := r.job(nil)
	r.call("POST /login/exchange", old, "")
	key, err := mockoidc.RandomKeypair(1024)
	must(t, err)
	r.mu.Lock()
	r.idp.Keypair, r.requests = key, 0
	r.mu.Unlock()
	r.now = r.now.Add(cacheTTL)
	for range 20 {
		r.call("POST /login/exchange", old, "signature")
	}
	r.call("POST /login/exchange", r.job(nil), "")
	r.mu.Lock()
	if r.requests != 2 {
		t.Errorf("the provider received %d requests, want one for discovery and one for keys", r.requests)
	}
	r.mu.Unlock()
	r.login(nil, "")
}

func TestClientSecretIsNotDisclosed(t *testing.T) {
	r := newRig(t)
	seen := [][]byte{
		r.call("PATCH /sso/corp", object{"clientSecret": "hunter2"}, ""),
		r.call("GET /sso", nil, ""), r.call("GET /login", nil, ""), r.login(nil, "invalid_client"),
	}
	r.call("PATCH /sso/corp", object{"clientSecret": redactedSecret}, "")
	r.call("POST /login/begin", BeginRequest{"corp", "https://node.test/"}, "cannot decrypt")
	for _, text := range seen {
		if bytes.Contains(text, []byte("hunter2")) {
			t.Errorf("found the secret in %s", text)
		}
	}
}

func TestUnsafeSettingsAreRejected(t *testing.T) {
	r := newRig(t)
	for _, conditions := range []string{"", "sub=*", "aud=muster email_verified=true"} {
		r.call("PUT /sso/corp/rules/x", rule(acl.Viewer, conditions), "every account")
	}
	r.call("PUT /sso/ci/rules/x", rule("root", "repository=acme/*"), "role:")
	r.call("PATCH /sso/corp", object{"issuer": r.idp.Issuer() + "/other"}, "cannot change")
	r.call("PATCH /sso/corp", object{"ttlSeconds": 1e6}, "ttlSeconds")
	r.call("PATCH /sso/corp", object{"ca": ""}, "certificate")
	r.call("PATCH /sso/a+b", object{}, "name:")
	if err := (Settings{Issuer: "http://id.test", ClientID: "x"}).validate(); err == nil {
		t.Error("accepted an issuer without TLS")
	}
}

type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

func TestTransportLimitsRequestsToTheProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limited := newTransport(Settings{Issuer: "https://id.test"}, time.Now)
		limited.next = handlerTransport(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/large":
				http.Error(w, strings.Repeat("x", maxResponse+1), http.StatusOK)
			case "/moved":
				http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
			case "/slow":
				<-r.Context().Done()
			}
		})
		post := func(url string) error {
			_, err := limited.RoundTrip(httptest.NewRequest(http.MethodPost, url, nil))
			return err
		}
		for _, url := range []string{"https://id.test/large", "https://id.test/moved", "http://127.0.0.1/"} {
			if post(url) == nil {
				t.Errorf("accepted %s", url)
			}
		}
		results := make(chan error)
		for range maxExchanges + 1 {
			go func() { results <- post("https://id.test/slow") }()
		}
		if err := <-results; !errors.Is(err, errBusy) {
			t.Errorf("got %v, want %v", err, errBusy)
		}
		for range maxExchanges {
			must(t, <-results)
		}
	})
}

func TestAnonymousRequestsAreLimitedByAddressAndRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLeader(t).feature
		allowed := func(from, path string) bool {
			r := httptest.NewRequest(http.MethodPost, path, nil)
			r.RemoteAddr = from + ":1"
			return f.receiveAnonymous(feature.JSON(f.listChoices))(httptest.NewRecorder(), r) == nil
		}
		for range f.bySource.Burst {
			allowed("127.0.0.1", "/a")
		}
		// One other address can have the same hash.
		others := allowed("127.0.0.2", "/a") || allowed("127.0.0.3", "/a") || allowed("127.0.0.4", "/a")
		if allowed("127.0.0.1", "/a") || !allowed("127.0.0.1", "/b") || !others {
			t.Error("want only the busy address and route limited")
		}
	})
}

func TestFrequentLoginsAreLimitedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newLeader(t).feature
		synctest.Wait()
		p := Provider{Name: "ci", CI: true}
		p.Rules = map[string]Rule{"a": rule(acl.Viewer, "sub=1"), "b": rule(acl.Viewer, "sub=2")}
		must(t, f.providers.UpdateRecord(t.Context(), p.Name, func(stored *Provider) { *stored = p }))
		signIn := func(subject string) error {
			l := verifiedLogin{claims: claims{"sub": []byte(subject)}}
			_, err := f.signIn(httptest.NewRequest(http.MethodPost, "/", nil), p, l)
			return err
		}
		for range f.byUser.Burst {
			must(t, signIn("1"))
		}
		if err := signIn("1"); feature.Status(err) != http.StatusTooManyRequests {
			t.Errorf("got %v, want a rate limit", err)
		}
		must(t, signIn("2"))
		if p.Issuer = "replaced"; feature.Status(signIn("2")) != http.StatusForbidden {
			t.Error("accepted claims that a replaced provider had verified")
		}
		time.Sleep(defaultCITTL + 2*expiryInterval)
		if list, err := f.cfg.Users.List(); err != nil || len(list) != 1 {
			t.Errorf("got %d users, %v, want only the local one", len(list), err)
		}
	})
}

func TestUserNamesAreSafeAndDistinct(t *testing.T) {
	seen, long := map[string]bool{}, strings.Repeat("a", maxName)
	for _, value := range []string{"a/b", "a:b", "a_b", userName("a/b"), long + "1", long + "2"} {
		name := userName(value)
		if seen[name] || len(name) > maxName || strings.ContainsAny(name, "/:") {
			t.Errorf("userName(%q) = %q", value, name)
		}
		seen[name] = true
	}
}

func TestLockedKeyBlocksOnlyProvidersWithASecret(t *testing.T) {
	r := newRig(t)
	r.login(object{"groups": []string{"ops"}}, "")
	r.keys.locked.Store(true)
	r.call("DELETE /sso/ci/rules/shop", nil, "")
	r.call("DELETE /sso/corp/rules/ops", nil, "locked")
	if review := r.call("DELETE /sso/corp", nil, ""); !bytes.Contains(review, []byte(`"formerAdmins":["corp+ann@example.com"]`)) {
		t.Errorf("got %s, want the review of the admin, who was still logged in", review)
	}
}

func TestDeniedLoginsAreAuditedAtALimitedRate(t *testing.T) {
	r := newRig(t)
	r.feature.denials = feature.MemberLimit{Interval: time.Hour, Burst: 1}
	for range 2 {
		r.login(object{"email": "eve@other.test"}, "no rule")
		r.call("POST /login/exchange", r.job(object{"repository": "eve/shop"}), "no rule")
	}
	if len(r.records) != 2 {
		t.Errorf("got %+v, want one record for each route", r.records)
	}
	for _, got := range r.records {
		if got.User != audit.Anonymous || !got.Failed() || !strings.Contains(got.Target, "no rule") {
			t.Errorf("got %+v", got)
		}
	}
}

func TestRepeatedExchangeIsLimitedInTokensAndTime(t *testing.T) {
	r := newRig(t)
	person, job := r.login(nil, ""), r.job(object{"exp": r.now.AddDate(1, 0, 0).Unix()})
	var issued [][]byte
	for range limits.Tokens.Share + 1 {
		issued = append(issued, r.call("POST /login/exchange", job, ""))
	}
	r.wantUser(issued[0], "")
	r.wantUser(issued[1], "ci+shop deployer")
	r.wantUser(person, "corp+ann@example.com viewer")
	r.now = r.now.Add(maxIDTokenAge + time.Second)
	r.wantUser(issued[1], "")
	r.call("POST /login/exchange", job, "hours old")
}

func TestFormerAdminsProvidersAndRulesAreListed(t *testing.T) {
	r := newRig(t)
	store, forged := r.feature.cfg.Users, rule(acl.Admin, "sub=1")
	_, err := store.Add(t.Context(), users.AddRequest{Name: "bob", Role: acl.Admin})
	must(t, err)
	p, err := r.feature.find("ci")
	must(t, err)
	r.caller, forged.SetBy = "bob", "ann"
	r.call("PATCH /sso/bobs", p.Settings, "")
	r.call("PUT /sso/corp/rules/mine", forged, "")
	review, err := store.Review("bob", func() error { return store.Remove(t.Context(), "bob", false) })
	must(t, err)
	if got := fmt.Sprint(review.Kept); !strings.Contains(got, "sso rm bobs") ||
		!strings.Contains(got, "sso rule rm corp mine") || strings.Count(got, "muster user sso") != 2 {
		t.Errorf("got %s, want bob's provider and rule", got)
	}

	r.caller = "corp+ann@example.com"
	r.login(nil, "")
	r.call("PUT /sso/corp/rules/second", forged, "")
	if got := r.call("DELETE /sso/corp", nil, ""); bytes.Contains(got, []byte("corp/second")) {
		t.Errorf("got %s, which lists a removed rule", got)
	}
}

func TestSettingsChangeIsAuditedAndNeedsNoProvider(t *testing.T) {
	r := newRig(t)
	must(t, r.idp.Shutdown())
	ctx, outcome := feature.WithOutcome(t.Context())
	request := httptest.NewRequestWithContext(ctx, http.MethodPatch, "/", nil)
	request.SetPathValue("name", "corp")
	_, err := r.feature.setProvider(request, []byte(`{"ttlSeconds":3600,"nameClaim":"sub"}`))
	must(t, err)
	if got, _ := outcome.Result(); !strings.Contains(fmt.Sprint(got), "ci=false ttl=1h0m0s name-claim=sub") {
		t.Errorf("got the audit targets %q", got)
	}
}
