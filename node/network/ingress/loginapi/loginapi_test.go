package loginapi

import (
	"cmp"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/frameworks/services"
	"muster/node/network/ingress/login"
	"muster/node/users"
	"muster/offers/acl"
	"muster/offers/registry"
)

const routes = `{"host":"shop.test","login":"/shop"}, {"host":"shop.test","path":"/ops","login":"/shop/ops"},
	{"host":"shop.test","path":"/bank","login":"/bank"}, {"host":"open.test"},
	{"host":"*.preview.test","login":"/shop"}, {"host":"open.preview.test"}`

// newServer returns a server for which the header Authorization is a user's name. Its token expires as given.
func newServer(t *testing.T, caKey string, expires time.Time) server {
	log := featuretest.NewLog()
	definition := `{"app":{"id":"/shop/web","portDefinitions":[{"port":0,"protocol":"tcp"}],"expose":[` + routes + `]}}`
	for _, op := range []*registry.Op{
		{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{ClusterId: new("id"), CaKey: []byte(caKey)}}},
		registry.UpdateEntriesOp(&registry.Entry{
			Store: new(services.Store), Key: new(services.DefinitionKeyPrefix + "shop/web"), Value: []byte(definition),
		}),
	} {
		if err := log.State.Apply(op); err != nil {
			t.Fatal(err)
		}
	}

	tokens := []users.Token{{ID: "other"}, {ID: "used", Expires: expires}}
	return server{Config{
		Terms: featuretest.Leading(t, log),
		Caller: func(r *http.Request) (users.Caller, error) {
			name := r.Header.Get("Authorization")
			if name, isPassword := strings.CutSuffix(name, "'s password"); isPassword {
				return users.Caller{Name: name}, nil
			}
			return users.Caller{Name: name, TokenID: "used"}, nil
		},
		Users: func() ([]users.User, error) {
			return []users.User{
				{Name: "ann", Grant: acl.Grant{Role: acl.Viewer, Group: "/shop"}, Tokens: tokens},
				{Name: "bob", Grant: acl.Grant{Role: acl.Deployer, Group: "/bank"}, Tokens: tokens},
			}, nil
		},
	}}
}

// send fills in the fields of the request that are empty.
func (s server) send(user string, request login.Request) (string, error) {
	request.Host = cmp.Or(request.Host, "shop.test")
	request.Port = cmp.Or(request.Port, "443")
	request.Group = cmp.Or(request.Group, "/shop")
	request.Challenge = cmp.Or(request.Challenge, login.ChallengeOf("secret"))
	r := httptest.NewRequest(http.MethodPost, ticketPath, nil)
	r.Header.Set("Authorization", user)
	response, err := s.issueTicket(r, request)
	if err != nil {
		return "", err
	}
	return response.(login.Response).URL, nil
}

func TestTicketIsIssuedOnlyForRouteThatAdmitsTheUser(t *testing.T) {
	s := newServer(t, "key", time.Time{})
	for _, c := range []struct {
		user    string
		request login.Request
		want    string
	}{
		{"ann", login.Request{}, "https://shop.test/.muster/login#path=%2F&ticket="},
		{"ann", login.Request{Port: "8443", Path: "/a?b"}, "https://shop.test:8443/.muster/login#path=%2Fa%3Fb&"},
		{"ann", login.Request{Host: "a.preview.test"}, "https://a.preview.test/"},
		{"bob", login.Request{}, "403 shop.test admits only users of the group /shop"},
		{"bob", login.Request{Host: "missing.test"}, "403 "},
		{"bob", login.Request{Host: "a.preview.test", Group: "/bank"}, "404 host:"},
		{"ann's password", login.Request{}, "400 this site admits only the cluster's users"},
		{users.Anonymous, login.Request{}, "400 this site admits only the cluster's users"},
		{"ann", login.Request{Host: "evil.test"}, "404 host:"},
		{"ann", login.Request{Host: "open.test"}, "404 host:"},
		{"ann", login.Request{Host: "open.preview.test"}, "404 host:"},
		{"ann", login.Request{Host: "a.b.preview.test"}, "404 host:"},
		{"ann", login.Request{Host: "*.preview.test"}, "400 host:"},
		{"ann", login.Request{Host: "evil/.preview.test"}, "400 host:"},
		{"ann", login.Request{Port: "443@evil.test"}, "400 port:"},
		{"ann", login.Request{Challenge: "short"}, "400 challenge:"},
	} {
		got, err := s.send(c.user, c.request)
		if err != nil {
			got = fmt.Sprint(feature.Status(err), " ", err)
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s, %+v: got %q, want %q", c.user, c.request, got, c.want)
		}
	}
}

func servedKey(t *testing.T, s server) (key ed25519.PublicKey) {
	w := httptest.NewRecorder()
	featuretest.Handler(New(s.Config).Routes()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, keyPath, nil))
	if err := json.Unmarshal(w.Body.Bytes(), &key); err != nil || len(key) != ed25519.PublicKeySize {
		t.Fatalf("got the key %q, %v", w.Body, err)
	}
	return key
}

func TestSessionNamesItsTokenAndEndsNoLater(t *testing.T) {
	soon := time.Now().Add(time.Hour)
	for _, tokenExpires := range []time.Time{soon, {}, soon.AddDate(1, 0, 0)} {
		s := newServer(t, "key", tokenExpires)
		address, err := s.send("ann", login.Request{})
		if err != nil {
			t.Fatal(err)
		}
		_, fragment, _ := strings.Cut(address, "#")
		values, _ := url.ParseQuery(fragment) // without a ticket, Verify fails
		state := login.State{Key: servedKey(t, s)}
		session, err := state.Verify(values.Get("ticket"), "secret", "shop.test", time.Now())
		if err != nil {
			t.Fatal(err)
		}

		latest := time.Now().Add(login.SessionLifetime)
		if tokenExpires.Equal(soon) {
			latest = soon
		}
		if session.ExpiresAt.After(latest) || session.RedeemBy.After(time.Now().Add(login.TicketLifetime)) {
			t.Errorf("with a token that expires at %v, got %+v", tokenExpires, session)
		}
		wantGroups := []string{"/shop", "/shop/ops"}
		if session.Subject != "ann" || session.TokenID != "used" || !slices.Equal(session.Groups, wantGroups) {
			t.Errorf("got %+v", session)
		}
	}
}

func TestKeyChangesOnlyWithTheCA(t *testing.T) {
	keyOf := func(caKey string) ed25519.PublicKey { return servedKey(t, newServer(t, caKey, time.Time{})) }
	if first := keyOf("a"); !first.Equal(keyOf("a")) || first.Equal(keyOf("b")) {
		t.Error("the key is not a function of the CA's key")
	}
	if _, err := newServer(t, "", time.Time{}).signingKey(); err == nil {
		t.Error("derived a key without the CA's key")
	}
}
