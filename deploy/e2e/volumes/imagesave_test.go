package volumes

import (
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestSavedImageReplacesOneThatARecoveryHasLost_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, Cluster: e2e.StartCluster(t, 1)}
	d, snapshot, archive := l.AwaitLeader(), filepath.Join(t.TempDir(), "snapshot"), filepath.Join(t.TempDir(), "box.tar")
	l.run("cluster", "snapshot", "save", "--unencrypted", snapshot)
	pushed, _, _ := strings.Cut(l.run("image", "push", e2e.ComposeImage(t)), ": uploaded")
	l.run("image", "save", "box", archive)
	l.reject("no image was pushed", "image", "save", "other", archive)
	e2e.NoError(t, d.Stop())
	e2e.CLI(t, "cluster", "snapshot", "restore", snapshot, "--dir", d.Dir, "--confirm", "muster")
	d.MustStart()
	l.awaitOutput("box:latest", "cluster", "recovery")
	if again := l.run("image", "push", archive); !strings.HasPrefix(again, pushed) {
		t.Errorf("got %q, want the name and ID in %q", again, pushed)
	}
	if report := l.run("cluster", "recovery"); strings.Contains(report, "box:latest") {
		t.Errorf("the image is still reported:\n%s", report)
	}
}
