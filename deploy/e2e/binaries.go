package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/release"
	"muster/isolate/isolatetest"
	"muster/node/fleet/release/releasetest"
)

// sourceRoot is the top of the repository. A suite starts in its own directory.
var sourceRoot = func() string {
	root, err := filepath.Abs("../../..")
	if err != nil {
		panic(err) // the tests cannot run without a working directory
	}
	return root
}()

// SourcePath returns the absolute path of a file in the repository.
func SourcePath(name string) string { return filepath.Join(sourceRoot, name) }

// Binary is the absolute path of the muster binary under test.
var Binary = SourcePath("bin/muster")

// ClientsDir is the directory of the third-party clients.
var ClientsDir = SourcePath("bin/clients")

// MustExist returns the absolute path of a built or installed file, which must exist.
func MustExist(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("a required file is missing; run `make build java`: %v", err)
	}
	return path
}

// Release returns the binary of an earlier release, such as release.Last. It is built on first use.
func Release(t *testing.T, commit string) string {
	t.Helper()
	program, err := release.BinaryOf(t.Context(), sourceRoot, commit)
	isolatetest.SkipUnless(t, !errors.Is(err, release.ErrNoHistory), "a clone with history")
	NoError(t, err)
	return program
}

// OtherVersion is the commit suffix in the version of OtherBinary.
const OtherVersion = "other"

// OtherBinary returns a second muster binary for upgrade tests, built from the same sources. It has a different version
// and a different muster-net build. Crash points are enabled in its daemon and shim.
func OtherBinary(t *testing.T) string {
	t.Helper()
	program, err := buildOther()
	if err != nil {
		t.Fatal(err)
	}
	return program
}

var buildOther = sync.OnceValues(func() (string, error) {
	bin := filepath.Dir(Binary)
	lock, err := os.Open(bin)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil { // another suite may be building the same files
		return "", err
	}
	program := Binary + "-other"
	shim, overlay := program+"-shim", program+".json"
	// Use a Go build overlay, so that this build does not overwrite the files that the main binary embeds.
	net, embedded := filepath.Join(bin, "muster-other-net"), filepath.Join(sourceRoot, "cmd/muster/embedded")
	replace := fmt.Sprintf(`{"Replace":{%q:%q,%q:%q}}`,
		filepath.Join(embedded, "muster-shim"), shim, filepath.Join(embedded, "muster-net"), net)
	if err := os.WriteFile(overlay, []byte(replace), 0o644); err != nil {
		return "", err
	}
	for _, b := range []struct {
		cgo  string
		args []string
	}{
		{"1", []string{"-tags", "netgo osusergo runc_nocriu crashpoints", "-ldflags", `-s -w -extldflags "-static"`, "-o", shim, "./cmd/muster-shim"}},
		// The daemon identifies muster-net by its build ID, which depends on the linker flags.
		{"0", []string{"-buildvcs=false", "-ldflags", "-s -w -X main.commit=" + OtherVersion, "-o", net, "./cmd/muster-net"}},
		{"0", []string{"-tags", "crashpoints", "-overlay", overlay, "-ldflags", "-s -w -X main.commit=" + OtherVersion, "-o", program, "./cmd/muster"}},
	} {
		build := exec.Command("go", append([]string{"build", "-trimpath"}, b.args...)...)
		build.Dir, build.Env = sourceRoot, append(os.Environ(), "CGO_ENABLED="+b.cgo)
		if out, err := build.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%v: %w: %s", build.Args, err, out)
		}
	}
	return program, nil
})

// PackRelease returns a release tarball of a real muster binary of the current format, and its version.
func PackRelease(t *testing.T, program string) (tarball []byte, version string) {
	t.Helper()
	out, err := exec.Command(program, "version", "-o", "json").Output()
	NoError(t, err)
	var v struct{ Version string }
	ParseJSON(t, out, &v)
	binary, err := os.ReadFile(program)
	NoError(t, err)
	tarball, err = releasetest.Tarball(v.Version, binary)
	NoError(t, err)
	return tarball, v.Version
}
