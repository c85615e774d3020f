package sso

import (
	"bytes"
	"context"
	"crypto/cipher"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/oauth2-proxy/mockoidc"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/users"
	"muster/node/users/audit"
	"muster/offers/acl"
	"muster/offers/registry"
)

type object = map[string]any

type openPolicy struct{}

func (openPolicy) InFile(string) bool                     { return false }
func (openPolicy) CheckFirst(context.Context, bool) error { return nil }

// lockableKeys has a key unless locked is set.
type lockableKeys struct{ locked atomic.Bool }

func (k *lockableKeys) RecordKey() (cipher.AEAD, error) {
	if k.locked.Load() {
		return nil, errors.New("locked")
	}
	return featuretest.Key(1).RecordKey()
}

func (k *lockableKeys) EnsureRecordKey(context.Context, feature.Importance) (cipher.AEAD, error) {
	return k.RecordKey()
}

// rig is a leader whose providers corp and ci use the same server.
type rig struct {
	*testing.T
	feature *Feature
	keys    lockableKeys
	log     *featuretest.Log
	now     time.Time
	caller  string
	records []audit.Record
	endTerm func()

	mu       sync.Mutex // held while idp serves a request
	idp      *mockoidc.MockOIDC
	requests int

	userInfo any // the next login's claims, a signed response, or an HTTP status [only the subject]
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newLeader returns a rig without providers.
func newLeader(t *testing.T) *rig {
	r := &rig{T: t, log: featuretest.NewLog(), now: time.Now(), caller: "ann"}
	terms := featuretest.Terms(r.log)
	terms.SetKeys(&r.keys)
	r.feature = New(Config{
		Terms: terms, Users: users.NewStore(terms, openPolicy{}), Log: slog.New(slog.DiscardHandler),
		Caller: func(*http.Request) (users.Caller, error) { return users.Caller{Name: r.caller}, nil },
		Audit:  func(record audit.Record) { r.records = append(r.records, record) },
	})
	r.feature.now = func() time.Time { return r.now }
	r.endTerm = func() {}
	r.elect()
	t.Cleanup(func() { r.endTerm() })
	_, err := r.feature.cfg.Users.Add(t.Context(), users.AddRequest{Name: "ann", Role: acl.Admin})
	must(t, err)
	return r
}

func (r *rig) elect() {
	r.endTerm()
	_, r.endTerm = r.feature.cfg.Terms.Begin(r.Context(), 1, r.feature)
}

func newRig(t *testing.T) *rig {
	r := newLeader(t)
	var err error
	r.idp, err = mockoidc.NewServer(nil)
	must(t, err)
	must(t, r.idp.AddMiddleware(func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.requests++
			if status, fails := r.userInfo.(int); fails && request.URL.Path == mockoidc.UserinfoEndpoint {
				http.Error(w, "internal details", status)
				return
			}
			if token, signed := r.userInfo.(string); signed && request.URL.Path == mockoidc.UserinfoEndpoint {
				w.Header().Set("Content-Type", "application/jwt; charset=utf-8")
				http.ServeContent(w, request, "", time.Time{}, strings.NewReader(token))
				return
			}
			next.ServeHTTP(w, request)
		})
	}))
	certified := httptest.NewTLSServer(nil) // only for its certificate
	certified.Close()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", certified.TLS)
	must(t, err)
	must(t, r.idp.Start(listener, certified.TLS.Clone()))
	t.Cleanup(func() { must(t, r.idp.Shutdown()) })
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certified.Certificate().Raw}))
	issuer, id := r.idp.Issuer(), r.idp.ClientID
	r.call("PATCH /sso/corp", Settings{Issuer: issuer, ClientID: id, CA: ca, ClientSecret: r.idp.ClientSecret}, "")
	r.log.Read(func(s *registry.State) {
		if bytes.Contains(s.Entry(Store, "corp"), []byte(r.idp.ClientSecret)) {
			t.Error("the client secret is stored in plain text")
		}
	})
	r.call("PATCH /sso/ci", Settings{Issuer: issuer, ClientID: id, CA: ca, CI: true}, "")
	r.call("PUT /sso/corp/rules/ops", rule(acl.Admin, "groups=ops"), "")
	r.call("PUT /sso/corp/rules/all", rule(acl.Viewer, "email=*@example.com"), "")
	r.call("PUT /sso/ci/rules/shop", rule(acl.Deployer, "repository=acme/shop ref_protected=true"), "")
	return r
}

