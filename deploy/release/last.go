package release

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

// Last is the commit of the last release. Change it after each release.
const Last = "47697a7bc"

// ErrNoHistory means that the sources are a shallow clone or an archive.
var ErrNoHistory = errors.New("the repository does not contain this commit: run `git fetch --unshallow`")

// building keeps parallel tests from compiling the same release, which takes minutes with an empty cache.
var building sync.Mutex

// Binary returns BinaryOf the last release. The variable MUSTER_EARLIER selects another binary.
func Binary(ctx context.Context, root string) (string, error) {
	if binary := os.Getenv("MUSTER_EARLIER"); binary != "" {
		return filepath.Abs(binary)
	}
	return BinaryOf(ctx, root, Last)
}

// BinaryOf returns the absolute path of the muster binary of a commit, which must be given by its hash. It builds the
// binary once, from the history of the repository at root, and caches it in root/bin.
func BinaryOf(ctx context.Context, root, commit string) (string, error) {
	binary, err := filepath.Abs(filepath.Join(root, "bin", "muster-"+commit))
	if err != nil {
		return "", err
	}

	building.Lock()
	defer building.Unlock()
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	if exec.CommandContext(ctx, "git", "-C", root, "cat-file", "-e", commit+"^{commit}").Run() != nil {
		return "", fmt.Errorf("build release %s: %w", commit, ErrNoHistory)
	}
	build := exec.CommandContext(ctx, "sh", "-ec", buildScript, "sh", commit, binary)
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build release %s: %w: %s", commit, err, out)
	}
	return binary, nil
}

// buildScript builds the commit $1 as the file $2. The final rename hides a partial copy from concurrent callers.
const buildScript = `
sources=$(mktemp -d)
trap 'rm -rf "$sources"' EXIT
git archive "$1" | tar -x -C "$sources"
make -s -C "$sources" muster COMMIT="$1"
install -D "$sources/bin/muster" "$2.$$"
mv "$2.$$" "$2"`
