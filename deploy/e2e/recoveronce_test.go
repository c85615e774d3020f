//go:build release

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRecoveryAdoptsJobRunAndHoldsOneTimeService(t *testing.T) {
	c, dir := newCluster(t, 1), t.TempDir()
	n, snapshot := c.settled(), filepath.Join(dir, "snapshot")
	t.Setenv("MUSTER_API", n.API())
	define := func(kind, text string) {
		file := filepath.Join(dir, kind+".yaml")
		noError(t, os.WriteFile(file, []byte(text), 0o644))
		output(t, kind, "run", file)
	}
	awaitOutput := func(want string, args ...string) {
		t.Helper()
		await(t, want, func() bool {
			out, err := command(args...)
			return err == nil && strings.Contains(string(out), want)
		})
	}
	define("service", `{"id": "/seed", "restartPolicy": "on-failure", "cmd": "until rm stop; do sleep 1; done; sleep 1"}`)
	define("job", `[{"id": "first", "run": {"cpus": 0.1, "mem": 32, "cmd": "true"}},
		{"id": "later", "run": {"cpus": 0.1, "mem": 32, "cmd": "echo began; sleep 20"}}]`)
	output(t, "job", "start", "first") // the snapshot must have the framework
	awaitOutput("succeeded", "job", "list")
	output(t, "cluster", "snapshot", "save", snapshot)
	output(t, "task", "exec", "seed", "--", "touch", "stop")
	awaitOutput("exited", "service", "list")
	output(t, "job", "start", "later")
	awaitOutput("began", "job", "logs", "later")

	n.Kill()
	n.muster("cluster", "snapshot", "restore", snapshot, "--dir", n.Dir, "--confirm", "muster")
	start(t, n)
	awaitOutput(`"successCount": 1`, "job", "show", "later", "-o", "json")
	awaitOutput("began", "job", "logs", "later")
	awaitOutput("record them as completed", "cluster", "recovery")
	awaitOutput("may have completed", "service", "show", "seed")
	awaitOutput("/seed waits for confirmation to start", "status")
}
