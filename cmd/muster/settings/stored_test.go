package settings

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/profile"
	"muster/p2p/identity"
)

func TestStoredSettingsYieldToTheFileAndToLocks(t *testing.T) {
	node := config.Config{Dir: t.TempDir()}
	file, c := filepath.Join(node.Dir, "muster.yaml"), &cobra.Command{}
	AddAllFlags(c)
	if err := errors.Join(
		os.Mkdir(node.IdentityDir(), 0o700), Saved{"zone": "saved", "name": "saved"}.Write(node),
		os.WriteFile(file, []byte("region: own\nlocked_settings: [ingress]\nannounce: zk://u:hunter2@z:1/m"), 0o600),
		c.ParseFlags([]string{"--dir", node.Dir, "--config", file}),
	); err != nil {
		t.Fatal(err)
	}
	stored := profile.Values{"executor_environment_variables": {Text: `{"A": "hunter2"}`, Profile: "p"}}
	for _, key := range []string{"zone", "region", "ingress", "allow_privileged", "node_shell", "of_a_later_release"} {
		stored[key] = profile.Value{Text: "true", Profile: "p"}
	}
	cfg, sources, err := ReadWithStored(c, func(string) ([]byte, error) { return json.Marshal(nodesettings.Stored{Values: stored}) })
	report := sources.Settings
	if err != nil || cfg.Zone != "true" || cfg.Region != "own" || cfg.IngressNode || !cfg.Privileged || cfg.NodeShell {
		t.Errorf("got %+v, %v", cfg, err)
	}
	for _, want := range []profile.Setting{
		{Key: "dir", Value: node.Dir, Source: "flag"},
		{Key: "name", Value: "saved", Source: "saved flag"},
		{Key: "zone", Value: "true", Source: "profile p"},
		{Key: "region", Value: "own", Source: "file", Overrides: "p"},
		{Key: "ingress", Source: "default", Locked: true, Overrides: "p"},
	} {
		if !slices.Contains(report, want) {
			t.Errorf("%v lacks %v", report, want)
		}
	}
	if text, _ := json.Marshal(report); strings.Contains(string(text), "hunter2") {
		t.Errorf("the report contains a secret: %s", text)
	}
	for _, text := range []string{"no_upgrades: true", "release_keys: [RWQ" + strings.Repeat("A", 53) + "]"} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if cfg, err := sources.Preview(stored); err != nil || cfg.Privileged || !cfg.IngressNode {
			t.Errorf("with %s: got %+v, %v", text, cfg, err)
		}
	}
	if err := os.WriteFile(file, []byte("regoin: own"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := sources.Preview(nil); err == nil {
		t.Error("the node would restart with a broken file")
	}
}

func TestMisspelledLockIsRejected(t *testing.T) {
	if _, _, err := read(t, "muster.yaml", "locked_settings: ingres"); err == nil || !strings.Contains(err.Error(), `"ingres"`) {
		t.Errorf("got %v", err)
	}
}

func TestStoredIngressIsIgnoredIfItsFilesAreMissing(t *testing.T) {
	dir, c := t.TempDir(), &cobra.Command{}
	AddAllFlags(c)
	if err := c.ParseFlags([]string{"--dir", dir, "--ingress-cert-dir", filepath.Join(dir, "missing")}); err != nil {
		t.Fatal(err)
	}
	stored := nodesettings.Stored{Values: profile.Values{"ingress": {Text: "true", Profile: "p"}}}
	cfg, sources, err := ReadWithStored(c, func(string) ([]byte, error) { return json.Marshal(stored) })
	if err != nil || cfg.IngressNode {
		t.Fatalf("got ingress: %v, %v", cfg.IngressNode, err)
	}
	if s := sources.Settings[len(sources.Settings)-1]; s.Key != "ingress" || s.Ignored == "" {
		t.Errorf("the report does not mark the setting: %+v", sources.Settings)
	}
	if _, err := sources.Preview(stored.Values); err == nil {
		t.Error("a new profile with this setting was accepted")
	}
}

func TestBoolThatIsOnByDefaultCanBeTurnedOff(t *testing.T) {
	for text, want := range map[string]bool{"": true, "container_ipv6: ''": true, "container_ipv6: false": false} {
		if cfg, _, err := read(t, "muster.yaml", text); err != nil || cfg.ContainerIPv6 != want {
			t.Errorf("%q: got %v, %v, want %v", text, cfg.ContainerIPv6, err, want)
		}
	}
}

// A leader of 0.7.0 sends adopted defaults like a profile, but they must not override a saved flag.
func TestAdoptedDefaultsAreIgnored(t *testing.T) {
	c, node := newMember(t, identity.InitConfig{}, "", "")
	if err := os.WriteFile(node.SavedSettingsFile(), []byte(`{"oversubscription": "off"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	stored := nodesettings.Stored{Values: profile.Values{"oversubscription": {Text: "auto", Profile: profile.Defaults}}}
	cfg, sources, err := ReadWithStored(c, func(string) ([]byte, error) { return json.Marshal(stored) })
	if err != nil || cfg.Oversubscription != "off" {
		t.Errorf("got %q, %v", cfg.Oversubscription, err)
	}
	for _, s := range sources.Settings {
		if s.Overrides != "" {
			t.Errorf("%s is reported as overriding a profile", s.Key)
		}
	}
}

func TestInvalidReleaseKeyIsRejected(t *testing.T) {
	if _, _, err := read(t, "muster.yaml", "release_keys: minisign.pub"); err == nil || !strings.Contains(err.Error(), "last line") {
		t.Errorf("got %v, want an error about the key", err)
	}
}
