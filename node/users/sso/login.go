package sso

import (
	"fmt"
	"hash/maphash"
	"net/http"
	"net/url"
	"strconv"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"muster/node/feature"
	"muster/node/users"
	"muster/node/users/auth"
)

// Choice is an element of the response of users.LoginPath.
type Choice struct {
	Name     string `json:"name"`
	Audience string `json:"audience,omitempty"` // set only for CI

	AcceptsGroup bool `json:"acceptsGroup"` // always true; the CLI of 0.7.0 offers no groups without it
}

// BeginRequest is the body of users.LoginBeginPath.
type BeginRequest struct {
	Provider    string `json:"provider"`
	RedirectURI string `json:"redirectUri"` // must be registered with the provider
}

// Attempt is a pending login. Only the client stores it.
type Attempt struct {
	BeginRequest
	Verifier string `json:"verifier"` // the secret of PKCE
}

// State returns the parameter "state" that the provider's response must have.
func (a Attempt) State() string { return a.derive("state") }

func (a Attempt) derive(purpose string) string {
	return oauth2.S256ChallengeFromVerifier(fmt.Sprintf("%s %q %q %q", purpose, a.Provider, a.RedirectURI, a.Verifier))
}

// BeginResponse is the response of users.LoginBeginPath.
type BeginResponse struct {
	URL     string  `json:"url"` // the provider's login page
	Attempt Attempt `json:"attempt"`
}

// FinishRequest is the body of users.LoginFinishPath.
type FinishRequest struct {
	Attempt Attempt `json:"attempt"`
	Query   string  `json:"query"`           // of the URL to which the provider redirected the browser
	Group   string  `json:"group,omitempty"` // selects among the matching rules [the first]
	// OfferGroups requests a Result without a token if the person has to choose among several groups.
	OfferGroups bool `json:"offerGroups,omitempty"`
}

// ExchangeRequest is the body of users.LoginExchangePath.
type ExchangeRequest struct {
	Provider string `json:"provider"`
	IDToken  string `json:"idToken"`
	Group    string `json:"group,omitempty"` // selects among the matching rules [the first]
}

// Result is the response of users.LoginFinishPath and users.LoginExchangePath.
type Result struct {
	users.IssuedToken
	Groups []string `json:"groups,omitempty"` // set if the login has named no group, and its role is in one of several
}

// sourceBuckets limits the memory for rate limits. Addresses with the same hash share one.
const sourceBuckets = 4096

// receiveAnonymous limits the rate of each address and route, and passes the address on to the leader.
func (f *Feature) receiveAnonymous(next feature.Handler) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		source := auth.SourceOf(r)
		if f.bySource.Allow(r.URL.Path+strconv.FormatUint(maphash.String(f.seed, source)%sourceBuckets, 10)) != nil {
			return feature.Errorf(http.StatusTooManyRequests, "too many login requests from %s: try again later", source)
		}
		w.Header().Set("Cache-Control", "no-store")
		r = r.Clone(r.Context())
		r.Header.Del("Authorization") // the client may still send its expired token
		r.URL.RawQuery = url.Values{"from": {source}}.Encode()
		return next(w, r)
	}
}

func (f *Feature) listChoices(*http.Request) (any, error) {
	providers, err := f.list()
	choices := make([]Choice, len(providers))
	for i, p := range providers {
		if choices[i] = (Choice{Name: p.Name, AcceptsGroup: true}); p.CI {
			choices[i].Audience = p.ClientID
		}
	}
	return choices, err
}

// connect returns the client of a provider that serves the given kind of login.
func (f *Feature) connect(r *http.Request, name string, ci bool) (relyingParty, error) {
	p, err := f.find(name)
	switch {
	case err != nil:
		return relyingParty{}, err
	case p.ClientSecret == redactedSecret:
		return relyingParty{}, feature.Errorf(http.StatusFailedDependency, "the leader cannot decrypt the client secret of "+
			"provider %s: an admin must import the key for secrets, or rotate it and set the client secret again", name)
	case p.CI && !ci:
		return relyingParty{}, invalid("provider %s accepts only the ID tokens of CI jobs", name)
	case !p.CI && ci:
		return relyingParty{}, invalid("provider %s accepts only logins with a browser", name)
	}
	return discover(r.Context(), p, f.transportOf(p))
}

func (f *Feature) begin(r *http.Request, body BeginRequest) (any, error) {
	if !isProtectedURL(body.RedirectURI) {
		return nil, invalid("redirectUri: %.200q must be an https:// URL", body.RedirectURI)
	}
	rp, err := f.connect(r, body.Provider, false)
	if err != nil {
		return nil, err
	}
	a := Attempt{body, oauth2.GenerateVerifier()}
	challenge, nonce := oauth2.S256ChallengeOption(a.Verifier), oidc.Nonce(a.derive("nonce"))
	return BeginResponse{rp.oauthConfig(a.RedirectURI).AuthCodeURL(a.State(), challenge, nonce), a}, nil
}

func (f *Feature) finish(r *http.Request, body FinishRequest) (any, error) {
	rp, err := f.connect(r, body.Attempt.Provider, false)
	if err != nil {
		return nil, err
	}
	q, err := url.ParseQuery(body.Query)
	switch {
	case err != nil:
		return nil, invalid("query: %v", err)
	case q.Get("state") != body.Attempt.State():
		return nil, denied("the state does not match, so the response belongs to another login: start again")
	case q.Has("iss") && q.Get("iss") != rp.Issuer: // RFC 9207
		return nil, denied("the response comes from another issuer, %.200q", q.Get("iss"))
	case q.Has("error"):
		return nil, denied("the provider returned the error %.40q: %.300q", q.Get("error"), q.Get("error_description"))
	}
	token, access, err := rp.redeem(r.Context(), body.Attempt, q.Get("code"))
	if err != nil {
		return nil, err
	}
	c, err := rp.verify(r.Context(), token)
	if err != nil {
		return nil, err
	}
	if c.value("nonce") != body.Attempt.derive("nonce") {
		return nil, denied("the nonce does not match, so the ID token belongs to another login: start again")
	}
	l := verifiedLogin{group: body.Group, offerGroups: body.OfferGroups}
	l.claims, l.userInfoErr = rp.addUserInfo(r.Context(), c, access)
	return f.signIn(r, rp.Provider, l)
}

func (f *Feature) exchange(r *http.Request, body ExchangeRequest) (any, error) {
	rp, err := f.connect(r, body.Provider, true)
	if err != nil {
		return nil, err
	}
	c, err := rp.verify(r.Context(), body.IDToken)
	if err != nil {
		return nil, err
	}
	return f.signIn(r, rp.Provider, verifiedLogin{claims: c, group: body.Group})
}
