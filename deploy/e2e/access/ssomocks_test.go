package access

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/oauth2-proxy/mockoidc"

	"muster/deploy/e2e"
)

// mockAccount is what a provider knows about a person or a job.
type mockAccount struct {
	idToken, userInfo e2e.Object
	want              string // in the output of the login
}

// mockProvider has the documented behavior of a provider.
type mockProvider struct {
	issuer, userInfoURL string
	groupsScope         bool // it accepts the scope groups, and sends that claim only with it
	localhostOnly       bool // it accepts no http:// redirect URI with an IP address
	accounts            []mockAccount
}

const (
	admittedToShop = "(deployer in group /shop)"
	annsEmail      = "ann@example.com"
)

// mockProviders has an entry for each recipe in the manual.
var mockProviders = map[string]mockProvider{
	// See its ID token claims reference, and its guides to UserInfo and redirect URIs.
	"Entra ID": {
		issuer:      "https://login.microsoftonline.com/TENANT_ID/v2.0",
		userInfoURL: "https://graph.microsoft.com/oidc/userinfo", localhostOnly: true,
		accounts: []mockAccount{
			{e2e.Object{
				"email": annsEmail, "preferred_username": annsEmail, "roles": []string{"shop"},
				"_claim_names":   e2e.Object{"groups": "src1"},
				"_claim_sources": e2e.Object{"src1": e2e.Object{"endpoint": "https://graph.microsoft.com/v1.0/users/1"}},
			}, e2e.Object{"email": annsEmail}, admittedToShop},
			{e2e.Object{"preferred_username": annsEmail}, e2e.Object{"email": annsEmail}, `"roles" is missing`},
		},
	},
	// The code flow returns a "thin" ID token.
	"Okta": {
		issuer: "https://acme.okta.com", userInfoURL: "https://acme.okta.com/oauth2/v1/userinfo", groupsScope: true,
		accounts: []mockAccount{
			{e2e.Object{"email": annsEmail}, verifiedEmail("groups", []string{"Everyone", "shop"}), admittedToShop},
			{e2e.Object{"email": annsEmail}, verifiedEmail("groups", []string{"Everyone"}), `"groups" is "Everyone"`},
		},
	},
	// Only the accounts of an organization have the claim hd.
	"Google": {
		issuer: "https://accounts.google.com", userInfoURL: "https://openidconnect.googleapis.com/v1/userinfo",
		accounts: []mockAccount{
			{verifiedEmail("hd", "example.com"), verifiedEmail("hd", "example.com"), admittedToShop},
			{verifiedEmail("name", "Ann"), verifiedEmail("name", "Ann"), `"hd" is missing`},
		},
	},
	// The mapper sends full paths by default, and the address of a user whom an admin has added is not verified.
	"Keycloak": {
		issuer:      "https://id.example.com/realms/acme",
		userInfoURL: "https://id.example.com/realms/acme/protocol/openid-connect/userinfo",
		accounts: []mockAccount{
			{keycloakUser("/shop"), keycloakUser("/shop"), admittedToShop},
			{keycloakUser("/bank/shop"), keycloakUser("/bank/shop"), `"groups" is "/bank/shop"`},
		},
	},
	// For pull_request_target, ref is the base branch.
	"GitHub Actions": {issuer: "https://token.actions.githubusercontent.com", accounts: []mockAccount{
		{githubJob("acme/shop", "push"), nil, admittedToShop},
		{githubJob("acme/shop", "pull_request_target"), nil, `"event_name" is "pull_request_target"`},
		{githubJob("eve/shop", "push"), nil, `"repository" is "eve/shop"`},
	}},
	"GitLab": {issuer: "https://gitlab.com", accounts: []mockAccount{
		{gitlabJob("acme/shop", "true"), nil, admittedToShop},
		{gitlabJob("acme/shop", "false"), nil, `"ref_protected" is "false"`},
		{gitlabJob("eve/shop", "true"), nil, `"project_path" is "eve/shop"`},
	}},
	"Bitbucket Pipelines": {
		issuer: "https://api.bitbucket.org/2.0/workspaces/acme/pipelines-config/identity/oidc",
		accounts: []mockAccount{
			{bitbucketJob("{UUID}", "main"), nil, admittedToShop},
			{bitbucketJob("{UUID}", "test"), nil, `"branchName" is "test"`},
			{bitbucketJob("{OTHER}", "main"), nil, `"repositoryUuid" is "{OTHER}"`},
		},
	},
}

func verifiedEmail(claim string, value any) e2e.Object {
	return e2e.Object{"email": annsEmail, "email_verified": true, claim: value}
}

func keycloakUser(group string) e2e.Object {
	return e2e.Object{
		"azp": "ID", "preferred_username": "ann", "email": annsEmail, "email_verified": false, "groups": []string{group},
	}
}

func githubJob(repository, event string) e2e.Object {
	return e2e.Object{
		"sub": "repo:" + repository + ":ref:refs/heads/main", "repository": repository, "ref": "refs/heads/main",
		"event_name": event,
	}
}

func gitlabJob(project, protected string) e2e.Object {
	return e2e.Object{
		"sub": "project_path:" + project + ":ref_type:branch:ref:main", "project_path": project, "ref": "main",
		"ref_protected": protected,
	}
}

func bitbucketJob(repository, branch string) e2e.Object {
	return e2e.Object{"sub": repository + ":{STEP}", "repositoryUuid": repository, "branchName": branch}
}

