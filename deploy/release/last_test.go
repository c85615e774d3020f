package release

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestBinaryIsBuiltFromTheLastRelease(t *testing.T) {
	t.Setenv("MUSTER_EARLIER", "")
	root := t.TempDir()
	if _, err := Binary(t.Context(), root); !errors.Is(err, ErrNoHistory) {
		t.Fatalf("without a repository: got %v, want ErrNoHistory", err)
	}
	setup := exec.Command("sh", "-ec", `git init -q
		for version in released parent head; do
			printf 'muster:\n\tmkdir bin; echo %s >bin/muster\n' $version >Makefile
			git add Makefile
			git -c user.name=test -c user.email=test@example.org commit -qm $version
		done
		git tag `+Last+` HEAD~2`)
	setup.Dir = root
	if out, err := setup.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, source := range []string{"history", "cache"} {
		binary, err := Binary(t.Context(), root)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(binary); string(got) != "released\n" {
			t.Errorf("from the %s: got %q, %v, want the released version", source, got, err)
		}
		if err := os.RemoveAll(filepath.Join(root, ".git")); err != nil {
			t.Fatal(err)
		}
	}
}
