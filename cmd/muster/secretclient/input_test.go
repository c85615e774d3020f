package secretclient

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/node/secrets/catalog"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestReadContentReadsATree(t *testing.T) {
	t.Chdir(t.TempDir())
	check(t, os.MkdirAll("bin", 0o700), os.Mkdir("empty", 0o700), os.WriteFile("bin/run", []byte{0, 0xff}, 0o700),
		os.WriteFile("private", nil, 0o600), os.Symlink("bin", "link"))
	want := catalog.Content{
		{Path: "bin/run", Mode: 0o755, Data: []byte{0, 0xff}}, {Path: "empty", Dir: true},
		{Path: "link/run", Mode: 0o755, Data: []byte{0, 0xff}}, {Path: "private"},
	}
	if got, err := ReadContent("."); err != nil || !got.Equal(want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestReadContentRejectsWhatItCannotShip(t *testing.T) {
	for want, create := range map[string]func(path string) error{
		"leads outside":     func(path string) error { return os.Symlink("..", path) },
		"that contains it":  func(path string) error { return os.Symlink(".", path) },
		"no such file":      func(path string) error { return os.Symlink("missing", path) },
		"larger than 4 MiB": func(path string) error { return os.WriteFile(path, make([]byte, catalog.MaxConfigSize+1), 0o600) },
	} {
		dir := t.TempDir()
		check(t, create(filepath.Join(dir, "entry")))
		if _, err := ReadContent(dir); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