// providerProxy is an HTTPS proxy that serves all mockProviders itself.
type providerProxy struct {
	t      *testing.T
	env    []string // makes a daemon use the proxy and trust its certificates
	key    *mockoidc.Keypair
	grants sync.Map // the mockGrant of each code, which is also its access token
}

type mockGrant struct {
	idToken  string
	userInfo e2e.Object
}

func startProviderProxy(t *testing.T) *providerProxy {
	key, err := mockoidc.DefaultKeypair()
	e2e.NoError(t, err)
	key.Kid = "key"
	p, mux, hosts := &providerProxy{t: t, key: key}, http.NewServeMux(), map[string]bool{}
	for _, provider := range mockProviders {
		for address, respond := range p.endpoints(provider) {
			pattern := strings.TrimPrefix(address, "https://")
			host, _, _ := strings.Cut(pattern, "/")
			hosts[host] = true
			mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				if err := json.NewEncoder(w).Encode(respond(r)); err != nil {
					t.Error(err)
				}
			})
		}
	}
	server, dir := httptest.NewUnstartedServer(mux), t.TempDir()
	server.TLS = &tls.Config{}
	var roots []byte
	for host := range hosts {
		base := filepath.Join(dir, host)
		roots = append(roots, e2e.WriteSelfSigned(t, base, host)...)
		certificate, err := tls.LoadX509KeyPair(base+".crt", base+".key")
		e2e.NoError(t, err)
		server.TLS.Certificates = append(server.TLS.Certificates, certificate)
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	proxy := httptest.NewServer(tunnelTo(t, server.Listener.Addr().String()))
	t.Cleanup(proxy.Close)
	e2e.NoError(t, os.WriteFile(dir+"/roots.pem", roots, 0o600))
	p.env = []string{
		"HTTPS_PROXY=" + proxy.URL, "NO_PROXY=localhost", "SSL_CERT_FILE=" + dir + "/roots.pem", "SSL_CERT_DIR=" + dir,
	}
	return p
}

// tunnelTo connects every CONNECT request to one address.
func tunnelTo(t *testing.T, address string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		server, err := net.Dial("tcp", address)
		if err != nil {
			t.Error(err)
			return
		}
		defer server.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer client.Close()
		fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(server, client) }() // the login reports a broken connection
		_, _ = io.Copy(client, server)
	}
}

// endpoints returns the function that makes the response for each of a provider's URLs.
func (p *providerProxy) endpoints(m mockProvider) map[string]func(*http.Request) any {
	keys, err := p.key.JWKS()
	e2e.NoError(p.t, err)
	grant := func(code string) mockGrant {
		stored, _ := p.grants.Load(code)
		g, _ := stored.(mockGrant)
		return g
	}
	discovery := e2e.Object{"issuer": m.issuer, "jwks_uri": m.issuer + "/keys"}
	all := map[string]func(*http.Request) any{
		m.issuer + "/.well-known/openid-configuration": func(*http.Request) any { return discovery },
		m.issuer + "/keys": func(*http.Request) any { return json.RawMessage(keys) },
	}
	if m.userInfoURL == "" {
		return all
	}
	discovery["authorization_endpoint"], discovery["token_endpoint"] = m.issuer+"/authorize", m.issuer+"/token"
	discovery["userinfo_endpoint"] = m.userInfoURL
	all[m.issuer+"/token"] = func(r *http.Request) any {
		if _, secret, _ := r.BasicAuth(); secret != "secret" {
			return e2e.Object{"error": "invalid_client"}
		}
		code := r.FormValue("code")
		return e2e.Object{"token_type": "Bearer", "access_token": code, "id_token": grant(code).idToken}
	}
	all[m.userInfoURL] = func(r *http.Request) any {
		return grant(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")).userInfo
	}
	return all
}

// sign returns an ID token.
func (p *providerProxy) sign(m mockProvider, audience any, claims ...e2e.Object) (string, error) {
	now := time.Now().Unix()
	all := jwt.MapClaims{"iss": m.issuer, "sub": "1", "aud": audience, "iat": now, "exp": now + 3600}
	for _, c := range claims {
		maps.Copy(all, c)
	}
	return p.key.SignJWT(all)
}

// authorize stands for the login page at an address. It returns the address to which that redirects the browser.
func (p *providerProxy) authorize(t *testing.T, m mockProvider, a mockAccount, address string) string {
	page, err := url.Parse(address)
	e2e.NoError(t, err)
	q := page.Query()
	response, info := url.Values{"state": {q.Get("state")}, "code": {q.Get("nonce")}}, maps.Clone(a.userInfo)
	switch wantsGroups := slices.Contains(strings.Fields(q.Get("scope")), "groups"); {
	case m.localhostOnly && !strings.HasPrefix(q.Get("redirect_uri"), "http://localhost:"):
		response.Set("error", "invalid_request")
	case wantsGroups && !m.groupsScope:
		response.Set("error", "invalid_scope")
	case !wantsGroups && m.groupsScope:
		delete(info, "groups")
	}
	token, err := p.sign(m, q.Get("client_id"), a.idToken, e2e.Object{"nonce": q.Get("nonce")})
	e2e.NoError(t, err)
	info["sub"] = "1"
	p.grants.Store(response.Get("code"), mockGrant{token, info})
	return q.Get("redirect_uri") + "?" + response.Encode()
}
