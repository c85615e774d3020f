package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// VisibleToTasks returns a path at which tasks can see dir. Tasks have a private /tmp, so a directory under the host's
// /tmp is copied elsewhere first.
func VisibleToTasks(t *testing.T, dir string) string {
	t.Helper()
	if !strings.HasPrefix(dir, "/tmp/") {
		return dir
	}
	to, err := os.MkdirTemp("/var/tmp", "muster-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(to); err != nil {
			t.Error(err)
		}
	})
	for _, how := range []string{"-al", "-a"} { // try hard links first
		out, copied := exec.Command("cp", how, dir+"/.", to).CombinedOutput()
		if err = copied; err == nil {
			return to
		}
		t.Logf("cp %s: %s", how, bytes.TrimSpace(out))
	}
	t.Fatal(err)
	return ""
}
