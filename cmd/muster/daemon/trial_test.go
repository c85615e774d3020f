package daemon

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/cobra"

	"muster/cmd/muster/settings"
	"muster/node/config"
	"muster/node/fleet/trial"
	"muster/offers/registry"
)

func TestConfigurationFromPipeReachesDaemon(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	c := daemonCommand()
	c.SetContext(t.Context())
	_, err = fmt.Fprintf(w, `{"name": "piped", "dir": %q}`, t.TempDir())
	if err := errors.Join(err, w.Close(), c.Flags().Set("config", fmt.Sprint("/proc/self/fd/", r.Fd()))); err != nil {
		t.Fatal(err)
	}
	if err := runRestartable(c, func(c *cobra.Command, _ *trial.Daemon) error {
		cfg, err := settings.Read(c)
		if cfg.Name != "piped" {
			t.Errorf("got the name %q, want piped", cfg.Name)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
}

// firstReleaseNode returns a node whose data directory needs a migration.
func firstReleaseNode(t *testing.T) config.Config {
	t.Helper()
	node := config.Config{Dir: t.TempDir()}
	if err := os.CopyFS(node.IdentityDir(), os.DirFS("../../../p2p/identity/testdata/first-release")); err != nil {
		t.Fatal(err)
	}
	return node
}

// runInDir calls runRestartable for a data directory, with run in place of the daemon.
func runInDir(t *testing.T, dir string, run func(*cobra.Command, *trial.Daemon) error) error {
	t.Helper()
	c := daemonCommand()
	c.SetContext(t.Context())
	if err := c.ParseFlags([]string{"--dir", dir, "--config", os.DevNull}); err != nil {
		t.Fatal(err)
	}
	return runRestartable(c, run)
}

func TestDaemonRunsOnlyAfterItsFilesAreMigrated(t *testing.T) {
	node := firstReleaseNode(t)
	var saved map[string]string
	readSaved := func(*cobra.Command, *trial.Daemon) (err error) {
		saved, err = node.ReadSavedSettings()
		return err
	}
	if err := runInDir(t, node.Dir, readSaved); err != nil || saved["port_forwarding"] != "relay" {
		t.Errorf("got the saved settings %v, %v, want the closed ports", saved, err)
	}

	node = firstReleaseNode(t)
	if err := os.Mkdir(node.SavedSettingsFile(), 0o700); err != nil { // fails reads and writes, also for root
		t.Fatal(err)
	}
	err := runInDir(t, node.Dir, func(*cobra.Command, *trial.Daemon) error { return nil })
	if !strings.Contains(fmt.Sprint(err), "migrate the data directory") {
		t.Errorf("got %v, want the migration's error", err)
	}
}

// A daemon on trial takes over a file descriptor from its supervisor, so each case runs in a child process.
func TestDaemonOnTrialRejectsASkippedReleaseBeforeItMigrates(t *testing.T) {
	const dirVariable = "MUSTER_TEST_TRIAL_DIR"
	if dir := os.Getenv(dirVariable); dir != "" {
		if err := runInDir(t, dir, func(*cobra.Command, *trial.Daemon) error { return nil }); err != nil {
			t.Fatal(err)
		}
		return
	}

	for kind, accepted := range map[int]bool{registry.PreviousKind(): true, registry.PreviousKind() - 1: false} {
		node := firstReleaseNode(t)
		staged := fstest.MapFS{"trial/staged.json": {Data: []byte(`{"kind": "binary", "id": "upgrade"}`)}}
		if err := os.CopyFS(node.Dir, staged); err != nil {
			t.Fatal(err)
		}
		reports, err := os.Create(filepath.Join(t.TempDir(), "reports"))
		if err != nil {
			t.Fatal(err)
		}
		defer reports.Close()

		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), dirVariable+"="+node.Dir,
			fmt.Sprintf(`_MUSTER_HANDOVER={"installed_path": "muster", "on_trial": true, "operation_kind": %d}`, kind))
		child.ExtraFiles = []*os.File{reports}
		out, err := child.CombinedOutput()
		if (err == nil) != accepted || strings.Contains(string(out), errSkippedRelease.Error()) == accepted {
			t.Errorf("after a release with the kind %d: got %v: %s", kind, err, out)
		}
		if _, err := os.Stat(node.SavedSettingsFile()); (err == nil) != accepted {
			t.Errorf("after a release with the kind %d: got %v, want migrated = %t", kind, err, accepted)
		}
	}
}
