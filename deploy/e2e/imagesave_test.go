package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestSavedImageReplacesOneThatARecoveryHasLost_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, testCluster: newCluster(t, 1)}
	d, snapshot, archive := l.settled(), filepath.Join(t.TempDir(), "snapshot"), filepath.Join(t.TempDir(), "box.tar")
	l.run("snapshot", "save", snapshot)
	pushed, _, _ := strings.Cut(l.run("image", "push", composeImage(t)), ": uploaded")
	l.run("image", "save", "box", archive)
	l.reject("no image was pushed", "image", "save", "other", archive)
	noError(t, d.Stop())
	must(t, "snapshot", "restore", snapshot, "--dir", d.Dir, "--confirm", "muster")
	d.start()
	l.awaitOutput("box:latest", "recovery")
	if again := l.run("image", "push", archive); !strings.HasPrefix(again, pushed) {
		t.Errorf("got %q, want the name and ID in %q", again, pushed)
	}
	if report := l.run("recovery"); strings.Contains(report, "box:latest") {
		t.Errorf("the image is still reported:\n%s", report)
	}
}
