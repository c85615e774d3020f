package ingress

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"muster/node/network/ingress/certs"
	"muster/node/network/ingress/login"
	"muster/node/network/ingress/proxy"
)

func TestRemoveDeletesOnlyItsOwnFiles(t *testing.T) {
	own := []string{
		certs.File, "." + certs.File + "-123", certs.PasswordsFile, "acme-failures.json", login.File, proxy.StatusFile,
	}
	own = append(own, "access-logs/web/access.log")
	for _, others := range [][]string{nil, {"shop.crt", "shop.key", "certs/blog.key"}} {
		networkDir := t.TempDir()
		dir, all := filesDir(networkDir), slices.Concat(own, others)
		for _, name := range all {
			file := filepath.Join(dir, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			if err := Remove(t.Context(), networkDir); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range all {
			if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != slices.Contains(others, name) {
				t.Errorf("%s exists: %v", name, err == nil)
			}
		}
		if _, err := os.Stat(dir); others == nil && !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the empty directory remains: %v", err)
		}
	}
}
