package sso

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"

	"muster/node/feature"
)

// maxIDTokenAge limits how long a CI job's ID token can be exchanged, because a job may choose when its token expires.
const maxIDTokenAge = 24 * time.Hour

// relyingParty is the cluster as the client of one provider. It serves one request.
type relyingParty struct {
	Provider
	transport  *transport
	discovered *oidc.Provider
}

func discover(ctx context.Context, p Provider, t *transport) (rp relyingParty, err error) {
	rp = relyingParty{Provider: p, transport: t}
	if rp.discovered, err = oidc.NewProvider(rp.withClient(ctx), p.Issuer); err == nil && !p.CI {
		err = t.checkEndpoint(rp.discovered.Endpoint().AuthURL)
	}
	if err != nil {
		return rp, rp.unavailable(err)
	}
	return rp, nil
}

func (rp relyingParty) withClient(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Transport: rp.transport})
}

func (rp relyingParty) unavailable(err error) error {
	return feature.Errorf(http.StatusFailedDependency, "the leader cannot use provider %s: %.400s", rp.Name, err.Error())
}

func (rp relyingParty) oauthConfig(redirectURI string) *oauth2.Config {
	scopes := append([]string{oidc.ScopeOpenID, "email", "profile"}, rp.Scopes...)
	c := &oauth2.Config{
		ClientID: rp.ClientID, ClientSecret: rp.ClientSecret, Endpoint: rp.discovered.Endpoint(),
		RedirectURL: redirectURI, Scopes: slices.Compact(slices.Sorted(slices.Values(scopes))),
	}
	if rp.ClientSecret == "" {
		c.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return c
}

// redeem exchanges an authorization code for an ID token and an access token.
func (rp relyingParty) redeem(ctx context.Context, a Attempt, code string) (string, *oauth2.Token, error) {
	access, err := rp.oauthConfig(a.RedirectURI).Exchange(rp.withClient(ctx), code, oauth2.VerifierOption(a.Verifier))
	if rejection, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text may repeat the client secret
		return "", nil, denied("the provider rejected the authorization code with the error %.40q", rejection.ErrorCode)
	} else if err != nil {
		return "", nil, rp.unavailable(err)
	}
	idToken, ok := access.Extra("id_token").(string)
	if !ok {
		return "", nil, denied("the provider returned no ID token")
	}
	return idToken, access, nil
}

// addUserInfo completes an ID token that lacks the user name or a claim that the rules test. If it fails, it returns the
// ID token's claims with the error.
func (rp relyingParty) addUserInfo(ctx context.Context, c claims, access *oauth2.Token) (claims, error) {
	c = c.withoutEmpty()
	if rp.discovered.UserInfoEndpoint() == "" || !c.lacksAny(append(rp.testedClaims(), rp.nameClaim())) {
		return c, nil
	}
	info, err := rp.fetchUserInfo(ctx, access)
	if err == nil && info.value("sub") != c.value("sub") { // OpenID Connect Core, section 5.3.2
		err = fmt.Errorf("its subject %.80q is not the ID token's, %.80q", info.value("sub"), c.value("sub"))
	}
	if err != nil {
		return c, rp.unavailable(fmt.Errorf("read UserInfo: %w", err))
	}
	return c.withUserInfo(info.withoutEmpty()), nil
}

// fetchUserInfo replaces oidc.Provider.UserInfo, which rejects a whole response in which email_verified is null.
func (rp relyingParty) fetchUserInfo(ctx context.Context, access *oauth2.Token) (info claims, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, rp.discovered.UserInfoEndpoint(), nil)
	if err != nil {
		return nil, err
	}
	access.SetAuthHeader(request)
	response, err := rp.transport.fetchLimited(request)
	if err != nil {
		return nil, err
	}
	payload := response.body
	if strings.HasPrefix(strings.ToLower(response.head.Header.Get("Content-Type")), "application/jwt") {
		var discovery oidc.ProviderConfig
		if err := rp.discovered.Claims(&discovery); err != nil {
			return nil, err
		}
		keys := oidc.NewRemoteKeySet(rp.withClient(ctx), discovery.JWKSURL)
		if payload, err = keys.VerifySignature(ctx, string(payload)); err != nil {
			return nil, err
		}
	}
	err = json.Unmarshal(payload, &info)
	return info, err
}

// verify checks the signature, issuer, audience and expiry of an ID token.
func (rp relyingParty) verify(ctx context.Context, text string) (c claims, err error) {
	token, err := rp.discovered.Verifier(&oidc.Config{ClientID: rp.ClientID, Now: rp.transport.now}).Verify(ctx, text)
	if err == nil {
		err = token.Claims(&c)
	}
	if err != nil {
		if issuer := claimedIssuer(text); issuer != "" && issuer != rp.Issuer { // Verify checks the signature first
			return nil, denied("the ID token's issuer (iss) is %.200q, not %q: %.400s", issuer, rp.Issuer, err.Error())
		}
		return nil, denied("%.400s", err.Error())
	}
	if rp.CI && rp.transport.now().Sub(token.IssuedAt) > maxIDTokenAge {
		return nil, denied("the ID token is more than %v hours old, or lacks the claim iat", maxIDTokenAge.Hours())
	}
	if party := c.value("azp"); !rp.CI && party != "" && party != rp.ClientID {
		return nil, denied("the ID token was issued to another client, %.80q", party)
	}
	return c, nil
}

// claimedIssuer returns the unverified issuer of an ID token, or "" if the token is malformed.
func claimedIssuer(token string) string {
	var c jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(token, &c); err != nil {
		return ""
	}
	return c.Issuer
}
