package secrets

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"muster/isolate/secret"
	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/secrets/catalog"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// cluster is a replicated state that several Stores share.
type cluster struct {
	t       *testing.T
	terms   *feature.Terms
	state   *registry.State
	log     bytes.Buffer // all committed entries
	quorum  []string
	online  []string // members that respond to unwrapAt
	uses    []catalog.Use
	rolls   int
	commits int
	failAt  int // number of the commit that fails, or 0
}

func newCluster(t *testing.T, quorum ...string) *cluster {
	log := featuretest.NewLog()
	c := &cluster{t: t, state: log.State, terms: featuretest.Leading(t, log), quorum: quorum}
	log.Before = func(op *registry.Op) error {
		if c.commits++; c.commits == c.failAt {
			return errors.New("leadership lost")
		}
		for _, e := range op.UpdatedEntries() {
			c.log.Write(e.GetValue())
		}
		return nil
	}
	return c
}

func nodeKey(peer string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(peer))
	return ed25519.NewKeyFromSeed(seed[:])
}

// start returns the Store of a node that has just started.
func (c *cluster) start(peer string) *Store {
	return newStore(storeConfig{
		Self: peer, NodeKey: nodeKey(peer), Terms: c.terms, Members: c, Consumers: func() Consumers { return c },
		SnapshotSecret: func() (string, error) { return "snapshots", nil },
		Log:            slog.New(slog.NewTextHandler(&c.log, nil)),
	})
}

func (c *cluster) inQuorum() []string { return slices.Clone(c.quorum) }

func (*cluster) publicKey(peer string) (ed25519.PublicKey, error) {
	return nodeKey(peer).Public().(ed25519.PublicKey), nil
}

func (c *cluster) unwrapAt(_ context.Context, peer string, wrapped []byte) ([]byte, error) {
	if !slices.Contains(c.online, peer) {
		return nil, errors.New("offline")
	}
	return c.start(peer).Unwrap(wrapped)
}

func (*cluster) IsBuiltIn(string) bool { return false }

func (c *cluster) SecretUses(context.Context, *catalog.Item, bool) ([]catalog.Use, error) {
	return slices.Clone(c.uses), nil
}

func (c *cluster) RestartOutdated(context.Context, *catalog.Item) ([]string, error) {
	c.rolls++
	return nil, nil
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) set(s *Store, name, value string) catalog.SetResult {
	c.t.Helper()
	r, err := s.Set(c.t.Context(), catalog.Secret, name, catalog.SetRequest{Files: catalog.Value([]byte(value))}, false)
	c.check(err)
	return r
}

func (c *cluster) wantValue(s *Store, name string, version int, want string) {
	c.t.Helper()
	got, err := s.Value(name, version, catalog.Consumer{Service: "/shop/web"})
	if err != nil || string(got) != want {
		c.t.Errorf("version %d of %s is %q, %v; want %q", version, name, got, err, want)
	}
}

func (c *cluster) keys() []string { return slices.Sorted(maps.Keys(c.state.Entries(StoreName))) }

func TestReplicatedStateHoldsNeitherValuesNorKey(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	c.set(s, "/shop/pw", "hunter2-marker")
	c.wantValue(s, "/shop/pw", 0, "hunter2-marker")
	k, err := s.clusterKey()
	c.check(err)
	encodedKey, err := json.Marshal(k[:])
	c.check(err)
	for _, text := range []string{"hunter2-marker", "aHVudGVyMi1tYXJr", string(k[:]), string(encodedKey)} {
		if strings.Contains(c.log.String(), text) {
			t.Errorf("the log contains %q", text)
		}
	}
	if _, err := c.start("thief").Content(catalog.Secret, "/shop/pw", 0); !errors.Is(err, ErrLocked) {
		t.Errorf("a node outside the quorum got %v, want ErrLocked", err)
	}
}

