package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/config"
)

func TestSavedSettingsHaveTheLowestPrecedence(t *testing.T) {
	node := config.Config{Dir: t.TempDir()}
	if err := os.Mkdir(node.IdentityDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, flags := range []string{"--zone a --attributes k:v --name n", "--mesh-port 6000 --region r"} {
		c := &cobra.Command{}
		AddAllFlags(c)
		if err := c.ParseFlags(strings.Fields(flags)); err != nil {
			t.Fatal(err)
		}
		saved, err := ToSave(c, node)
		if err == nil {
			err = saved.Write(node)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	cfg, _, err := read(t, "muster.yaml", "zone: b\nregion: ''\ndir: "+node.Dir, "--name", "m")
	if err != nil || cfg.Attributes != "k:v" || cfg.AdvertisePort != 6000 ||
		cfg.Zone != "b" || cfg.Region != "" || cfg.Name != "m" {
		t.Errorf("got %+v, %v", cfg, err)
	}
	for _, damaged := range []string{"{", `{"mesh_port": "many"}`} {
		if err := os.WriteFile(node.SavedSettingsFile(), []byte(damaged), 0o600); err != nil {
			t.Fatal(err)
		}
		_, _, err := read(t, "muster.yaml", "dir: "+node.Dir)
		if err == nil || !strings.Contains(err.Error(), node.SavedSettingsFile()) {
			t.Errorf("%s: got %v, want an error that names the file", damaged, err)
		}
	}
}

func TestSavedSettingsApplyToCleanupInAnotherDirectory(t *testing.T) {
	node := config.Config{Dir: t.TempDir()}
	t.Chdir(node.Dir)
	t.Setenv("MUSTER_DIR", node.Dir)
	if err := os.Mkdir(node.IdentityDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	join, purge := &cobra.Command{}, &cobra.Command{}
	AddAllFlags(join)
	AddFlags(purge, "dir")
	if err := join.ParseFlags([]string{"--secret-dir", "private", "--acls", "{}"}); err != nil {
		t.Fatal(err)
	}
	saved, err := ToSave(join, node)
	if err == nil {
		err = saved.Write(node)
	}
	want := filepath.Join(node.Dir, "private")
	if err != nil || saved["secret_dir"] != want || saved["acls"] != "{}" {
		t.Errorf("saved %v, %v; want the path %s and unchanged JSON", saved, err, want)
	}
	t.Chdir(t.TempDir())
	if cfg, err := ReadSubset(purge, "dir", "secret_dir"); err != nil || cfg.SecretDir != want {
		t.Errorf("got %q, %v; want %s", cfg.SecretDir, err, want)
	}
}
