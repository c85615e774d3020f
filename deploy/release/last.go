package release

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Last is the commit of the last release. Change it after each release.
const Last = "c3882d6d"

// ErrNoHistory means that the sources are a shallow clone or an archive.
var ErrNoHistory = errors.New("the repository does not contain the last release, " + Last +
	": run `git fetch --unshallow`, or set MUSTER_EARLIER to its binary")

// Binary returns the absolute path of the last release's muster binary. It builds the binary once, from the history of
// the repository at root, and caches it in root/bin. The variable MUSTER_EARLIER selects another binary.
func Binary(ctx context.Context, root string) (string, error) {
	if binary := os.Getenv("MUSTER_EARLIER"); binary != "" {
		return filepath.Abs(binary)
	}
	binary, err := filepath.Abs(filepath.Join(root, "bin", "muster-"+Last))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	if exec.CommandContext(ctx, "git", "-C", root, "cat-file", "-e", Last+"^{commit}").Run() != nil {
		return "", ErrNoHistory
	}
	build := exec.CommandContext(ctx, "sh", "-ec", buildScript, "sh", Last, binary)
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build release %s: %w: %s", Last, err, out)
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