func TestSameValueAndDryRunChangeNothing(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	c.set(s, "/shop/pw", "one")
	c.uses = []catalog.Use{
		{Service: "/shop/web", Kind: catalog.Secret, Name: "/shop/pw", Changes: true},
		{Service: "/shop/other", Kind: catalog.Config, Name: "/shop/pw", Changes: true},
	}
	commits, rolls := c.commits, c.rolls
	if r := c.set(s, "/shop/pw", "one"); r.Changed() || len(r.Restarts) > 0 {
		t.Errorf("setting the same value returned %+v", r)
	}
	r, err := s.Set(t.Context(), catalog.Secret, "/shop/pw", catalog.SetRequest{Files: catalog.Value([]byte("two"))}, true)
	if err != nil || r.Current != 2 || !slices.Equal(r.Restarts, []string{"/shop/web"}) {
		t.Errorf("the dry run returned %+v, %v", r, err)
	}
	if c.commits != commits || c.rolls != rolls {
		t.Errorf("got %d more commits and %d more rolls, want none", c.commits-commits, c.rolls-rolls)
	}
}

func TestStagedVersionsReachNoServiceAndKeepTheCurrentOne(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	c.set(s, "/shop/pw", "current")
	c.uses = []catalog.Use{{Service: "/shop/web", Kind: catalog.Secret, Name: "/shop/pw", Changes: true}}
	rolls := c.rolls
	for n := range 2 * keptVersions {
		value := fmt.Sprint("staged ", n)
		request := catalog.SetRequest{Files: catalog.Value([]byte(value)), Stage: true}
		r, err := s.Set(t.Context(), catalog.Secret, "/shop/pw", request, false)
		c.check(err)
		c.wantValue(s, "/shop/pw", r.Current, value)
		c.wantValue(s, "/shop/pw", 0, "current")
	}
	if c.rolls != rolls {
		t.Errorf("services were restarted %d times", c.rolls-rolls)
	}
}

func TestVersionsInUseAreRetained(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	c.uses = []catalog.Use{{Job: "shop.report", Kind: catalog.Secret, Name: "/shop/pw", Versions: []int{2}}}
	for n := range 9 {
		c.set(s, "/shop/pw", fmt.Sprint("value ", n+1))
	}
	c.wantValue(s, "/shop/pw", 2, "value 2")
	if _, err := s.Content(catalog.Secret, "/shop/pw", 4); !errors.Is(err, ErrUnknown) {
		t.Errorf("version 4: got %v, want ErrUnknown", err)
	}
	if got, want := len(c.keys()), 2+2*(keptVersions+1); got != want {
		t.Errorf("got %d entries, want %d: %q", got, want, c.keys())
	}
	_, err := s.Set(t.Context(), catalog.Secret, "/shop/pw", catalog.SetRequest{Version: 6}, false)
	c.check(err)
	c.wantValue(s, "/shop/pw", 0, "value 6")
	if r := c.set(s, "/shop/pw", "new"); r.Current != 10 {
		t.Errorf("after a rollback the next version is %d, want 10", r.Current)
	}

	if err := s.Remove(t.Context(), catalog.Secret, "/shop/pw"); !errors.Is(err, ErrInUse) || !strings.Contains(err.Error(), "job shop.report") {
		t.Errorf("removing a secret in use: %v", err)
	}
	c.uses = nil
	c.check(s.Remove(t.Context(), catalog.Secret, "/shop/pw"))
	if !slices.Equal(c.keys(), []string{keyringKey}) {
		t.Errorf("entries remain: %q", c.keys())
	}
}

