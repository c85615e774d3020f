package migrate

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/profile"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// oldNode returns the first node of an unsecured cluster from before the editions.
func oldNode(t *testing.T) config.Config {
	t.Helper()
	node := config.Config{Dir: t.TempDir()}
	if err := os.CopyFS(node.IdentityDir(), os.DirFS("../../p2p/identity/testdata/first-release")); err != nil {
		t.Fatal(err)
	}
	return node
}

func writeFile(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, content, 0o600)); err != nil {
		t.Fatal(err)
	}
}

func encodeJSON(t *testing.T, v any) []byte {
	t.Helper()
	encoded, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

// storeSettings gives a node the values that the leader has sent to it.
func storeSettings(t *testing.T, node config.Config, values profile.Values) {
	settings := encodeJSON(t, nodesettings.Stored{ID: "r", Values: values})
	writeFile(t, filepath.Join(node.Dir, "trial", "state.json"), encodeJSON(t, map[string][]byte{"settings": settings}))
}

func expectSavedAfterMigration(t *testing.T, node config.Config, want map[string]string) {
	t.Helper()
	if err := Dir(node.Dir, discard); err != nil {
		t.Fatal(err)
	}
	var got map[string]string
	text, err := os.ReadFile(node.SavedSettingsFile())
	if err == nil {
		err = json.Unmarshal(text, &got)
	}
	if (err != nil && !errors.Is(err, fs.ErrNotExist)) || !maps.Equal(got, want) {
		t.Errorf("got the saved settings %v, %v, want %v", got, err, want)
	}
}

func TestDefaultsThatWouldOpenPortsArePinned(t *testing.T) {
	closed := map[string]string{"container_ipv6": "false", "port_forwarding": "relay", "docker_user_rules": "false"}
	expectSavedAfterMigration(t, oldNode(t), closed)

	secured := oldNode(t)
	writeFile(t, secured.UsersFile()+".secured", nil)
	closed["api"] = config.LocalAPI
	expectSavedAfterMigration(t, secured, closed)
}

// nodeOfFixture returns a node that has only the key and the certificates of one in testdata/releases.
func nodeOfFixture(t *testing.T, release, name string) config.Config {
	node := config.Config{Dir: t.TempDir()}
	for _, file := range []string{"node.key", "membership.json"} {
		content := readFromFixture("testdata/releases/"+release+".tar.zst", name+"/identity/"+file)
		writeFile(t, filepath.Join(node.IdentityDir(), file), content)
	}
	return node
}

func TestPinsFollowTheCertificatesOfASecuredCluster(t *testing.T) {
	for _, c := range []struct {
		release, node string
		want          map[string]string
	}{
		{"0.5.0", "voter1", map[string]string{
			"api": config.LocalAPI, "docker_user_rules": "false", "container_ipv6": "false", "port_forwarding": "relay",
		}},
		{"0.6.0", "voter1", map[string]string{"api": config.LocalAPI, "docker_user_rules": "false"}},
		{"0.6.0", "worker.example", map[string]string{"docker_user_rules": "false"}},
		{"0.7.0", "voter1", nil},
	} {
		t.Run(c.release+"/"+c.node, func(t *testing.T) {
			expectSavedAfterMigration(t, nodeOfFixture(t, c.release, c.node), c.want)
		})
	}
}

func TestNodeDoesNotStartWithoutItsPins(t *testing.T) {
	node := oldNode(t)
	if err := os.Mkdir(node.SavedSettingsFile(), 0o700); err != nil { // fails reads and writes, also for root
		t.Fatal(err)
	}
	if err := Dir(node.Dir, discard); err == nil {
		t.Error("the migration succeeded, although it could not save the pins")
	}

	if err := os.Remove(node.SavedSettingsFile()); err != nil {
		t.Fatal(err)
	}
	expectSavedAfterMigration(t, node, map[string]string{
		"container_ipv6": "false", "port_forwarding": "relay", "docker_user_rules": "false",
	})
}

func TestPinsKeepSavedFlags(t *testing.T) {
	node := oldNode(t)
	writeFile(t, node.SavedSettingsFile(), []byte(`{"zone": "a", "port_forwarding": "kernel", "container_ipv6": ""}`))
	expectSavedAfterMigration(t, node, map[string]string{
		"zone": "a", "port_forwarding": "kernel", "container_ipv6": "false", "docker_user_rules": "false",
	})
}

func TestAdoptedDefaultsAreNotPinned(t *testing.T) {
	node := oldNode(t)
	storeSettings(t, node, profile.Values{
		"container_ipv6":    {Text: "true", Profile: profile.Defaults},
		"docker_user_rules": {Text: "true", Profile: "docker"},
	})
	expectSavedAfterMigration(t, node, map[string]string{"docker_user_rules": "false"})

	node = oldNode(t)
	storeSettings(t, node, profile.Values{"api": {Text: config.OpenAPI, Profile: profile.Defaults}})
	expectSavedAfterMigration(t, node, nil)
	storeSettings(t, node, profile.Values{"zone": {Text: "a", Profile: "p"}}) // the leader no longer sends the defaults
	expectSavedAfterMigration(t, node, nil)
}

func TestMemberThatJoinsAgainGetsItsPins(t *testing.T) {
	node := oldNode(t)
	if err := MarkNewMember(node); err != nil {
		t.Fatal(err)
	}
	expectSavedAfterMigration(t, node, map[string]string{
		"container_ipv6": "false", "port_forwarding": "relay", "docker_user_rules": "false",
	})
}

func TestRemovedPinDoesNotReturn(t *testing.T) {
	node := oldNode(t)
	if err := Dir(node.Dir, discard); err != nil {
		t.Fatal(err)
	}
	writeFile(t, node.SavedSettingsFile(), []byte(`{}`))
	expectSavedAfterMigration(t, node, nil)
}

func TestNewNodesGetNoPins(t *testing.T) {
	joined := config.Config{Dir: t.TempDir()}
	err := errors.Join(os.Mkdir(joined.IdentityDir(), 0o700), MarkNewMember(joined))
	if err := errors.Join(err, os.CopyFS(joined.IdentityDir(), os.DirFS(oldNode(t).IdentityDir()))); err != nil {
		t.Fatal(err)
	}
	expectSavedAfterMigration(t, joined, nil)

	founder := config.Config{Dir: t.TempDir()}
	expectSavedAfterMigration(t, founder, nil)
	if _, err := identity.Init(founder.IdentityDir(), identity.InitConfig{Name: "a", Secured: true}); err != nil {
		t.Fatal(err)
	}
	expectSavedAfterMigration(t, founder, nil)
}

func TestAdoptedSettingsAreTheCurrentDefaults(t *testing.T) {
	s := stateWith(t)
	if got := AdoptedSettings(s); len(got) > 0 {
		t.Errorf("without an adoption: got %v", got)
	}
	if err := s.Apply(registry.UpdateEntriesOp(put("version", "edition", []byte("3")))); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"api": config.OpenAPI}
	for _, setting := range config.Settings() {
		if _, changed := changedSettings[setting.Key]; changed && setting.Key != "api" {
			want[setting.Key] = setting.Default
		}
	}
	if got := AdoptedSettings(s); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
