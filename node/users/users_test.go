package users

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/offers/acl"
	"muster/offers/registry"
)

type fakeCluster struct{ *registry.State }

func (fakeCluster) InFile(name string) bool                { return name == "ops" }
func (fakeCluster) CheckFirst(context.Context, bool) error { return nil }

func (c fakeCluster) fetch(context.Context) ([]byte, error) {
	return Encode(c.Entries(acl.UsersStore)), nil
}

var discard = slog.New(slog.DiscardHandler)

func newStore(t testing.TB) (*Store, fakeCluster) {
	log := featuretest.NewLog()
	c := fakeCluster{log.State}
	return NewStore(featuretest.Leading(t, log), c), c
}

func add(t *testing.T, s *Store, name string, ttl time.Duration) IssuedToken {
	t.Helper()
	issued, err := s.Add(t.Context(), AddRequest{
		Name: name, Role: acl.Deployer, TTLSeconds: ttl.Seconds(),
	})
	must(t, err)
	return issued
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAddRejectsBadInput(t *testing.T) {
	s, _ := newStore(t)
	add(t, s, "taken", 0)
	for body, want := range map[string]string{
		`{"name":"","role":"admin"}`:                          "name:",
		`{"name":"muster:root","role":"admin"}`:               "name:",
		`{"name":"a\n","role":"admin"}`:                       "name:",
		`{"name":"taken","role":"admin"}`:                     "already exists",
		`{"name":"a"}`:                                        "role:",
		`{"name":"a","role":"admin","group":"/shop"}`:         "group:",
		`{"name":"a","role":"viewer","group":"/shop/../x"}`:   "group:",
		`{"name":"a","role":"viewer","group":"/shop_x"}`:      "group:",
		`{"name":"a","role":"viewer","ttlSeconds":-1}`:        "ttlSeconds:",
		`{"name":"a","role":"viewer","ttlSeconds":1e300}`:     "ttlSeconds:",
		`{"name":"a","role":"viewer","description":"\u001b"}`: "description:",
	} {
		var r AddRequest
		must(t, json.Unmarshal([]byte(body), &r))
		if _, err := s.Add(t.Context(), r); feature.Status(err) != http.StatusBadRequest || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
	if list, err := s.List(); err != nil || len(list) != 1 || list[0].Tokens[0].Hash != nil {
		t.Errorf("got %+v, %v, want one user without hashes", list, err)
	}
}

func TestReplicaWorksAfterRestartAndStoresNoToken(t *testing.T) {
	s, c := newStore(t)
	file, ann := filepath.Join(t.TempDir(), "users.json"), add(t, s, "ann", 0)
	must(t, Open(file, discard).Sync(t.Context(), c.fetch))
	stored, err := os.ReadFile(file)
	if err != nil || bytes.Contains(stored, []byte(ann.Token[len(ann.Token)-20:])) || TokenID(ann.Token) != ann.ID {
		t.Fatalf("token %s, file %s, %v", ann.Token, stored, err)
	}
	if user, _, err := Open(file, discard).Table().Verify(ann.Token, time.Now()); user != "ann" {
		t.Errorf("after a restart: got %q, %v", user, err)
	}
	must(t, os.WriteFile(file, stored[:len(stored)/2], 0o600))
	r := Open(file, discard)
	if _, _, err := r.Table().Verify(ann.Token, time.Now()); err == nil || !r.HasUsers() {
		t.Error("with a damaged file, want credentials to be required and rejected")
	}
	if must(t, r.Sync(t.Context(), c.fetch)); r.Stale() {
		t.Error("still stale after Sync")
	}
}

func TestRemovedUserHasNoRights(t *testing.T) {
	s, c := newStore(t)
	for _, name := range []string{"ann", "ops", "last"} {
		add(t, s, name, 0)
	}
	must(t, errors.Join(s.Remove(t.Context(), "ann", false), s.Remove(t.Context(), "ops", false)))
	rules := (*acl.Rules)(nil).WithUsers(acl.Grants{}.With(c.Entries(acl.UsersStore)))
	if rules.Allows("ann", acl.RunTasks, "root") || !rules.Allows("ops", acl.ManageCluster, "") {
		t.Error("want the removed user denied, and the ACLs to apply again to the principal in the credentials file")
	}
	if err := s.Remove(t.Context(), "last", false); err == nil || !strings.Contains(err.Error(), "--force") {
		t.Errorf("removing the last user: got %v", err)
	}
	add(t, s, "ann", 0)
}

func TestRemovedUserStaysLimitedToItsGroup(t *testing.T) {
	s, c := newStore(t)
	add(t, s, "ann", 0)
	add(t, s, "last", 0)
	must(t, s.Set(t.Context(), "ann", acl.Grant{Role: acl.Deployer, Group: "/shop"}))
	for _, name := range []string{"ann", "last"} {
		must(t, s.Remove(t.Context(), name, true))
		rules := (*acl.Rules)(nil).WithUsers(acl.Grants{}.With(c.Entries(acl.UsersStore)))
		if err := rules.AuthorizeGroup("ann", "/blog/db"); (err == nil) != (name == "last") {
			t.Errorf("after removing %s: got %v", name, err)
		}
	}
}

func TestWatchEndsOnlyAffectedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newStore(t)
		r, issued := Open(filepath.Join(t.TempDir(), "users.json"), discard), map[string]IssuedToken{}
		for _, name := range []string{"kept", "revoked", "removed", "demoted"} {
			issued[name] = add(t, s, name, 0)
		}
		issued["expired"] = add(t, s, "expired", time.Minute)
		must(t, r.Sync(t.Context(), c.fetch))
		var ended sync.Map
		for name, i := range issued {
			defer r.Watch(name, i.Token, func() { ended.Store(name, true) })()
		}
		_, err := s.CreateToken(t.Context(), "kept", TokenRequest{})
		must(t, errors.Join(err, s.RevokeToken(t.Context(), "revoked", issued["revoked"].ID),
			s.Remove(t.Context(), "removed", false), s.Set(t.Context(), "demoted", acl.Grant{Role: acl.Viewer}),
			r.Sync(t.Context(), c.fetch)))
		synctest.Sleep(2 * time.Minute)
		for name, i := range issued {
			_, got := ended.Load(name)
			_, _, err := r.Table().Verify(i.Token, time.Now())
			if got != (name != "kept") || (err == nil) != (name == "kept" || name == "demoted") {
				t.Errorf("%s: ended %v, token error %v", name, got, err)
			}
		}
	})
}

func TestFollowRequiresCredentialsUntilUsersArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newStore(t)
		add(t, s, "ann", 0)
		r := Open(filepath.Join(t.TempDir(), "users.json"), discard)
		var wg sync.WaitGroup
		var calls atomic.Int32
		follow := func(sum []byte) {
			r.Follow(t.Context(), &wg, sum, func(ctx context.Context) ([]byte, error) {
				if calls.Add(1) < 3 {
					return nil, errors.New("no leader")
				}
				return c.fetch(ctx)
			}, func() time.Duration { return 0 })
		}
		follow(emptySum)
		if wg.Wait(); r.HasUsers() || calls.Load() != 0 {
			t.Error("a cluster without users requires credentials or fetches them")
		}
		if follow(Digest(Encode(c.Entries(acl.UsersStore)))); !r.HasUsers() {
			t.Error("no credentials are required while the users are being fetched")
		}
		wg.Wait()
		follow(nil) // no leader is known
		if wg.Wait(); !r.Table().HasUsers() || calls.Load() != 3 {
			t.Errorf("got users %v after %d fetches", r.Table().Grants, calls.Load())
		}
	})
}

func TestRootTokenIsReadOnlyForItsOwnNode(t *testing.T) {
	token := NewRootToken("0.0.0.0:5050", "192.0.2.1:5051")
	data, err := json.Marshal(token)
	file := filepath.Join(t.TempDir(), RootTokenFile)
	must(t, errors.Join(err, os.WriteFile(file, data, 0o600), os.WriteFile(file+".bak", data, 0o600)))
	for address, want := range map[string]bool{
		"127.0.0.1:5050": true, "192.0.2.1:5051": true, "127.0.0.1:6000": false, "192.0.2.9:5050": false,
	} {
		if got, _ := ReadRootToken(file, netip.MustParseAddrPort(address)); (got == token.Token) != want {
			t.Errorf("%s: got %q", address, got)
		}
	}
	if _, err := ReadRootToken(file+".bak", netip.MustParseAddrPort("127.0.0.1:5050")); err == nil {
		t.Error("read a file with another name")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`[{"name":"a","role":"admin","tokens":[{"id":"x","hash":"AA=="}]}]`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if table, err := Decode(data); err == nil {
			if user, _, err := table.Verify("", time.Now()); err == nil && user == "" {
				t.Error("a token without a user is valid")
			}
		}
	})
}
