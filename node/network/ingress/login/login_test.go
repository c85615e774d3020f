package login

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"muster/isolate/lib/durable"
	"muster/node/netmap"
	"muster/node/users"
	"muster/offers/acl"
)

func testKey(seed string) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed([]byte(strings.Repeat(seed, ed25519.SeedSize)))
}

func publicKey(seed string) ed25519.PublicKey { return testKey(seed).Public().(ed25519.PublicKey) }

func TestAdmitsUsersWhoseRoleCoversTheGroup(t *testing.T) {
	for grant, want := range map[acl.Grant]bool{
		{Role: acl.Admin}:                             true,
		{Role: acl.Viewer}:                            true,
		{Role: acl.Viewer, Group: "/shop/prod"}:       true,
		{Role: acl.Deployer, Group: "/shop"}:          true,
		{Role: acl.Deployer, Group: "/shop/prod/ops"}: false,
		{Role: acl.Deployer, Group: "/shop/pro"}:      false,
		{Role: acl.Deployer, Group: "/bank"}:          false,
		{Group: "/shop/prod"}:                         false,
		{}:                                            false,
	} {
		if got := Admits(grant, "/shop/prod"); got != want {
			t.Errorf("%+v: got %t, want %t", grant, got, want)
		}
	}
}

func TestVerifyRejectsForgedTickets(t *testing.T) {
	now := time.Now()
	session := Session{Challenge: ChallengeOf("secret")}
	session.Audience = []string{"shop.test"}
	endless, _ := session.Sign(testKey("a")) // an empty result fails the test's first case
	session.ExpiresAt = jwt.NewNumericDate(now.Add(time.Hour))
	valid, _ := session.Sign(testKey("a"))
	foreign, _ := session.Sign(testKey("b"))
	unsigned, _ := jwt.NewWithClaims(jwt.SigningMethodNone, session).SignedString(jwt.UnsafeAllowNoneSignatureType)
	symmetric, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, session).SignedString([]byte(publicKey("a")))

	state := State{Key: publicKey("a")}
	for _, ticket := range []string{valid, endless, foreign, unsigned, symmetric} {
		if _, err := state.Verify(ticket, "secret", "shop.test", now); (err == nil) != (ticket == valid) {
			t.Errorf("%s: got %v", ticket, err)
		}
	}
	if _, err := new(State).Verify(valid, "secret", "shop.test", now); err == nil {
		t.Error("a state without a key has accepted a ticket")
	}
}

func FuzzVerify(f *testing.F) {
	f.Add("e30.e30.", "secret")
	f.Add("eyJhbGciOiJFZERTQSJ9.eyJhdWQiOiJzaG9wLnRlc3QifQ.AAAA", "")
	state := State{Key: publicKey("a")}
	f.Fuzz(func(t *testing.T, ticket, secret string) {
		if _, err := state.Verify(ticket, secret, "shop.test", time.Now()); err == nil {
			t.Error("accepted a ticket that the leader has not signed")
		}
	})
}

func FuzzLocalPathKeepsTheOrigin(f *testing.F) {
	for _, path := range []string{"/a?b", "//evil.test", "@evil.test", ".evil.test/", ":1@evil.test", "/\r\nX: y", ""} {
		f.Add(path)
	}
	f.Fuzz(func(t *testing.T, path string) {
		address := Origin("shop.test", "443") + LocalPath(path)
		u, err := url.Parse(address)
		if (err == nil && u.Host != "shop.test") || strings.ContainsAny(address, "\r\n") {
			t.Errorf("%q leads to %q", path, address)
		}
	})
}

// syncerRig runs a Syncer in a synctest bubble.
type syncerRig struct {
	t       *testing.T
	dir     string
	replica *users.Replica

	mu         sync.Mutex
	netmap     *netmap.Map
	mapChanged chan struct{}
	key        ed25519.PublicKey // nil if there is no leader
	fetches    int
}

func newSyncerRig(t *testing.T) *syncerRig {
	r := &syncerRig{t: t, dir: t.TempDir(), mapChanged: make(chan struct{}), key: publicKey("a")}
	r.replica = users.Open(filepath.Join(t.TempDir(), "users.json"), slog.New(slog.DiscardHandler))
	r.setLogin("/shop")
	r.setToken("first")
	return r
}