func TestInterruptedLargeConfigLeavesNoGarbage(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	c.set(s, "/shop/pw", "one")
	tree := catalog.Content{{Path: "a/big", Data: bytes.Repeat([]byte{0xff, 0, '\n'}, maxPart)}, {Path: "empty"}, {Path: "d", Dir: true}}
	c.failAt = c.commits + 3
	if _, err := s.Set(t.Context(), catalog.Config, "/site", catalog.SetRequest{Files: tree}, false); err == nil {
		t.Fatal("the failed commit was not reported")
	}
	if _, exists := s.Lookup(catalog.Config, "/site"); exists {
		t.Error("the incomplete config is visible")
	}
	_, err := s.Set(t.Context(), catalog.Config, "/site", catalog.SetRequest{Files: tree}, false)
	c.check(err)
	if got, err := s.Content(catalog.Config, "/site", 0); err != nil || !got.Equal(tree) {
		t.Errorf("the config changed in storage: %v", err)
	}
	if got, want := len(c.keys()), 1+3+2+4; got != want {
		t.Errorf("got %d entries, want %d: %q", got, want, c.keys())
	}
}

func TestKeyFollowsTheQuorum(t *testing.T) {
	c := newCluster(t, "a", "b")
	c.set(c.start("a"), "/shop/pw", "one")
	c.quorum = []string{"b", "c"}
	c.check(c.start("b").updateKeyring(t.Context()))
	c.wantValue(c.start("c"), "/shop/pw", 0, "one")
	if !c.start("a").Locked() {
		t.Error("a node that left the quorum can still unwrap the key")
	}

	// The new leader joined the quorum too recently to be in the keyring.
	c.quorum = []string{"c", "d"}
	if err := c.start("d").updateKeyring(t.Context()); !errors.Is(err, ErrLocked) {
		t.Errorf("with all holders offline: got %v, want ErrLocked", err)
	}
	c.online = []string{"c"}
	c.check(c.start("d").updateKeyring(t.Context()))
	c.wantValue(c.start("d"), "/shop/pw", 0, "one")
}

func TestExportedKeyUnlocksARestoredState(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	c.set(s, "/shop/pw", "one")
	outdated, err := s.ExportKey(t.Context())
	c.check(err)
	c.check(s.RotateKey(t.Context(), false))
	exported, err := s.ExportKey(t.Context())
	c.check(err)

	c.quorum = []string{"new"}
	restored := c.start("new")
	for _, wrong := range []string{outdated, "", keyPrefix + "00"} {
		if err := restored.ImportKey(t.Context(), wrong); !errors.Is(err, ErrInvalid) {
			t.Errorf("importing %q: got %v, want ErrInvalid", wrong, err)
		}
	}
	c.check(restored.ImportKey(t.Context(), exported+"\r\n"))
	c.wantValue(c.start("new"), "/shop/pw", 0, "one")
}

func TestLostKeyCanBeReplaced(t *testing.T) {
	c := newCluster(t, "a")
	c.set(c.start("a"), "/shop/pw", "one")
	c.quorum = []string{"new"}
	s := c.start("new")
	if err := s.RotateKey(t.Context(), false); !errors.Is(err, ErrLocked) {
		t.Fatalf("rotation without force: got %v, want ErrLocked", err)
	}
	c.check(s.RotateKey(t.Context(), true))
	if _, err := s.Content(catalog.Secret, "/shop/pw", 0); !errors.Is(err, errLostKey) {
		t.Errorf("got %v, want errLostKey", err)
	}
	c.set(s, "/shop/pw", "one")
	c.wantValue(s, "/shop/pw", 2, "one")
}

// grantOf returns the grant for a task with one reference, or the zero Grant if it gets none.
func (c *cluster) grantOf(s *Store, l Launch, role, name string) secret.Grant {
	c.t.Helper()
	run := &protocol.RunTask{Tasks: []*mesos.TaskInfo{{
		TaskId:    &mesos.TaskID{Value: new("shop_web.instance-1")},
		Labels:    &mesos.Labels{Labels: []*mesos.Label{{Key: new("MARATHON_APP_ID"), Value: new("/shop/web")}}},
		Resources: []*mesos.Resource{{AllocationInfo: &mesos.Resource_AllocationInfo{Role: &role}}},
		Command: &mesos.CommandInfo{Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{{
			Secret: &mesos.Secret{Type: mesos.Secret_REFERENCE.Enum(), Reference: &mesos.Secret_Reference{Name: &name}},
		}}}},
	}}}
	granted := s.Grant(l, run)
	if granted == run {
		return secret.Grant{}
	}
	var grants []secret.Grant
	c.check(json.Unmarshal(granted.GetSecretGrants()["shop_web.instance-1"], &grants))
	return grants[0]
}

