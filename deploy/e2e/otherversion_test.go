package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"muster/isolate/isolatetest"
)

// otherVersion is the commit suffix in the version of otherMuster.
const otherVersion = "other"

// otherMuster returns a second muster binary for upgrade tests, built from the same sources. It has a different version
// and a different muster-net build. Crash points are enabled in its daemon and shim.
func otherMuster(t *testing.T) string {
	t.Helper()
	if isolatetest.IsChildProcess() { // only the parent process builds the binary; concurrent builds would collide
		return built(t) + "-other"
	}
	program, err := buildOther()
	if err != nil {
		t.Fatal(err)
	}
	return program
}

var buildOther = sync.OnceValues(func() (string, error) {
	bin, err := filepath.Abs(filepath.Dir(binary))
	if err != nil {
		return "", err
	}
	top, program, shim, overlay := filepath.Dir(bin), filepath.Join(bin, "muster-other"), filepath.Join(bin, "muster-other-shim"), filepath.Join(bin, "muster-other.json")
	// Use a Go build overlay, so that this build does not overwrite the files that the main binary embeds.
	net, embedded := filepath.Join(bin, "muster-other-net"), filepath.Join(top, "cmd/muster/embedded")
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
		{"0", []string{"-buildvcs=false", "-ldflags", "-s -w -X main.commit=" + otherVersion, "-o", net, "./cmd/muster-net"}},
		{"0", []string{"-tags", "crashpoints", "-overlay", overlay, "-ldflags", "-s -w -X main.commit=" + otherVersion, "-o", program, "./cmd/muster"}},
	} {
		build := exec.Command("go", append([]string{"build", "-trimpath"}, b.args...)...)
		build.Dir, build.Env = top, append(os.Environ(), "CGO_ENABLED="+b.cgo)
		if out, err := build.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%v: %w: %s", build.Args, err, out)
		}
	}
	return program, nil
})