func (r *syncerRig) start(configuredURL string) (s *Syncer, stop func()) {
	s = NewSyncer(Config{
		Dir: r.dir, URL: configuredURL, Users: r.replica.Table, Map: r.currentMap, FetchKey: r.fetchKey,
		APIAddresses: func() []string { return []string{"muster.test:5050", "192.0.2.1:5050"} },
	}, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(r.t.Context())
	go s.Run(ctx)
	synctest.Wait()
	return s, func() {
		cancel()
		synctest.Wait()
	}
}

func (r *syncerRig) currentMap() (*netmap.Map, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.netmap, r.mapChanged
}

func (r *syncerRig) fetchKey(context.Context) (ed25519.PublicKey, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fetches++
	if r.key == nil {
		return nil, errors.New("no leader")
	}
	return r.key, nil
}

func (r *syncerRig) setKey(key ed25519.PublicKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.key = key
	r.fetches = 0
}

func (r *syncerRig) setLogin(group string) {
	r.mu.Lock()
	r.netmap = &netmap.Map{Services: map[string]*netmap.Service{"web": {Routes: []netmap.Route{{Login: group}}}}}
	close(r.mapChanged)
	r.mapChanged = make(chan struct{})
	r.mu.Unlock()
	synctest.Wait()
}

func (r *syncerRig) setToken(id string) {
	tokens := []users.Token{{ID: id, Hash: make([]byte, 32)}}
	err := r.replica.Sync(r.t.Context(), func(context.Context) ([]byte, error) {
		return json.Marshal([]users.User{{Name: "ann", Grant: acl.Grant{Role: acl.Viewer}, Tokens: tokens}})
	})
	if err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
}

func (r *syncerRig) expect(key ed25519.PublicKey, signInURL, token string) {
	r.t.Helper()
	synctest.Wait()
	s, err := Load(r.dir)
	_, found := s.Users["ann"].Tokens[token]
	if err != nil || !key.Equal(s.Key) || s.URL != signInURL || !found || len(s.Users["ann"].Tokens) != 1 {
		r.t.Fatalf("got %+v, %v; want the URL %s and the token %s", s, err, signInURL, token)
	}
}

func (r *syncerRig) expectNoFile() {
	r.t.Helper()
	if _, err := os.Stat(filepath.Join(r.dir, File)); !errors.Is(err, fs.ErrNotExist) {
		r.t.Fatalf("the file exists: %v", err)
	}
}

func TestSyncerFollowsUsersAndKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSyncerRig(t)
		r.start("")
		r.expect(publicKey("a"), "https://muster.test:5050", "first")
		r.setToken("second")
		r.expect(publicKey("a"), "https://muster.test:5050", "second")
		r.setKey(publicKey("b"))
		time.Sleep(refreshInterval)
		r.expect(publicKey("b"), "https://muster.test:5050", "second")
	})
}

func TestSyncerKeepsKeyAcrossRestartWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSyncerRig(t)
		_, stop := r.start("")
		stop()
		r.expect(publicKey("a"), "https://muster.test:5050", "first")
		r.setKey(nil)
		s, _ := r.start("https://public.test/")
		r.expect(publicKey("a"), "https://public.test", "first")
		if problems := s.Problems(); problems != nil {
			t.Errorf("got the problems %q", problems)
		}
	})
}

func TestSyncerIsIdleWithoutLoginRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSyncerRig(t)
		r.start("")
		r.setLogin("")
		r.setKey(publicKey("a"))
		r.setToken("second")
		time.Sleep(time.Hour)
		r.expectNoFile()
		r.mu.Lock()
		if r.fetches > 0 {
			t.Errorf("fetched the key %d times", r.fetches)
		}
		r.mu.Unlock()
		r.setLogin("/shop")
		r.expect(publicKey("a"), "https://muster.test:5050", "second")
	})
}

func TestSyncerDeletesFileThatItCannotUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		diskFull := make(chan struct{}, 1)
		writeFile = func(path string, data []byte, mode fs.FileMode) error {
			if len(diskFull) > 0 {
				return syscall.ENOSPC
			}
			return durable.WriteFile(path, data, mode)
		}
		r := newSyncerRig(t)
		s, stop := r.start("")
		defer func() { writeFile = durable.WriteFile }()
		defer stop()

		diskFull <- struct{}{}
		r.setToken("second")
		r.expectNoFile()
		if problems := s.Problems(); len(problems) != 1 || !strings.Contains(problems[0], "no space") {
			t.Errorf("got the problems %q", problems)
		}
		<-diskFull
		time.Sleep(retryInterval)
		r.expect(publicKey("a"), "https://muster.test:5050", "second")
	})
}