func TestGrantsEnforceScopes(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	for _, name := range []string{"/shop/pw", "/everyone", "/spark"} {
		c.set(s, name, "value")
	}
	_, err := s.Set(t.Context(), catalog.Secret, "/spark", catalog.SetRequest{Scope: &catalog.Scope{Role: "spark"}}, false)
	c.check(err)
	for _, x := range []struct {
		builtIn          bool
		role, name, want string
	}{
		{false, "*", "everyone", "granted"},
		{false, "spark/a", "/spark", "granted"},
		{false, "sparkle", "/spark", "limited to role spark"},
		{false, "*", "/shop/pw", "limited to group /shop"},
		{false, "shop", "secret:/shop/pw?version=1", "limited to group /shop"},
		{false, "*", "secret:/everyone?version=7", "version 7 of secret /everyone does not exist"},
		{false, "*", "config:/everyone", "config /everyone does not exist"},
		{false, "*", "secret:/everyone?mode=9", `mode "9"`},
		{false, "*", "unknown", "secret_dir"},
		{false, "*", "not a name", "secret_dir"},
		{true, "*", "secret:/shop/pw?version=1", "granted"},
		{true, "*", "/shop/pw", "secret_dir"},
	} {
		g := c.grantOf(s, Launch{Peer: "w", BuiltIn: x.builtIn}, x.role, x.name)
		got := g.Denied
		if g.ID != "" {
			got += "granted"
		} else if g.Name == "" {
			got = "secret_dir"
		}
		if !strings.Contains(got, x.want) {
			t.Errorf("%+v: got %q", x, got)
		}
	}
}

func TestOnlyTheGrantedNodeGetsOnlyTheGrantedVersion(t *testing.T) {
	c := newCluster(t, "a", "b")
	s := c.start("a")
	c.set(s, "/one", "1")
	c.set(s, "/two", "2")
	one, two := c.grantOf(s, Launch{Peer: "w"}, "*", "one"), c.grantOf(s, Launch{Peer: "x"}, "*", "two")
	c.check(s.RotateKey(t.Context(), false))
	s = c.start("b") // grants survive a rotation and a failover
	if got, err := s.Redeem("w", one); err != nil || string(got[0].Data) != "1" {
		t.Errorf("got %v, %v", got, err)
	}
	otherHolder := secret.Grant{ID: one.ID, Token: []byte(string(one.Token) + `"f" task other`)}
	for _, g := range []secret.Grant{two, otherHolder, {ID: two.ID, Token: one.Token}, {ID: two.ID}} {
		if got, err := s.Redeem("w", g); !errors.Is(err, ErrDenied) || got != nil {
			t.Errorf("got %v, %v; want ErrDenied", got, err)
		}
	}
}

func FuzzDecodeContent(f *testing.F) {
	f.Add([]byte("[{\"size\":2}]\nab"))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		c, err := decodeContent(encoded)
		if err != nil {
			return
		}
		again, err := encodeContent(c)
		if err != nil {
			t.Fatal(err)
		}
		if decoded, err := decodeContent(again); err != nil || decoded.Size() != c.Size() || len(decoded) != len(c) {
			t.Errorf("got %v, %v; want %v", decoded, err, c)
		}
	})
}

func TestSecretOfSnapshotScheduleIsNotRemoved(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	c.set(s, "/snapshots", "credentials")
	if err := s.Remove(t.Context(), catalog.Secret, "/snapshots"); !errors.Is(err, ErrInUse) {
		t.Errorf("got %v, want ErrInUse", err)
	}
}