func rule(role acl.Role, conditions string) Rule {
	r := Rule{Claims: map[string]string{}, Role: role}
	for condition := range strings.FieldsSeq(conditions) {
		name, value, _ := strings.Cut(condition, "=")
		r.Claims[name] = value
	}
	return r
}

// call sends a request that must fail with the given reason, or succeed if there is none.
func (r *rig) call(request string, body any, reason string) []byte {
	r.Helper()
	data, err := json.Marshal(body)
	must(r.T, err)
	method, path, _ := strings.Cut(request, " ")
	w := httptest.NewRecorder()
	feature.NewMux(r.feature.Routes()...).ServeHTTP(w, httptest.NewRequest(method, "/muster/v1"+path, bytes.NewReader(data)))
	if text := w.Body.String(); (w.Code == http.StatusOK) != (reason == "") || !strings.Contains(text, reason) {
		r.Fatalf("%s: got %d %s, want %q", request, w.Code, text, reason)
	}
	return w.Body.Bytes()
}

// omitted is the value of a change that removes a claim. In contrast, nil sets the claim to null.
type omitted struct{}

func withoutOmitted(c jwt.MapClaims) jwt.MapClaims {
	maps.DeleteFunc(c, func(_ string, value any) bool { return value == omitted{} })
	return c
}

// claims returns valid claims with some changes.
func (r *rig) claims(changes object) jwt.MapClaims {
	c := jwt.MapClaims{
		"iss": r.idp.Issuer(), "aud": r.idp.ClientID, "exp": r.now.Add(time.Minute).Unix(), "iat": r.now.Unix(), "sub": "1",
		"email": "ann@example.com", "email_verified": true, "repository": "acme/shop", "ref_protected": "true",
	}
	maps.Copy(c, changes)
	return c
}

type account struct {
	mockoidc.MockUser
	claims   jwt.MapClaims
	userInfo object
}

func (a *account) Userinfo([]string) ([]byte, error) {
	info := object{"sub": a.claims["sub"]}
	maps.Copy(info, a.userInfo)
	return json.Marshal(info)
}

func (a *account) Claims(_ []string, base *mockoidc.IDTokenClaims) (jwt.Claims, error) {
	c := jwt.MapClaims{"nonce": base.Nonce}
	maps.Copy(c, a.claims)
	return withoutOmitted(c), nil
}

// authorize begins a login, and visits the provider's page.
func (r *rig) authorize(changes object) FinishRequest {
	r.Helper()
	var begun BeginResponse
	must(r.T, json.Unmarshal(r.call("POST /login/begin", BeginRequest{"corp", "http://127.0.0.1:1/"}, ""), &begun))
	info, _ := r.userInfo.(object)
	r.idp.QueueUser(&account{claims: r.claims(changes), userInfo: info})
	w := httptest.NewRecorder()
	r.idp.Server.Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, begun.URL, nil))
	redirect, err := url.Parse(w.Header().Get("Location"))
	must(r.T, err)
	return FinishRequest{Attempt: begun.Attempt, Query: redirect.RawQuery}
}

func (r *rig) login(changes object, reason string) []byte {
	r.Helper()
	return r.call("POST /login/finish", r.authorize(changes), reason)
}

func (r *rig) job(changes object) ExchangeRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	token, err := r.idp.Keypair.SignJWT(withoutOmitted(r.claims(changes)))
	must(r.T, err)
	return ExchangeRequest{Provider: "ci", IDToken: token}
}

// wantUser checks the user and role of the token in a response. They are "" if the token is not valid.
func (r *rig) wantUser(response []byte, want string) {
	r.Helper()
	var issued users.IssuedToken
	must(r.T, json.Unmarshal(response, &issued))
	var encoded []byte
	r.log.Read(func(s *registry.State) { encoded = users.Encode(s.Entries(acl.UsersStore)) })
	table, err := users.Decode(encoded)
	must(r.T, err)
	name, _, err := table.Verify(issued.Token, r.now)
	if got := strings.TrimSpace(name + " " + string(table.Grants[name].Role)); got != want || issued.Expires.IsZero() {
		r.Errorf("got %q until %v (%v), want %q", got, issued.Expires, err, want)
	}
}
