package daemon

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/settings"
	"muster/node/fleet/trial"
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
