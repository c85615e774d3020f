package regress

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"muster/deploy/release"
)

// Version is one side of a comparison. All paths are absolute.
type Version struct {
	Muster  string // the binary under test
	Bench   string // the current benchmark binary
	Sources string // the built sources of an earlier release, if they are known
	earlier bool
}

// Earlier returns the version that name selects: the path of a muster binary, a commit, or "last" for the last release.
// It builds a commit once, below bin. The working directory must be the root of the repository.
func Earlier(ctx context.Context, name, bench string) (v Version, err error) {
	v = Version{Bench: bench, earlier: true}
	if name == "last" {
		name = release.Last
	} else if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
		v.Muster, err = filepath.Abs(name)
		return v, err
	}
	out, err := exec.CommandContext(ctx, "git", "rev-parse", "--verify", "--short=8", name+"^{commit}").Output()
	if err != nil {
		return v, fmt.Errorf("%q is neither a file nor a commit: in a shallow clone, run `git fetch --unshallow`", name)
	}
	commit := strings.TrimSpace(string(out))
	if v.Sources, err = filepath.Abs("bin/sources-" + commit); err != nil {
		return v, err
	}
	v.Muster = filepath.Join(v.Sources, "bin/muster")
	if out, err := exec.CommandContext(ctx, "sh", "-ec", buildScript, "sh", commit, v.Sources).CombinedOutput(); err != nil {
		return v, fmt.Errorf("build %s: %w: %s", commit, err, out)
	}
	return v, nil
}

// buildScript builds the commit $1 in the directory $2. The last file marks a complete build. Older Makefiles call the
// commit VERSION.
const buildScript = `
[ ! -x "$2/bin/bench" ] || exit 0
mkdir -p "$2/bin"
git archive "$1" | tar -x -C "$2"
cd "$2"
ln -sf ../../java ../../kubernetes bin/
make -s build COMMIT="$1" VERSION="$1"
go build -buildvcs=false -o bin/bench ./deploy/bench`

var errNeedsSources = errors.New("the row measures code that is compiled from the sources: compare with a commit")

// Measure runs one row in a new process. A BinaryOnly row uses the current benchmark for both versions. Any other row
// needs the earlier release's own benchmark, because the current one would measure the current code again.
func (v Version) Measure(ctx context.Context, row Row) (_ float64, err error) {
	dir, err := os.MkdirTemp("", "muster-bench-result-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	cmd := exec.CommandContext(ctx, v.Bench, "-muster-only")
	if v.earlier && !row.BinaryOnly {
		if v.Sources == "" {
			return 0, errNeedsSources
		}
		cmd = exec.CommandContext(ctx, filepath.Join(v.Sources, "bin/bench"))
		cmd.Dir = v.Sources
	}
	if row.WithoutGC {
		cmd.Env = append(cmd.Environ(), "GOGC=off")
	}
	file := filepath.Join(dir, "bench.json")
	cmd.Args = append(cmd.Args, "-muster", v.Muster, "-o", file, row.Name)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // it has to stop its clusters
	out, err := cmd.CombinedOutput()
	var value float64
	if err == nil {
		value, err = readValue(file, row)
	}
	if err != nil {
		return 0, fmt.Errorf("%w\n%s", err, out)
	}
	return value, nil
}

// readValue reads a bench.json that should contain exactly the given row.
func readValue(file string, row Row) (float64, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	var records []struct {
		Unit  string
		Value float64
	}
	switch err := json.Unmarshal(text, &records); {
	case err != nil:
		return 0, err
	case len(records) != 1:
		return 0, errors.New("the row was skipped")
	case records[0].Unit != row.Unit:
		return 0, fmt.Errorf("the unit is %q, expected %q", records[0].Unit, row.Unit)
	}
	return records[0].Value, nil
}
