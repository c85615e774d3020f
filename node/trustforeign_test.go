package node

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"aead.dev/minisign"
	"github.com/golang-jwt/jwt/v5"
	"github.com/oauth2-proxy/mockoidc"

	"muster/node/fleet/release"
	"muster/node/fleet/release/releasetest"
	"muster/node/users"
)

// foreignCredentialCases returns the cases of TestStolenCredentials for the credentials of other systems. They do not
// cover what those systems allow.
func foreignCredentialCases(t *testing.T, c *matrixCluster) map[string]func(*testing.T) {
	idp, err := mockoidc.Run()
	requireNoError(t, err)
	t.Cleanup(func() { requireNoError(t, idp.Shutdown()) })
	c.asAdmin(fmt.Sprintf(`PATCH /muster/v1/sso/ci {"ci":true,"issuer":%q,"clientId":"prod"}`, idp.Issuer()))
	c.asAdmin(fmt.Sprintf(`PATCH /muster/v1/sso/corp {"issuer":%q,"clientId":"prod","clientSecret":%q}`,
		idp.Issuer(), idp.ClientSecret))
	c.asAdmin(`PUT /muster/v1/sso/ci/rules/job {"claims":{"sub":"job"},"role":"viewer"}`)
	c.asAdmin(`PUT /muster/v1/sso/ci/rules/admin {"claims":{"sub":"admin"},"role":"admin"}`)
	api := tcpEndpoint(c.cfg.API)
	claims := func(subject, audience string) jwt.MapClaims {
		now := time.Now().Unix()
		return jwt.MapClaims{"iss": idp.Issuer(), "sub": subject, "aud": audience, "iat": now, "exp": now + 3600}
	}
	sign := func(t *testing.T, subject, audience string) string {
		token, err := idp.Keypair.SignJWT(claims(subject, audience))
		requireNoError(t, err)
		return token
	}
	exchange := func(provider, token string) string {
		return fmt.Sprintf(`POST %s {"provider":%q,"idToken":%q}`, users.LoginExchangePath, provider, token)
	}
	login := func(t *testing.T, token string) (issued users.IssuedToken) {
		requireNoError(t, json.Unmarshal([]byte(api.expect(t, exchange("ci", token), "", http.StatusOK)), &issued))
		return issued
	}
	return map[string]func(*testing.T){
		"a CI job's [ID token](sso.md)": func(t *testing.T) {
			token := sign(t, "job", "prod")
			api.expect(t, "GET /v2/apps", login(t, token).Token, http.StatusOK)
			api.expect(t, "DELETE /v2/apps/bank/db", login(t, token).Token, http.StatusForbidden)
			api.expect(t, exchange("ci", sign(t, "job", "staging")), "", http.StatusForbidden)
		},
		"a provider's signing key": func(t *testing.T) {
			issued := login(t, sign(t, "admin", "prod"))
			if api.expect(t, "GET "+users.Path, issued.Token, http.StatusOK); issued.User != "ci+admin" {
				t.Errorf("logged in as %s", issued.User)
			}
		},
		"a provider's client secret": func(t *testing.T) {
			token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims("admin", "prod")).SignedString([]byte(idp.ClientSecret))
			requireNoError(t, err)
			api.expect(t, exchange("ci", token), "", http.StatusForbidden)
			api.expect(t, exchange("corp", token), "", http.StatusBadRequest)
			api.expect(t, "GET /v2/apps", idp.ClientSecret, http.StatusUnauthorized)
		},
		"a team's Kubernetes token": func(t *testing.T) {
			const account = "system:serviceaccount:shop:ci" // such a token is a JWT of the Kubernetes cluster's own issuer
			own := claims(account, "prod")
			own["iss"] = "https://kubernetes.default.svc"
			token, err := idp.Keypair.SignJWT(own)
			requireNoError(t, err)
			api.expect(t, "GET /v2/apps", token, http.StatusUnauthorized)
		},
		"a kubeconfig":          c.checkAPIIgnoresClientCertificates,
		"a release signing key": c.checkSignatureStartsNoUpgrade,
	}
}

// checkAPIIgnoresClientCertificates covers every kubeconfig, whose only credential is such a certificate.
func (c *matrixCluster) checkAPIIgnoresClientCertificates(t *testing.T) {
	dialer := tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return nil, errors.New("the API has requested a client certificate")
		},
	}}
	api := endpoint{c.cfg.API, &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
	api.expect(t, "GET /v2/apps", "", http.StatusUnauthorized)
}

func (c *matrixCluster) checkSignatureStartsNoUpgrade(t *testing.T) {
	data, err := releasetest.Tarball("99.0.0", []byte("binary"))
	requireNoError(t, err)
	key, signature, err := releasetest.Sign(data)
	requireNoError(t, err)
	manifest, err := release.Inspect(bytes.NewReader(data))
	requireNoError(t, err)
	tarball := release.Tarball{Manifest: manifest, Digest: digestOf(string(data)), Size: int64(len(data)), Signature: signature}
	requireNoError(t, tarball.Verify(bytes.NewReader(data), []minisign.PublicKey{key}))
	body, err := json.Marshal(release.Request{Tarballs: []release.Tarball{tarball}})
	requireNoError(t, err)
	for user, want := range map[string]int{"anonymous": http.StatusUnauthorized, "deployer": http.StatusForbidden} {
		tcpEndpoint(c.cfg.API).expect(t, fmt.Sprintf("PUT %s %s", release.Path, body), c.tokens[user], want)
	}
}

// expect returns the body of a response that must have the given status.
func (e endpoint) expect(t *testing.T, request, token string, want int) string {
	t.Helper()
	status, body := e.send(t, request, tokenHeader(token))
	if status != want {
		t.Fatalf("%.80s: got %d %s, want %d", request, status, strings.TrimSpace(body), want)
	}
	return body
}

func requireNoError(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}
