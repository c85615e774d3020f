package isolatetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// buildOnce returns a function that builds a muster binary on first use and returns its content. On a machine without a
// compiler, the given environment variable can name a prebuilt file.
func buildOnce(variable, cgo string, build ...string) func() ([]byte, error) {
	return sync.OnceValues(func() ([]byte, error) {
		if path := os.Getenv(variable); path != "" {
			return os.ReadFile(path)
		}
		dir, err := os.MkdirTemp("", "muster-program-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)
		path := filepath.Join(dir, "program")
		cmd := exec.Command("go", append([]string{"build", "-trimpath", "-o", path}, build...)...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED="+cgo)
		if out, err := cmd.CombinedOutput(); err != nil {
			return out, err
		}
		return os.ReadFile(path)
	})
}

var (
	look = buildOnce("MUSTER_LOOK", "0", "-ldflags", "-s -w", "muster/isolate/isolatetest/look")
	shim = buildOnce("MUSTER_SHIM", "1", "-tags", "netgo osusergo runc_nocriu", "-ldflags", `-s -w -extldflags "-static"`, "muster/cmd/muster-shim")
)

// BuildLook returns the static binary of the test program in package look. Test images contain it as their only
// program.
func BuildLook(t testing.TB) []byte { return need(t, look) }

// BuildShim returns the real shim binary, for tests that run real containers. The test binary could also act as a shim,
// but its resource usage would not be realistic.
func BuildShim(t testing.TB) []byte { return need(t, shim) }

func need(t testing.TB, program func() ([]byte, error)) []byte {
	t.Helper()
	body, err := program()
	if err != nil {
		t.Fatalf("build: %v\n%s", err, body)
	}
	return body
}
