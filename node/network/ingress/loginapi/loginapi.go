package loginapi

import (
	"context"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"muster/node/feature"
	"muster/node/network/ingress/login"
	"muster/node/users"
	"muster/offers/acl"
	"muster/offers/registry"
)

const (
	ticketPath = users.LoginPath + "/ingress"
	keyPath    = "/muster/v1/ingress-login-key"

	// maxGroups keeps a session within the size limit of a cookie. Another group's route starts a new sign-in.
	maxGroups = 8
)

var errNeedsToken = feature.Errorf(http.StatusBadRequest,
	"this site admits only the cluster's users: sign in with an API token or with single sign-on")

// Config holds the dependencies of the feature. All fields are required.
type Config struct {
	Terms  *feature.Terms
	Caller func(*http.Request) (users.Caller, error) // verifies the request's token against the replicated state
	Users  func() ([]users.User, error)
}

type server struct{ Config }

// New returns the feature that issues tickets.
func New(cfg Config) feature.Feature {
	s := server{cfg}
	return feature.Routes(func() []feature.Route {
		return []feature.Route{
			{ // the leader verifies the token itself, so any member may forward the request
				Pattern: "POST " + ticketPath, Handle: feature.JSONBody(s.issueTicket),
				Audience: feature.Everyone, Forwarders: feature.AnyMember,
			},
			{
				Pattern: "GET " + keyPath, Handle: feature.JSON(s.publicKey),
				Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
			},
		}
	})
}

// FetchKey returns the login.Config.FetchKey of an ingress node.
func FetchKey(client feature.Client) func(context.Context) (ed25519.PublicKey, error) {
	return func(ctx context.Context) (ed25519.PublicKey, error) {
		return feature.Call[ed25519.PublicKey](ctx, client, feature.Request{Method: http.MethodGet, Path: keyPath}, nil)
	}
}

func (s server) publicKey(*http.Request) (any, error) {
	key, err := s.signingKey()
	if err != nil {
		return nil, err
	}
	return key.Public(), nil
}

// signingKey derives the key from that of the cluster's CA. It is therefore known to the same nodes, and is replaced by
// the same rotation.
func (s server) signingKey() (ed25519.PrivateKey, error) {
	var caKey []byte
	s.Terms.Read(func(state *registry.State) { _, caKey = state.IssuingCA() })
	if len(caKey) == 0 {
		return nil, errors.New("the cluster has no CA key")
	}

	seed, err := hkdf.Key(sha256.New, caKey, nil, "muster ingress login", ed25519.SeedSize)
	if err != nil {
		return nil, err
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

func (s server) issueTicket(r *http.Request, request login.Request) (any, error) {
	if err := checkRequest(request); err != nil {
		return nil, err
	}
	feature.ReportChanged(r.Context(), request.Host)
	user, token, err := s.identify(r)
	if err != nil {
		return nil, err
	}
	groups, err := s.admittingGroups(request, user)
	if err != nil {
		return nil, err
	}
	key, err := s.signingKey()
	if err != nil {
		return nil, err
	}

	now := time.Now()
	expires := now.Add(login.SessionLifetime)
	if token.Expired(expires) {
		expires = token.Expires
	}
	claims := jwt.RegisteredClaims{
		Subject: user.Name, Audience: []string{request.Host}, ExpiresAt: jwt.NewNumericDate(expires),
	}
	ticket, err := login.Session{
		RegisteredClaims: claims, TokenID: token.ID, Groups: groups, Challenge: request.Challenge,
		RedeemBy: now.Add(login.TicketLifetime),
	}.Sign(key)
	if err != nil {
		return nil, err
	}
	return login.Response{URL: request.CallbackURL(ticket)}, nil
}

// identify returns the caller and its API token. Other principals cannot sign in, because ingress nodes would not learn
// that their credentials have been revoked.
func (s server) identify(r *http.Request) (users.User, users.Token, error) {
	caller, err := s.Caller(r)
	if err != nil {
		return users.User{}, users.Token{}, err
	}
	all, err := s.Users()
	if err != nil {
		return users.User{}, users.Token{}, err
	}

	for _, user := range all {
		for _, token := range user.Tokens {
			if user.Name == caller.Name && token.ID == caller.TokenID {
				return user, token, nil
			}
		}
	}
	return users.User{}, users.Token{}, errNeedsToken
}

// admittingGroups returns the requested group, followed by the other groups of the host's routes that admit the user.
// It checks the user before the routes, so that the error reveals nothing about other groups' hosts.
func (s server) admittingGroups(request login.Request, user users.User) ([]string, error) {
	if !login.Admits(user.Grant, request.Group) {
		return nil, notAdmitted(request, user.Name, user.Grant)
	}
	onHost := s.loginGroups(request.Host)
	if !slices.Contains(onHost, request.Group) {
		return nil, feature.Errorf(http.StatusNotFound, "host: %q has no route with the login %.200q",
			request.Host, request.Group)
	}

	groups := []string{request.Group}
	for _, group := range onHost {
		if login.Admits(user.Grant, group) && !slices.Contains(groups, group) && len(groups) < maxGroups {
			groups = append(groups, group)
		}
	}
	return groups, nil
}

func notAdmitted(request login.Request, user string, g acl.Grant) error {
	return feature.Errorf(http.StatusForbidden, "%s admits only users of the group %.200s, but %s is a %s",
		request.Host, request.Group, user, g)
}
