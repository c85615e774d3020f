package files

import (
	"errors"
	"os"
	"testing"
)

func TestTailRejectsLinks(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.WriteFile(dir+"/stdout", []byte("abcdef"), 0o600), os.Symlink("stdout", dir+"/soft"),
		os.WriteFile(dir+"/secret", []byte("x"), 0o600), os.Link(dir+"/secret", dir+"/hard")); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"stdout": "def", "soft": "", "hard": ""} {
		if got, err := Tail(dir, name, 3); string(got) != want {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
