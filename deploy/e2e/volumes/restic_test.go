//go:build release

package volumes

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"muster/deploy/e2e"
)

func TestResticExampleRestoresAllVolumesOfAWriter(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	dir := t.TempDir()
	e2e.NoError(t, os.Symlink(e2e.Binary, filepath.Join(dir, "muster")))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("RESTIC_REPOSITORY", filepath.Join(dir, "repository"))
	t.Setenv("RESTIC_CACHE_DIR", filepath.Join(dir, "cache"))
	t.Setenv("RESTIC_PASSWORD", "test")
	example := e2e.SourcePath("deploy/examples/restic/muster-restic")
	run := func(program string, args ...string) {
		t.Helper()
		if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s %q: %v\n%s", program, args, err, out)
		}
	}

	p := e2e.NewComposeProject(t)
	p.Up(`db: {<<: *box, volumes: ["data:/v", "log:/l"]}, reader: {<<: *box, volumes: ["log:/l:ro"]}`, "data: {}, log: {}")
	p.Expect("db", "cd /v; echo table >'a b'; echo log >/l/1; busybox chown 70:71 'a b'; busybox chmod 640 'a b'; "+
		"busybox ln 'a b' hard; busybox ln -s /l/1 soft", "")
	run("restic", "init")
	run(example, "backup", "shop/db")

	if exec.Command(example, "backup", "shop/missing").Run() == nil {
		t.Error("the backup of a missing service has succeeded")
	}
	snapshots, err := os.ReadDir(filepath.Join(dir, "repository", "snapshots"))
	if err != nil || len(snapshots) != 1 {
		t.Errorf("got the snapshots %v and the error %v, want only that of the complete download", snapshots, err)
	}

	p.Expect("db", "busybox rm /v/* /l/*", "")
	run(example, "restore", "latest", "shop/db")
	p.Expect("db", "busybox stat -c '%u:%g %a %h' /v/hard", "70:71 640 2")
	p.Expect("db", "echo $(busybox cat '/v/a b' /v/soft)", "table log")
}
