package doctor

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestDoctorIgnoresListOfAPIAddresses(t *testing.T) {
	for value, want := range map[string]string{"127.0.0.2:1,127.0.0.3:1": "127.0.0.4:1", "127.0.0.2:1": "127.0.0.2:1"} {
		t.Setenv("MUSTER_API", value)
		c, file := Command(), filepath.Join(t.TempDir(), "muster.yaml")
		err := os.WriteFile(file, []byte("api: 127.0.0.4:1\n"), 0o600)
		if err := errors.Join(err, c.ParseFlags([]string{"--config", file, "--dir", t.TempDir()})); err != nil {
			t.Fatal(err)
		}
		if cfg, err := readSettings(c); err != nil || cfg.API != want {
			t.Errorf("%s: got %q and %v, want %q", value, cfg.API, err, want)
		}
	}
}
